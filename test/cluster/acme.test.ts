/** Hosts take turns to renew one certificate. `test/e2e/api-address.slow.test.ts` has the real ACME server. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import test from 'ava';
import { orderCertificate } from '../../agent/cluster/acme/order.ts';
import { openRenewal } from '../../agent/cluster/acme/renewal.ts';
import { certificateIdOf } from '../../agent/cluster/acme/renewal-info.ts';
import { acmeNames } from '../../agent/compose/certificate-names.ts';
import { clientCloudOf } from '../../agent/compose/host.ts';
import { issueCertificate } from '../../agent/http/tls/cluster-certificate.ts';
import { getJson } from '../../agent/outbound/get-json.ts';
import { dayMs, hourMs, minuteMs } from '../../proto/units.ts';
import { fakeRuntime } from '../fake/http.ts';
import { fakeCluster } from '../fake/members.ts';
import { fakeTables } from '../fake/tables.ts';
import { lacking, skipIf } from '../skip.ts';

const startMs = Date.UTC(2030, 0, 1);
const wanted = { directory: 'https://acme.test/dir', names: ['cloud.test'], generation: 0 };
const { cert, key } = await issueCertificate({ secret: 'c2VjcmV0', names: wanted.names }, startMs);

const otherPair = (names, atMs) => issueCertificate({ secret: 'c2VjcmV0', names }, atMs);

const openScene = () => {
  const states = fakeTables().registers({ name: 'acme' });
  const scene = {
    nowMs: 0,
    orders: [],
    contacts: [],
    asked: [],
    window: undefined,
    register: async () => {},
    serve: async (_publish) => ({ cert, key }),
  };
  const { membersOf } = fakeCluster(['a', 'b']);
  const hosts = ['a', 'b'].map((self) => {
    const host = { aheadMs: 0, installed: undefined };
    const clock = { monotonicMs: () => scene.nowMs, wallMs: () => startMs + scene.nowMs + host.aheadMs };
    const renewal = openRenewal({
      runtime: { ...fakeRuntime(), clock, timers: { after: () => () => {} } },
      members: membersOf(self),
      states,
      async getJson({ pathname }) {
        if (pathname === '/dir') return { json: scene.window && { renewalInfo: 'https://acme.test/ari/' } };
        scene.asked.push(pathname);
        return { json: { suggestedWindow: scene.window }, pauseMs: scene.pauseMs };
      },
      register({ accountKey, email }) {
        scene.contacts.push({ accountKey, email });
        return scene.register();
      },
      order({ accountKey, replaces }, publish) {
        scene.orders.push({ self, accountKey, replaces });
        return scene.serve(publish);
      },
      install: async (pair) => void Object.assign(host, { installed: pair.cert }),
    });
    const look = (changes = {}) => renewal.reconcile({ ...wanted, ...changes }, new AbortController().signal);
    return Object.assign(host, renewal, { look });
  });
  const after = async (ms, changes = {}) => {
    scene.nowMs += ms;
    await Promise.all(hosts.map((host) => host.look(changes)));
    await Promise.all(hosts.map((host) => host.look(changes)));
    return scene.orders.length;
  };
  return Object.assign(scene, { hosts, after });
};

test('of hosts that race one orders, any answers its challenge, and all get the certificate', async (t) => {
  const scene = openScene();
  const answers = (token) => Promise.all(scene.hosts.map((host) => host.answer(token)));
  scene.serve = async (publish) => {
    await publish('token', 'proof');
    t.deepEqual(await answers('token'), ['proof', 'proof']);
    t.deepEqual(await answers('constructor'), [undefined, undefined]);
    return { cert, key };
  };
  t.is(await scene.after(0), 1);
  t.true(scene.hosts.every(({ installed }) => installed === cert));
  t.deepEqual(await answers('token'), [undefined, undefined]);
});

test('it is renewed after two thirds of its life, and a key rotation replaces the account too', async (t) => {
  const scene = openScene();
  await scene.after(0);
  t.is(await scene.after(59 * dayMs), 1);
  t.is(await scene.after(dayMs), 2);
  t.is(await scene.after(minuteMs, { generation: 1 }), 3);
  const [first, second, third] = scene.orders.map(({ accountKey }) => accountKey);
  t.deepEqual([first === second, second === third], [true, false]);
});

test('a failure is a finding on every host, and another host tries later', async (t) => {
  const scene = openScene();
  scene.serve = () => Promise.reject(new Error('no\nway'));
  t.is(await scene.after(0), 1);
  for (const host of scene.hosts) t.like(host.findings(), [{ reason: 'CERTIFICATE_NOT_ISSUED' }]);
  t.is(await scene.after(minuteMs), 1);
  scene.serve = async () => ({ cert, key: 'not a key' });
  t.is(await scene.after(minuteMs), 2);
  t.not(scene.orders[1].self, scene.orders[0].self);
  t.is(scene.hosts[0].installed, undefined);
  scene.serve = async () => ({ cert, key });
  t.is(await scene.after(3 * minuteMs), 2);
  t.is(await scene.after(minuteMs), 3);
  t.deepEqual(
    scene.hosts.flatMap((host) => host.findings()),
    [],
  );
});

test('failed challenges are tried again daily in the end, and other failures hourly', async (t) => {
  const [challenged, unreachable] = [openScene(), openScene()];
  challenged.serve = (publish) => publish('token', 'proof').then(() => Promise.reject(new Error('no')));
  unreachable.serve = () => Promise.reject(new Error('no'));
  for (const scene of [challenged, unreachable]) {
    for (let day = 0; day < 12; day++) await scene.after(dayMs);
    await scene.after(hourMs);
  }
  t.deepEqual([challenged.orders.length, unreachable.orders.length], [12, 13]);
});

test.serial('a server that asks for a pause of a day is left alone for that long', async (t) => {
  let asked = 0;
  const server = createServer((_request, answer) => {
    asked++;
    answer.writeHead(429, { 'retry-after': '86400' }).end('{"detail":"too many orders"}');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => server.close());
  const scene = openScene();
  const request = { ...wanted, directory: `http://127.0.0.1:${server.address().port}/`, accountKey: key };
  scene.serve = (publish) => orderCertificate(fakeRuntime(), request, publish, new AbortController().signal);
  await scene.after(0);
  t.regex(scene.hosts[0].findings()[0].text, /it asks to wait for 24 hours: too many orders/);
  t.deepEqual([await scene.after(23 * hourMs), asked], [1, 1]);
  t.is(await scene.after(hourMs), 2);
});

test.serial('an answer that is not ACME is named, and a short pause is waited out', async (t) => {
  const answers = [];
  const server = createServer((_request, answer) => {
    const [status, body, headers] = answers.shift();
    answer.writeHead(status, headers).end(body);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => server.close());
  const directory = `http://127.0.0.1:${server.address().port}/`;
  const runtime = { ...fakeRuntime(), timers: { sleep: async () => {} } };
  const busy = [503, '', { 'retry-after': '2' }];
  const steps = [
    [200, JSON.stringify({ newNonce: directory, newAccount: directory })],
    [200, '', { 'replay-nonce': 'n' }],
  ];
  const failsWith = async (message, ...given) => {
    answers.push(...given);
    const request = { ...wanted, directory, accountKey: key };
    await t.throwsAsync(orderCertificate(runtime, request, undefined, new AbortController().signal), {
      message,
    });
    t.deepEqual(answers.splice(0), []);
  };
  for (const odd of ['<html>', '', 'null', '1', '[]']) await failsWith(/sent no ACME directory/, [200, odd]);
  for (const before of [[], steps.slice(0, 1), steps]) {
    for (const status of [301, 404, 429, 502])
      await failsWith(new RegExp(`(status|error) ${status}`), ...before, [status, '<html>']);
    await failsWith(/(status|error) 404/, ...before, busy, [404]);
    await failsWith(/(status|error) 503/, ...before, busy, busy, busy, busy);
  }
});

test('a certificate for another name is a finding on every host, and replaces no good one', async (t) => {
  const pair = await otherPair(['other.test'], startMs);
  for (const hasOld of [false, true]) {
    const scene = openScene();
    if (hasOld) await scene.after(0);
    scene.serve = async () => pair;
    await scene.after(hasOld ? 60 * dayMs : 0);
    for (const host of scene.hosts) {
      t.is(host.installed, hasOld ? cert : pair.cert);
      t.regex(host.findings()[0]?.text ?? '', /does not cover cloud.test/);
    }
  }
});

test('a name that the certificate lacks is named, and ordered again within a day', async (t) => {
  const scene = openScene();
  const both = { names: ['cloud.test', 'new.test'] };
  await scene.after(0);
  scene.serve = () => Promise.reject(new Error('no'));
  await scene.after(minuteMs, both);
  t.regex(scene.hosts[0].findings()[0].text, /no. The last one does not cover new.test/);
  scene.serve = async () => ({ cert, key });
  t.is(await scene.after(hourMs, both), 3);
  scene.serve = () => otherPair(both.names, startMs);
  t.is(await scene.after(dayMs, both), 4);
  t.deepEqual(scene.hosts[0].findings(), []);
});

test('a new e-mail address changes the contact of the account, and orders nothing', async (t) => {
  const scene = openScene();
  const [good, bad] = [{ email: 'ops@cloud.test' }, { email: 'ops@invalid' }];
  await scene.after(0);
  await scene.after(minuteMs, good);
  t.is(await scene.after(dayMs, good), 1);
  t.deepEqual(scene.contacts, [{ ...good, accountKey: scene.orders[0].accountKey }]);
  scene.register = () => Promise.reject(new Error('invalid contact'));
  t.is(await scene.after(minuteMs, bad), 1);
  t.regex(scene.hosts[0].findings()[0].text, /^cannot change the e-mail address .*: invalid contact/);
  await scene.after(minuteMs, good);
  t.deepEqual([scene.hosts[0].findings(), scene.contacts.length], [[], 2]);
});

const days = (...ends) => {
  const [start, end] = ends.map((day) => new Date(startMs + day * dayMs).toISOString());
  return { start, end };
};

test('ARI: a certificate is renewed in the window that the server names, and the order says which it replaces', async (t) => {
  const scene = Object.assign(openScene(), { window: days(58, 59) });
  await scene.after(0);
  t.is(await scene.after(10 * dayMs), 1);
  scene.window = days(20, 21);
  t.is(await scene.after(10 * dayMs - 1), 1);
  t.true((await scene.after(dayMs + 1)) > 1);
  t.deepEqual([scene.orders[0].replaces, scene.asked[0]], [undefined, `/ari/${scene.orders[1].replaces}`]);
});

test('ARI: a window that is late or invalid changes nothing', async (t) => {
  for (const window of [days(80, 81), days(2, 1), days(1, 1), { start: 'now', end: {} }, 'soon']) {
    const scene = Object.assign(openScene(), { window });
    await scene.after(0);
    t.deepEqual([await scene.after(59 * dayMs), await scene.after(dayMs)], [1, 2]);
  }
});

test('ARI: one host asks, every six hours or as Retry-After says, between a minute and a day', async (t) => {
  for (const [pauseMs, waitMs] of [
    [undefined, 6 * hourMs],
    [9 * hourMs, 9 * hourMs],
    [1, minuteMs],
    [9 * dayMs, dayMs],
  ]) {
    const scene = Object.assign(openScene(), { window: days(58, 59), pauseMs });
    await scene.after(0);
    await scene.after(waitMs - 1);
    t.is(scene.asked.length, 1);
    await scene.after(1);
    t.is(scene.asked.length, 2);
  }
});

skipIf(test, lacking('openssl'))("ARI: a certificate's id is that of the RFC's example", (t) => {
  const newKey = 'req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -keyout /dev/null';
  const idWith = (form) => {
    const words = `${newKey} -set_serial 0x87654321 -subj /CN=${'a'.repeat(60)}/O=${'b'.repeat(60)}
      -addext subjectKeyIdentifier=69885B6B87464041E1B37B847BA0AE2CDE01C8D4 -addext authorityKeyIdentifier=${form}`;
    return certificateIdOf(execFileSync('openssl', words.split(/\s+/), { stdio: 'pipe' }));
  };
  for (const form of ['keyid:always', 'keyid:always,issuer:always'])
    t.is(idWith(form), 'aYhba4dGQEHhs3uEe6CuLN4ByNQ.AIdlQyE');
  t.is(idWith('none'), undefined);
});

test('ARI: an order that the server refuses for its `replaces` is repeated without', async (t) => {
  const orders = [];
  const server = createServer(async (request, answer) => {
    const origin = `http://${request.headers.host}`;
    if (request.url === '/order') {
      orders.push(JSON.parse(Buffer.from((await json(request)).payload, 'base64url')).replaces);
      return answer.writeHead(409).end('{"detail":"already replaced"}');
    }
    if (request.url === '/ari')
      return answer
        .writeHead(200, { 'retry-after': '1' })
        .end(JSON.stringify({ suggestedWindow: days(1, 2) }));
    const paths = {
      newNonce: `${origin}/nonce`,
      newAccount: `${origin}/account`,
      newOrder: `${origin}/order`,
    };
    return answer
      .writeHead(request.url === '/account' ? 201 : 200, { 'replay-nonce': 'n', location: `${origin}/me` })
      .end(JSON.stringify(paths));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => server.close());
  const [directory, { signal }] = [`http://127.0.0.1:${server.address().port}/`, new AbortController()];
  t.deepEqual(await getJson(new URL('ari', directory), signal), {
    json: { suggestedWindow: days(1, 2) },
    pauseMs: 1_000,
  });
  const request = { ...wanted, directory, accountKey: key, replaces: 'old.id' };
  await t.throwsAsync(orderCertificate(fakeRuntime(), request, undefined, signal), {
    message: /already replaced/,
  });
  t.deepEqual(orders, ['old.id', undefined]);
});

test('another host takes over from one that died during its order, by no wall clock', async (t) => {
  const scene = openScene();
  const [dead, other] = scene.hosts;
  const began = Promise.withResolvers<void>();
  scene.serve = () => new Promise(() => began.resolve());
  void dead.look();
  await began.promise;
  scene.serve = async () => ({ cert, key });
  other.aheadMs = 400 * dayMs;
  await other.look({ names: ['new.test'] });
  scene.nowMs += 3 * minuteMs;
  await other.look();
  t.is(scene.orders.length, 1);
  scene.nowMs += minuteMs;
  await other.look();
  t.is(other.installed, cert);
  scene.nowMs += hourMs - 1;
  await other.look();
  t.is(scene.orders.length, 2, 'its clock says that the new one is due');
});

test("clouds.yaml names the cluster's CA, except for a public URL that ACME covers", (t) => {
  const config = { address: '192.0.2.1', port: 8000, apiAddress: '192.0.2.10', acme: { directory: 'x' } };
  t.deepEqual(acmeNames({ ...config, publicUrl: 'https://192.0.2.10' }), []);
  t.like(clientCloudOf('/data', config), {
    apiUrl: 'https://192.0.2.10:9700',
    caFile: '/data/ca.pem',
    otherUrls: ['https://192.0.2.1:8000'],
  });
  t.like(clientCloudOf('/data', { ...config, publicUrl: 'https://cloud.test:9700' }), {
    apiUrl: 'https://cloud.test:9700',
    caFile: undefined,
  });
});
