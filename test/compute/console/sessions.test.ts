import { once } from 'node:events';
import { PassThrough } from 'node:stream';
import test from 'ava';
import { openConsoles } from '../../../agent/compute/console/consoles.ts';
import { servePage } from '../../../agent/compute/console/page.ts';
import { openRemoteStream } from '../../../agent/compute/console/remote-stream.ts';
import { fakeRuntime } from '../../fake/http.ts';
import { steadyClock, steadyTimers, useVirtualTime } from '../../fake/steady-time.ts';
import { aServer } from '../samples.ts';

useVirtualTime(test);

/** A host with a paused machine whose serial console echoes, and a token as an older host asks for it. */
const setUp = async (t) => {
  const [handlers, streams, http] = [new Map(), [], { serveRaw() {} }];
  const request = async (to, method, body) => handlers.get(method)(to, body);
  const rpc = { self: 'h', request, notify: request, handle: (...entry) => handlers.set(...entry) };
  http.serveUpgrade = (_path, upgrade) => Object.assign(http, { upgrade });
  const hypervisor = {
    capabilities: { consoles: ['serial'] },
    power: async () => 'paused',
    openConsole: async () => streams[streams.push(new PassThrough()) - 1],
  };
  const consoles = openConsoles(
    { runtime: fakeRuntime(), rpc, http, members: new Map([['h', {}]]), domainOf: async () => 'default' },
    hypervisor,
  );
  t.teardown(consoles.close);
  const call = (name, body) => request('h', `console.${name}`, body);
  return {
    rpc,
    http,
    handlers,
    streams,
    consoles,
    call,
    token: await call('token', { serverId: 's', kind: 'serial' }),
  };
};

test('a read waits 10 s for output, a session ends a minute after its last read, and a token after ten', async (t) => {
  const { streams, call, token } = await setUp(t);
  const [id] = [await call('open', token), await call('open', token)];
  await steadyTimers.sleep(59_000);
  const timedRead = async (startMs = steadyClock.monotonicMs()) => [
    (await call('read', id)).length,
    steadyClock.monotonicMs() - startMs,
  ];
  t.deepEqual(await timedRead(), [0, 10_000]);
  t.deepEqual(
    [streams[0].destroyed, streams[1].destroyed, streams[0].listenerCount('readable')],
    [false, true, 0],
  );
  steadyTimers.after(5, () => streams[0].write('ab'));
  t.deepEqual(await timedRead(), [2, 5]);
  steadyTimers.after(5, () => call('close', id));
  t.deepEqual(await timedRead(), [0, 5]);
  t.deepEqual(
    [await call('read', id), await call('write', { id, bytes: Buffer.of(1) }), await call('close', id)],
    [null, null, null],
  );
  await steadyTimers.sleep(530_000);
  await call('open', token);
  await steadyTimers.sleep(1_000);
  await t.throwsAsync(call('open', token), { code: 'NOT_AUTHENTICATED' });
});

test('a remote stream outlasts silence, ends with its console, and closes it after a failed call', async (t) => {
  const { rpc, handlers, streams, token } = await setUp(t);
  const quiet = await openRemoteStream(rpc, token);
  steadyTimers.after(25_000, () => streams[0].end('late'));
  t.is(String(await quiet.toArray()), 'late');
  handlers.set('console.read', () => 'no bytes');
  const [error] = await once((await openRemoteStream(rpc, token)).resume(), 'error');
  t.deepEqual([error.code, error.cause.code, streams[1].destroyed], ['INTERNAL', 'BAD_REQUEST', true]);
});

test('a refused connection gets a whole HTTP answer, and leaves no console open', async (t) => {
  const { http, streams, consoles, call, token } = await setUp(t);
  const connect = async (given) => {
    const socket = new PassThrough();
    const answer = once(socket, 'data');
    await http.upgrade({ url: `/?token=${given}`, headers: {} }, socket);
    return String(await answer);
  };
  t.is(
    await connect('x'),
    'HTTP/1.1 401 Unauthorized\r\nConnection: close\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: 0\r\n\r\n',
  );
  t.regex(await connect(token), /^HTTP\/1.1 405/);
  for (let n = 0; n < 8; n++) await call('open', token);
  t.regex(await connect(token), /\r\n\r\nServer s already has 8 open consoles$/);
  t.is(streams.filter(({ destroyed }) => !destroyed).length, 8);
  consoles.close();
  t.true(streams.every(({ destroyed }) => destroyed));
});

test('a URL needs a host whose hypervisor has that console, and keeps TLS', async (t) => {
  const { consoles } = await setUp(t);
  const create = (host, kind) =>
    consoles.createUrl(aServer({ host }), kind, { origin: 'https://api', headers: {} });
  t.regex(await create('h', 'serial'), /^wss:\/\/api\/console\/socket\?token=h\.[\w-]{32}$/);
  await t.throwsAsync(create('h', 'vnc'), { code: 'BAD_REQUEST' });
  await t.throwsAsync(create(null, 'serial'), { code: 'CONFLICT' });
});

test("the page's files have their types, and neither load nor tell anything to another origin", async (t) => {
  for (const [path, type] of Object.entries({
    'vnc.html': 'html',
    'vnc.css': 'css',
    'novnc/core/util/int.js': 'javascript',
  })) {
    const { headers } = await servePage(path);
    t.like(headers, {
      'content-type': `text/${type}; charset=utf-8`,
      'x-content-type-options': 'nosniff',
      'referrer-policy': 'no-referrer',
    });
    t.regex(headers['content-security-policy'], /^default-src 'none'/);
  }
  for (const path of [
    './vnc.js',
    'vnc.js/../vnc.css',
    'x/novnc/core/rfb.js',
    'novnc/core/rfb.json',
    'novnc/core/none.js',
  ])
    await t.throwsAsync(servePage(path), { code: 'NOT_FOUND' });
});
