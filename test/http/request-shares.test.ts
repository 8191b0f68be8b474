import { connect } from 'node:net';
import test from 'ava';
import { networkOf } from '../../agent/http/arrival.ts';
import { RequestShares } from '../../agent/http/request-shares.ts';
import { route } from '../../proto/rest/route.ts';
import { startApi } from '../fake/http.ts';
import { until } from '../until.ts';

const fill = (shares, caller, fraction = 1) => {
  for (let held = 0; ; held++)
    try {
      shares.take(caller, fraction);
    } catch (error) {
      return [held, error.code];
    }
};

test('shares: each project at its bound leaves room for the next', (t) => {
  const shares = new RequestShares(1024, () => 512);
  const held = ['a', 'b', 'c', 'd'].map((caller) => fill(shares, caller));
  t.deepEqual(
    held,
    [512, 256, 128, 64].map((count) => [count, 'RATE_LIMITED']),
  );
  shares.give('d');
  t.deepEqual(fill(shares, 'd'), [1, 'RATE_LIMITED']);
});

test('shares: a project that is alone reaches any bound, and visitors leave it a part', (t) => {
  for (const bound of [8, 100, 700, 1000])
    t.deepEqual(fill(new RequestShares(1024, () => bound), 'a'), [bound, 'RATE_LIMITED']);
  t.deepEqual(fill(new RequestShares(1024, () => 1024), 'a'), [1024, 'BUSY']);
  const shares = new RequestShares(1024, () => 512);
  t.deepEqual([fill(shares, 'a', 0.75)[0], fill(shares, 'a')[0]], [384, 128]);
});

test('shares: an IPv6 client is its /64', (t) => {
  const addresses = [
    '192.0.2.1',
    '::ffff:192.0.2.1',
    '2001:DB8::1',
    '2001:db8:0:0:1:2:3:4',
    'fe80::1%lo',
    '',
  ];
  const networks = [
    '192.0.2.1',
    '192.0.2.1',
    '2001:db8:0:0::/64',
    '2001:db8:0:0::/64',
    'fe80:0:0:0::/64',
    '',
  ];
  t.deepEqual(addresses.map(networkOf), networks);
});

const apis = {
  identity: ['/identity', /"code":429.*"title":"Too Many Requests"/],
  compute: ['/compute', /^{"overLimit":{"code":429/],
  volume: ['/volume', /^{"overLimit":{"code":429/],
  network: ['/network', /^{"NeutronError":{"type":"HTTPTooManyRequests"/],
  loadBalancer: ['/load-balancer', /^{"faultcode":"Client"/],
  image: ['/image', /<h1>429 Too Many Requests/],
  cluster: ['/cluster', /"code":"RATE_LIMITED"/],
};

const open = async (t) => {
  const gate = Promise.withResolvers();
  const seen = { waiting: 0, large: 0 };
  const routeOf = (api, name) =>
    route({ api, name, method: 'GET', path: `/v9/${name}`, policy: 'public', status: 200 });
  const large = new Uint8Array(16 << 20);
  const api = await startApi(
    (http) => {
      for (const name of Object.keys(apis)) http.serve(routeOf(name, 'now'), async () => ({ body: {} }));
      http.serve(routeOf('compute', 'wait'), async () => {
        seen.waiting += 1;
        return gate.promise;
      });
      http.serve(routeOf('compute', 'large'), async () => {
        seen.large += 1;
        return { body: large };
      });
    },
    { frontend: { settings: () => ({ requestsPerProject: 2, trustedProxies: ['127.0.0.1'] }) } },
  );
  t.teardown(() => api.stop());
  const get = (path, headers) => fetch(api.url + path, { headers });
  return { api, gate, seen, get };
};

const token = (text) => ({ 'x-auth-token': text });
for (const [who, same, other] of [
  ['a project', [token('member:a'), token('reader:a')], token('member:b')],
  ['a user without a scope', [token('unscoped:a'), token('unscoped:a')], token('unscoped:b')],
  [
    'an address',
    [{ 'x-forwarded-for': '192.0.2.1' }, { 'x-forwarded-for': '192.0.2.9, 192.0.2.1' }],
    { 'x-forwarded-for': '192.0.2.2' },
  ],
])
  test(`shares: ${who} at its bound gets 429 in the shape of each API, and another is served`, async (t) => {
    const { gate, seen, get } = await open(t);
    const waiting = same.map((headers) => get('/compute/v9/wait', headers));
    await until('both are in progress', () => seen.waiting === 2);
    for (const [prefix, shape] of Object.values(apis)) {
      const refused = await get(`${prefix}/v9/now`, same[0]);
      t.deepEqual([refused.status, refused.headers.get('retry-after')], [429, '1']);
      t.regex(await refused.text(), shape);
    }
    t.is((await get('/compute/v9/now', other)).status, 200);
    gate.resolve({ body: {} });
    await Promise.all(waiting);
    t.is((await get('/compute/v9/now', same[0])).status, 200);
  });

test('shares: an answer that its client does not read counts until the client leaves', async (t) => {
  const { api, seen, get } = await open(t);
  const sockets = [1, 2].map(() => connect(api.port, '127.0.0.1').pause());
  for (const socket of sockets)
    socket.write('GET /compute/v9/large HTTP/1.1\r\nHost: x\r\nX-Auth-Token: member:a\r\n\r\n');
  await until('both are answered', () => seen.large === 2);
  t.is((await get('/compute/v9/now', token('member:a'))).status, 429);
  for (const socket of sockets) socket.destroy();
  await until('it is served again', async () => (await get('/compute/v9/now', token('member:a'))).ok);
});
