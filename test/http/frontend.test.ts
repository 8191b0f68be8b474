import { get } from 'node:http';
import { json } from 'node:stream/consumers';
import test from 'ava';
import { route } from '../../proto/rest/route.ts';
import { startApi } from '../fake/http.ts';

const show = route({
  api: 'object',
  name: 'show',
  method: 'GET',
  path: '/v1/*',
  policy: 'public',
  status: 200,
});
const project = 'a'.repeat(32);

const open = async (t, settings) => {
  const api = await startApi(
    (http) => {
      http.serveRaw('/', async () => ({ body: { isPanel: true } }));
      http.serve(show, async ({ origin, isSecure, remoteAddress, path }) => ({
        headers: { 'content-security-policy': 'sandbox allow-same-origin' },
        body: { origin, isSecure, remoteAddress, path },
      }));
    },
    { frontend: { settings: () => settings, isPanelOrigin: (origin) => origin === 'http://b:9700' } },
  );
  t.teardown(api.stop);
  return (headers = {}, path = '/v1/x', method = 'GET') =>
    new Promise<Record<string, never>>((resolve) =>
      get(api.url + path, { method, agent: false, headers: { host: 'a', ...headers } }, async (answer) =>
        resolve({
          status: answer.statusCode,
          ...answer.headers,
          ...(await json(answer).then(Object, () => ({}))),
        }),
      ),
    );
};

const forwarded = {
  'x-forwarded-for': '203.0.113.9, 192.0.2.7:4000, 10.1.2.3',
  'x-forwarded-proto': 'https',
  'x-forwarded-host': 'cloud.example.org',
};

test('forwarded headers: they count from a trusted proxy, up to the first address that is not one', async (t) => {
  const ask = await open(t, { trustedProxies: ['127.0.0.1', '10.0.0.0/8', '2001:db8::/32'] });
  t.like(await ask(forwarded), {
    origin: 'https://cloud.example.org',
    isSecure: true,
    remoteAddress: '192.0.2.7',
  });
  t.like(await ask({ 'x-forwarded-for': 'unknown' }), { isSecure: false, remoteAddress: '127.0.0.1' });
  t.like(await ask({ 'x-forwarded-host': 'a/b' }), { status: 400 });
});

test('forwarded headers: they are ignored from anybody else', async (t) => {
  for (const settings of [{}, { trustedProxies: ['127.0.0.2'] }])
    t.like(await (await open(t, settings))(forwarded), {
      origin: 'http://a',
      isSecure: false,
      remoteAddress: '127.0.0.1',
    });
});

test('public URL: links use it, and it does not make a plain request secure', async (t) => {
  const ask = await open(t, { publicUrl: 'https://cloud.example.org/' });
  t.like(await ask(), { origin: 'https://cloud.example.org', isSecure: false });
});

test('plain HTTP: once it is off, only a proxy that reports HTTPS gets through', async (t) => {
  const ask = await open(t, { allowHttp: false, trustedProxies: ['127.0.0.1'] });
  t.like(await ask({}, '/'), { status: 403, error: { message: 'Plain HTTP is turned off. Use https://a' } });
  t.like(await ask(forwarded), { status: 200 });
});

test('sandbox: no header of an answer replaces it', async (t) => {
  const answer = await (await open(t, {}))();
  t.regex(answer['content-security-policy'], /^sandbox (?!.*allow-same-origin)/);
  t.is(answer['x-content-type-options'], 'nosniff');
});

test('sites: their host names serve one project’s objects, read-only, and never the panel', async (t) => {
  const ask = await open(t, { siteDomain: 'sites.test', trustedProxies: ['127.0.0.1'] });
  const host = `my-blog-${project}.sites.test:9700`;
  t.like(await ask({ host }, '/'), { path: `/v1/AUTH_${project}/my-blog/` });
  t.like(await ask({ host: `${project}.sites.test` }, '/C/x'), { path: `/v1/AUTH_${project}/C/x` });
  t.like(await ask({ host }, '/x', 'DELETE'), { status: 405 });
  t.like(await ask({ host: `${project}.other.test` }, '/'), { isPanel: true });
  t.like(await ask({ 'x-forwarded-host': host }, '/'), { isPanel: true });
});

test('CORS: only the panels of the cluster’s hosts may call the APIs', async (t) => {
  const ask = await open(t, {});
  const preflight = (origin) => ask({ origin, 'access-control-request-method': 'GET' }, '/v1/x', 'OPTIONS');
  t.like(await preflight('http://b:9700'), { status: 204, 'access-control-allow-origin': 'http://b:9700' });
  t.like(await preflight('null'), { status: 405, 'access-control-allow-origin': undefined });
});
