/** Outside servers that fail, refuse, or are behind a proxy. All of them are the test's own, on loopback. */

import { once } from 'node:events';
import { createServer, request as forward } from 'node:http';
import { buffer } from 'node:stream/consumers';
import test from 'ava';
import { checkedBody } from '../../agent/image/store/answers.ts';
import { openHttpStore } from '../../agent/image/store/http.ts';
import { openS3Store } from '../../agent/image/store/s3.ts';
import { openSwiftStore } from '../../agent/image/store/swift.ts';
import { replayable } from '../../agent/outbound/replayable.ts';
import { send } from '../../agent/outbound/send.ts';
import { proxyFor } from '../../proto/proxy.ts';
import { MiB } from '../../proto/units.ts';
import { fakeRuntime } from '../fake/http.ts';
import { serveWeb } from './web.ts';

const { signal } = new AbortController();
const bytes = Buffer.from('an image');
const read = async (store, key, given = signal) => String(await buffer(await store.get(key, given)));
async function* streamOf(...pieces) {
  for (const piece of pieces) yield typeof piece === 'function' ? piece() : piece;
}

/** Answers with these statuses first. */
const failing = (statuses, then) => (request, response) =>
  statuses.length > 0 ? response.writeHead(statuses.shift()).end() : then(request, response);
const serveAll = (t, listener) =>
  serveWeb(t, new Proxy({}, { get: (_, path) => (path === 'then' ? undefined : listener) }));

test('download: it is repeated after 500, 503 and a reset, but not after 403', async (t) => {
  const image = (_, response) => response.end(bytes);
  let resets = 1;
  const { url, requests } = await serveWeb(t, {
    '/busy': failing([500, 503], image),
    '/reset': (request, response) => (resets-- > 0 ? request.socket.destroy() : image(request, response)),
    '/private': failing([403], image),
    '/broken': failing(Array(9).fill(503), image),
  });
  const store = openHttpStore(fakeRuntime(), () => [url]);
  await Promise.all([
    ...['busy', 'reset'].map(async (name) => t.is(await read(store, `${url}/${name}`), 'an image')),
    t.throwsAsync(read(store, `${url}/private`), { message: /status 403/ }),
    t.throwsAsync(read(store, `${url}/broken`), { message: /status 503/ }),
  ]);
  t.is(requests.filter((path) => path === '/broken').length, 5);
});

test('swift: the login, a segment and the manifest are each repeated after a 503', async (t) => {
  const [stored, failed] = [new Map(), new Set()];
  const { url } = await serveAll(t, async (request, response) => {
    if (!failed.has(request.url)) return failed.add(request.url) && response.writeHead(503).end();
    stored.set(request.url, await buffer(request));
    response.writeHead(201, { 'x-auth-token': 't', 'x-storage-url': `${url}/v1` }).end();
  });
  const pieces = [1, 2, 3].map((value) => Buffer.alloc(MiB, value));
  await openSwiftStore(fakeRuntime(), { url: `${url}/auth` }).put('key', streamOf(...pieces), signal);
  t.true(stored.get('/v1/images/key/0').equals(Buffer.concat(pieces)));
  t.like(JSON.parse(stored.get('/v1/images/key?multipart-manifest=put')), [{ size_bytes: 3 * MiB }]);
});

test('swift: a stream is never replayed with a gap', async (t) => {
  const stream = replayable(streamOf(bytes, bytes, bytes), 2);
  t.is((await buffer(stream)).length, 3 * bytes.length);
  t.false(stream.canReplay());
  await t.throwsAsync(buffer(stream), { message: /is gone/ });
});

test("s3: without the right to list uploads, a delete works and a failed upload is aborted; an error keeps S3's code", async (t) => {
  const calls = [];
  const { url } = await serveAll(t, ({ method, url: path }, response) => {
    calls.push(`${method} ${path}`);
    if (method === 'GET') return response.writeHead(403).end('<Error><Code>AccessDenied</Code></Error>');
    response.end(method === 'POST' ? '<Result><UploadId>u1</UploadId></Result>' : '');
  });
  const store = openS3Store(fakeRuntime(), { url, user: 'u', secret: 's' });
  await store.delete('key', signal);
  t.is(calls.at(-1), 'DELETE /images/key');
  await t.throwsAsync(
    store.put(
      'key',
      streamOf(bytes, () => Promise.reject(new Error('cut'))),
      signal,
    ),
    { message: 'cut' },
  );
  t.is(calls.at(-1), 'DELETE /images/key?uploadId=u1');
  await t.throwsAsync(read(store, 'key'), { message: /status 403 \(AccessDenied\)/ });
});

