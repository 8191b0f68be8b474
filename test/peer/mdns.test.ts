/** Many mDNS responders on loopback. The test fires their timers one by one, in the order of a virtual clock. */
import test from 'ava';
import multicastDns from 'multicast-dns';
import { startMdns } from '../../agent/peer/discovery/mdns.ts';
import { seeded } from '../membership/swim-world.ts';
import { recordingRuntime } from './cluster.ts';
import { withMulticast } from './multicast.ts';

const startLan = async (t, size) => {
  const topic = crypto.randomUUID().slice(0, 8);
  const timers = new Set();
  let nowMs = 0;
  const after = (delayMs, work) => {
    const timer = { atMs: nowMs + delayMs, work };
    timers.add(timer);
    return () => timers.delete(timer);
  };
  const system = recordingRuntime().runtime;
  const runtime = { ...system, timers: { after }, chance: { ...system.chance, random: seeded(1) } };
  const lan = { packets: 0, searching: new Set(), found: Array.from({ length: size }, () => new Set()) };

  const listener = multicastDns({ interface: '127.0.0.1', bind: '0.0.0.0' });
  t.teardown(() => listener.destroy());
  let marks = 0;
  listener.on('packet', ({ questions, answers }) => {
    const [{ name }] = [...questions, ...answers];
    if (name.startsWith(`shoal-${topic}`)) lan.packets++;
    else if (name === `mark-${topic}`) marks++;
  });
  /** What was sent before the mark has reached every socket when the mark is back. */
  const deliver = async () => {
    const before = marks;
    await new Promise((resolve) => setImmediate(resolve));
    listener.query(`mark-${topic}`, 'A');
    while (marks === before) await new Promise((resolve) => setImmediate(resolve));
    await new Promise((resolve) => setImmediate(resolve));
  };
  for (const [host, found] of lan.found.entries()) {
    const mdns = startMdns(runtime, {
      topic,
      own: [`/ip4/127.0.0.1/tcp/${host}/p2p/host`],
      found: (address) => found.add(address),
      isSearching: () => lan.searching.has(host),
    });
    t.teardown(() => mdns[Symbol.dispose]());
  }
  await deliver();
  lan.run = async (forMs) => {
    const endMs = nowMs + forMs;
    for (;;) {
      const [next] = [...timers].sort((a, b) => a.atMs - b.atMs);
      if (!next || next.atMs > endMs) break;
      timers.delete(next);
      nowMs = next.atMs;
      next.work();
      await deliver();
    }
    nowMs = endMs;
  };
  await lan.run(5_000);
  lan.packets = 0;
  return lan;
};

withMulticast(test)('mDNS: hosts that miss nobody are silent', async (t) => {
  const lan = await startLan(t, 24);
  await lan.run(60_000);
  t.is(lan.packets, 0);
});

withMulticast(test)('mDNS: a search costs a few packets, however many hosts could answer', async (t) => {
  const lan = await startLan(t, 24);
  for (const [host, found] of lan.found.entries()) {
    lan.searching.add(host);
    found.clear();
  }
  await lan.run(60_000);
  t.true(lan.packets <= 40, `${lan.packets} packets in a minute`);
  t.true(lan.found.every(({ size }) => size >= 3));
});
