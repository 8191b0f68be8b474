import { once } from 'node:events';
import { duplexPair } from 'node:stream';
import { setImmediate as turn } from 'node:timers/promises';
import test from 'ava';
import { certificateOf } from '../../agent/peer/bulk/certificate.ts';
import { pinnedSocket } from '../../agent/peer/bulk/pinned-socket.ts';
import { askUpgrade } from '../../agent/peer/bulk/upgrade.ts';
import { type HostKey, newHostKey } from '../../agent/peer/host-key.ts';
import { directLinksMax, directPeriodMs, directRequestsMin } from '../../agent/peer/limits.ts';
import { socketCarrier } from '../../agent/peer/rpc/carrier.ts';
import { directLinks } from '../../agent/peer/rpc/direct-links.ts';
import { serveRpc } from '../../agent/peer/rpc/rpc-server.ts';
import type { HostId } from '../../proto/ids.ts';
import { directFrames, directProtocol } from '../../proto/message/direct-frame.ts';
import { askOften, recordingRuntime, startCluster, startPair, type TestHost } from './cluster.ts';

const other = 'other' as HostId;

/** Links to hosts that answer `wait` when the test says so, as time passes when it does. */
const open = () => {
  let nowMs = 0;
  const due = new Map<() => void, number>();
  const system = recordingRuntime().runtime;
  const after = (delayMs: number, work: () => void) => {
    due.set(work, nowMs + delayMs);
    return () => void due.delete(work);
  };
  const runtime = { ...system, timers: { ...system.timers, after } };
  const answer = Promise.withResolvers<string>();
  const handlers = new Map([['wait', () => answer.promise]]);
  const sockets: { readonly destroyed: boolean }[] = [];
  const links = directLinks({
    runtime,
    async dial(from) {
      const [near, far] = duplexPair();
      sockets.push(near);
      serveRpc({
        runtime,
        log: runtime.log,
        carrier: socketCarrier(far),
        from,
        handlers,
        isAllowed: () => true,
      });
      return socketCarrier(near);
    },
  });
  const use = async (times: number, to = other): Promise<void> => {
    for (let n = 0; n < times; n++) links.use(to);
    await turn();
  };
  const pass = (ms: number): void => {
    nowMs += ms;
    for (const [work, dueMs] of due) if (dueMs <= nowMs && due.delete(work)) work();
  };
  const ask = async (timeoutMs: number) => links.use(other)?.request('wait', null, timeoutMs, undefined);
  return { links, use, pass, ask, answer, due, areOpen: () => sockets.map(({ destroyed }) => !destroyed) };
};

test('direct links: a host has one while it is asked often, and nothing is left of it afterwards', async (t) => {
  const { use, pass, areOpen, due } = open();
  await use(directRequestsMin - 1);
  pass(directPeriodMs);
  await use(directRequestsMin - 1);
  t.deepEqual(areOpen(), []);
  await use(1);
  pass(directPeriodMs);
  await use(directRequestsMin);
  pass(directPeriodMs);
  t.deepEqual(areOpen(), [true]);
  pass(directPeriodMs);
  t.deepEqual(areOpen(), [false]);
  t.is(due.size, 0);
});

test('direct links: after a timeout it takes no more, answers who waits, and comes back in the next period', async (t) => {
  const { links, use, pass, ask, answer, areOpen } = open();
  await use(directRequestsMin);
  const [hasty, patient] = [ask(100), ask(1_000)];
  pass(100);
  await t.throwsAsync(hasty, { code: 'TIMEOUT' });
  await use(directRequestsMin);
  t.is(links.use(other), undefined);
  answer.resolve('late');
  t.is(await patient, 'late');
  pass(directPeriodMs);
  await use(directRequestsMin);
  t.deepEqual(areOpen(), [false, true]);
});

test('direct links: who waits on one that is cut hears so at once', async (t) => {
  const { links, use, ask } = open();
  await use(directRequestsMin);
  const asked = ask(1_000);
  links.cut(other);
  await t.throwsAsync(asked, { code: 'UNREACHABLE' });
});

test('direct links: their number is bounded, and one that opens after the stop is closed', async (t) => {
  const { links, use, areOpen } = open();
  const dials = Array.from({ length: directLinksMax + 1 }, (_, n) =>
    use(directRequestsMin, `host ${n}` as HostId),
  );
  links.stop();
  await Promise.all(dials);
  t.deepEqual(areOpen(), Array(directLinksMax).fill(false));
});

test('direct links: where the bulk port is closed, requests go by libp2p', async (t) => {
  const [a, b] = await startPair(t);
  const closePort = (): void => a.peer.setAddresses(b.peer.self, { bulk: '127.0.0.1:1' });
  // Before each request: a hello tells the true one.
  const { request } = a.peer.rpc;
  a.peer.rpc.request = (...args) => {
    closePort();
    return request(...args);
  };
  const rpc = await askOften(a, b, 'no direct link');
  t.is(await rpc.request(b.peer.self, 'test.often', 7), 7);
});

test.serial(
  'direct links: frequent requests take one, others do not, and it ends with its host',
  async (t) => {
    const [a, b] = await startPair(t);
    const often = await askOften(a, b);
    const { encode } = directFrames;
    t.teardown(() => void Object.assign(directFrames, { encode }));
    const bodies: unknown[] = [];
    directFrames.encode = (frame, allocate) => {
      bodies.push((frame as unknown[]).at(-1));
      return encode(frame, allocate);
    };
    await a.peer.rpc.request(b.peer.self, 'test.often', 'rare');
    await often.request(b.peer.self, 'test.often', 'frequent');
    t.deepEqual(bodies, ['frequent', 'frequent']);
    b.peer.rpc.handle('test.die', () => b.peer.stop());
    await t.throwsAsync(often.request(b.peer.self, 'test.die', null), { code: 'UNREACHABLE' });
  },
);

const upgrade = async (
  key: HostKey,
  { peer }: TestHost,
  protocol = `${directProtocol}.${peer.cluster.clusterId}`,
) => {
  const own = {
    key: key.privateKey.export({ format: 'pem', type: 'pkcs8' }).toString(),
    certificate: certificateOf(key),
  };
  return (await askUpgrade(await pinnedSocket(own, peer.self, peer.addresses().bulk), protocol)).resume();
};

test('direct links: none for a stranger or another protocol; garbage and a removal end one', async (t) => {
  const [a, , c] = (await startCluster(t, 3)).hosts;
  if (!a || !c) return t.fail();
  await t.throwsAsync(upgrade(newHostKey(), a));
  await t.throwsAsync(upgrade(c.peer.key, a, 'shoal-rpc/0'));
  const kept = await upgrade(c.peer.key, a);
  for (const garbage of [
    [255, 255, 255, 255],
    [0, 0, 0, 2, 0x81, 0x7f],
  ]) {
    const socket = await upgrade(c.peer.key, a);
    socket.write(Uint8Array.from(garbage));
    await once(socket, 'close', { signal: AbortSignal.timeout(60_000) });
  }
  t.false(kept.destroyed);
  await Promise.all([
    once(kept, 'close', { signal: AbortSignal.timeout(60_000) }),
    a.peer.roster.remove(c.peer.self),
  ]);
  await t.throwsAsync(upgrade(c.peer.key, a));
});