/** Sends every plain request to the test's web server, whatever host it names. `onTunnel` answers CONNECT. */
const useProxy = async (t, webUrl, onTunnel) => {
  const seen = [];
  const proxy = createServer((request, response) => {
    seen.push([request.url, request.headers['proxy-authorization']]);
    forward(webUrl, { path: new URL(request.url).pathname, agent: false }, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode, answer.headers)),
    ).end();
  }).on('connect', (request, socket) => {
    seen.push([request.url]);
    t.teardown(() => socket.destroy());
    onTunnel(socket.on('error', () => undefined));
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  const before = { ...process.env };
  const address = `http://ada:secret@127.0.0.1:${proxy.address().port}`;
  Object.assign(process.env, { http_proxy: address, https_proxy: address, no_proxy: 'direct.test' });
  t.teardown(() => {
    process.env = before;
    proxy.close().closeAllConnections();
  });
  return seen;
};

test.serial('proxy: a download goes through it, and the allow-list holds for each redirect', async (t) => {
  const web = await serveWeb(t, { '/image': bytes, '/moved': '/image', '/away': 'http://other.test/image' });
  const seen = await useProxy(t, web.url);
  const store = openHttpStore(fakeRuntime(), () => ['http://images.test']);
  t.is(await read(store, 'http://images.test/moved'), 'an image');
  await t.throwsAsync(read(store, 'http://images.test/away'), { message: /allow-list/ });
  await t.throwsAsync(read(store, 'http://other.test/image'), { message: /allow-list/ });
  await t.throwsAsync(read(store, 'http://images.test//other.test/image'), { code: 'NOT_FOUND' });
  const paths = ['/moved', '/image', '/away', '//other.test/image'];
  t.deepEqual(
    seen,
    paths.map((path) => [`http://images.test${path}`, `Basic ${btoa('ada:secret')}`]),
  );
});

test.serial(
  'proxy: a refused tunnel is reported once and without the password, and the wait for one can be aborted',
  async (t) => {
    const stop = new AbortController();
    const answers = [
      (socket) => socket.end('HTTP/1.1 403 Forbidden\r\n\r\n'),
      () => stop.abort(new Error('enough')),
    ];
    const seen = await useProxy(t, '', (socket) => answers.shift()(socket));
    const store = openHttpStore(fakeRuntime(), () => ['https://images.test']);
    const { message } = await t.throwsAsync(read(store, 'https://images.test/a'), {
      message: /through the proxy.*403/,
    });
    t.notRegex(message, /secret/);
    t.deepEqual(seen, [['images.test:443']]);
    await t.throwsAsync(read(store, 'https://images.test/a', stop.signal), { message: 'enough' });
  },
);

test('proxy: the variables decide by scheme, domain, port and address range', (t) => {
  const environment = {
    HTTP_PROXY: 'plain.test:3128',
    https_proxy: 'http://secure.test',
    NO_PROXY: '.lan.test, S3.test:9000,192.0.2.0/24,2001:db8::1',
  };
  const proxyOf = (url) => proxyFor(new URL(url), environment);
  t.deepEqual(['http://a.test', 'https://a.test'].map(proxyOf), [
    'http://plain.test:3128/',
    'http://secure.test/',
  ]);
  for (const host of [
    'lan.test',
    'a.lan.test.',
    's3.test:9000',
    '192.0.2.7',
    '[2001:db8::1]',
    'localhost',
    '127.0.0.2',
    '[::1]',
  ])
    t.is(proxyOf(`http://${host}`), undefined, host);
  for (const host of ['plan.test', 's3.test', '198.51.100.7', '[2001:db8::2]'])
    t.truthy(proxyOf(`http://${host}`), host);
  t.throws(() => proxyFor(new URL('http://a.test'), { http_proxy: 'socks5://a:secret@b' }), {
    message: /^(?!.*secret).*http_proxy/,
  });
  let seed = 1;
  const piece = () => {
    seed = (seed * 48271) % 2147483647;
    return ['*', '.', ',', ':', '/', '[', ']', ' ', '1', '24', 'a.test', '::'][seed % 12];
  };
  for (let round = 0; round < 500; round++) {
    const no_proxy = Array.from({ length: 6 }, piece).join('');
    t.notThrows(() => proxyFor(new URL('http://192.0.2.7'), { http_proxy: 'p', no_proxy }), no_proxy);
  }
});

test('download: an answer that is not the whole file is not taken for the image, in any way of reading', async (t) => {
  const part = (first: number, last: number) => (_, response) =>
    response
      .writeHead(206, { 'content-range': `bytes ${first}-${last}/8`, 'content-length': last + 1 - first })
      .end(bytes.subarray(first, last + 1));
  const { url } = await serveWeb(t, {
    '/all': part(0, 7),
    '/start': part(0, 3),
    '/end': part(3, 7),
    // The other successes of RFC 9110 that a GET can have.
    '/202': (_, response) => response.writeHead(202, { 'content-length': 4 }).end('wait'),
    '/203': (_, response) => response.writeHead(203, { 'content-length': 8 }).end(bytes),
    '/204': (_, response) => response.writeHead(204).end(),
    '/205': (_, response) => response.writeHead(205, { 'content-length': 0 }).end(),
  });
  const store = openHttpStore(fakeRuntime(), () => [url]);
  const imported = async (key: string) =>
    String(await buffer(checkedBody(await send(new URL(key), { method: 'GET', signal }), () => {})));
  const ranged = async (key: string) =>
    String(await buffer(await store.get(key, signal, { start: 3, end: 8 })));
  const whole = [imported, (key: string) => read(store, key), (key: string) => store.size(key, signal)];
  for (const name of ['all', '203'])
    t.deepEqual(await Promise.all(whole.map((way) => way(`${url}/${name}`))), ['an image', 'an image', 8]);
  t.is(await ranged(`${url}/end`), 'image');
  for (const way of whole)
    for (const name of ['start', 'end'])
      await t.throwsAsync(way(`${url}/${name}`), { message: /another part/ }, name);
  for (const name of ['start', 'all'])
    await t.throwsAsync(ranged(`${url}/${name}`), { message: /another part/ });
  for (const way of [...whole, ranged])
    for (const status of ['202', '204', '205'])
      await t.throwsAsync(way(`${url}/${status}`), { message: /no content/ }, status);
});
