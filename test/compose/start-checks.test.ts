/** What a starting agent learns from other hosts, in virtual time. */
import test from 'ava';
import { openDuplicateWatch, refuseDuplicate } from '../../agent/compose/duplicate.ts';
import { openKeyCheck } from '../../agent/compose/key-check.ts';
import { drawKeys, heldKeysOf } from '../../agent/peer/keys/key-set.ts';
import { secondMs } from '../../proto/units.ts';
import { fairWeather, network } from '../sim/network.ts';
import { node } from '../sim/node.ts';
import { shellRuntime } from '../sim/shell-runtime.ts';
import { world as openWorld } from '../sim/world.ts';

const { signal } = new AbortController();

/** Hosts a, b and c. Requests for a host go to the agent that was started last. */
const openTown = () => {
  const world = openWorld(1);
  const town = { handlers: new Map(), pass: (seconds) => world.run(world.nowMs() + seconds * secondMs) };
  node({ world, network: network(world, fairWeather) }, 'town', (own) => {
    town.runtime = shellRuntime(own);
    return {};
  }).start();
  town.partsOf = (self, link = { isCut: false }) => ({
    runtime: town.runtime,
    witnesses: () => ['a', 'b', 'c'].filter((host) => host !== self),
    rpc: {
      handle: (_method, handler) => town.handlers.set(self, handler),
      request: async (to, _method, body) => (link.isCut ? undefined : town.handlers.get(to))(self, body),
    },
  });
  return town;
};

const startAgent = async (town, host, address, { bootId = 'boot', isCut = false } = {}) => {
  const disk = new Map([['/proc/sys/kernel/random/boot_id', bootId]]);
  const files = { read: async (path) => disk.get(path), write: async (path, text) => disk.set(path, text) };
  const agent = { state: 'starting', announced: 0, isCut, files };
  const parts = { ...town.partsOf(host, agent), files, announce: () => agent.announced++ };
  const watch = await openDuplicateWatch(parts, { directory: '/data', address });
  const serve = () => {
    agent.state = 'serving';
    watch.start(() => {
      agent.state = 'stopped';
      void watch.stop();
    });
  };
  watch.check(signal).then(serve, ({ message }) => Object.assign(agent, { state: 'refused', message }));
  return Object.assign(agent, watch);
};

const withOriginal = async () => {
  const town = openTown();
  for (const host of ['b', 'c']) await startAgent(town, host, host);
  const original = await startAgent(town, 'a', '192.0.2.1');
  await town.pass(20);
  return { town, original };
};

for (const [what, address, bootId] of [
  ['another address', '192.0.2.4', 'boot'],
  ['the same address', '192.0.2.1', 'other'],
])
  test(`duplicate: a copy with ${what} is refused for good, and both name both addresses`, async (t) => {
    const { town, original } = await withOriginal();
    const copy = await startAgent(town, 'a', address, { bootId });
    await town.pass(8);
    t.deepEqual([original.state, copy.state], ['serving', 'refused']);
    t.regex(copy.message, new RegExp(`at ${address}: it already runs at 192.0.2.1`));
    await t.throwsAsync(refuseDuplicate('/data', copy.files), { message: copy.message });
    t.like(original.findings(), [
      { text: `It runs at 192.0.2.1, and a copy of it was started at ${address}` },
    ]);
    t.true(original.announced > 0);
    await town.pass(15);
    t.deepEqual(original.findings(), []);
  });

test('duplicate: a restart on the same machine does not wait, and keeps its rank over a copy', async (t) => {
  const { town, original } = await withOriginal();
  await original.stop();
  const copy = await startAgent(town, 'a', '192.0.2.4');
  await town.pass(3);
  const again = await startAgent(town, 'a', '192.0.2.1');
  await town.pass(0.1);
  t.is(again.state, 'serving');
  await town.pass(8);
  t.is(copy.state, 'refused');
});

test('duplicate: a host that has moved to another address starts once the old one is silent', async (t) => {
  const { town, original } = await withOriginal();
  await original.stop();
  const moved = await startAgent(town, 'a', '192.0.2.4');
  await town.pass(11);
  t.is(moved.state, 'serving');
  await t.notThrowsAsync(refuseDuplicate('/data', moved.files));
});

test('duplicate: of two that both serve, only the later one stops, also if the witnesses hear it first', async (t) => {
  const { town, original } = await withOriginal();
  original.isCut = true;
  const copy = await startAgent(town, 'a', '192.0.2.4');
  await town.pass(20);
  t.is(copy.state, 'serving');
  original.isCut = false;
  await town.pass(15);
  t.deepEqual([original.state, copy.state], ['serving', 'stopped']);
});

const secretOf = (byte) => Buffer.alloc(32, byte).toString('base64url');
const openKeys = (town, host, cluster, disk = new Map()) => {
  const files = {
    read: async (path) => disk.get(path),
    write: async (path, text) => disk.set(path, text),
    remove: async (path) => disk.delete(path),
  };
  return openKeyCheck({ ...town.partsOf(host), files, cluster, nameOf: (name) => name }, '/data');
};

test('key check: a host that was outvoted stays refused when a voter fails, until its key is corrected', async (t) => {
  const disk = new Map();
  const start = (byte, others) => {
    const town = openTown();
    for (const host of others) openKeys(town, host, { secret: secretOf(1) });
    return openKeys(town, 'a', { secret: secretOf(byte) }, disk).check(signal);
  };
  for (const others of [['b', 'c'], ['b'], []]) await t.throwsAsync(start(2, others), { code: 'DAMAGED' });
  await start(1, []);
  t.is(disk.size, 0);
});

test('key check: a host whose key has changed needs another that has the new one', async (t) => {
  const disk = new Map();
  const start = (byte, other) => {
    const town = openTown();
    if (other) openKeys(town, 'b', { secret: secretOf(other) });
    return openKeys(town, 'a', { secret: secretOf(byte) }, disk).check(signal);
  };
  await start(1, 1);
  for (const other of [1, undefined])
    await t.throwsAsync(start(2, other), { code: 'DAMAGED', message: /its key has changed/ });
  for (const other of [2, undefined]) await start(1, other);
  for (const other of [2, undefined]) await start(2, other);
  // A damaged note keeps no host from starting.
  const note = Buffer.from(disk.get('/data/key-confirmed'));
  note[10] ^= 1;
  disk.set('/data/key-confirmed', note);
  await t.notThrowsAsync(start(2));
});

test('key check: a host whose key two others do not share is refused, and they go on', async (t) => {
  const town = openTown();
  const [a, b] = ['a', 'b', 'c'].map((host, at) => openKeys(town, host, { secret: secretOf(at ? 1 : 2) }));
  await t.throwsAsync(a.check(signal), { code: 'DAMAGED', message: /its key is not that of b, c\. Copy it/ });
  await b.check(signal);
  t.deepEqual(b.findings(), []);
});

test('key check: one against one is only reported, until a third host decides', async (t) => {
  const town = openTown();
  const [a] = ['a', 'b'].map((host, at) => openKeys(town, host, { secret: secretOf(at ? 1 : 2) }));
  await a.check(signal);
  t.like(a.findings(), [{ reason: 'KEYS_DIFFER', text: 'Its key is not that of b' }]);
  let mustStop = false;
  a.start(() => (mustStop = true));
  await town.pass(40);
  t.false(mustStop);
  openKeys(town, 'c', { secret: secretOf(1) });
  await town.pass(30);
  t.true(mustStop);
});

test('key check: a host that has missed a rotation has the same key', async (t) => {
  const town = openTown();
  const old = { secret: secretOf(1) };
  const current = drawKeys(town.runtime.chance, heldKeysOf(old).current, 1);
  for (const host of ['b', 'c'])
    openKeys(town, host, { secret: current.secret, keys: { current, former: [] } });
  await t.notThrowsAsync(openKeys(town, 'a', old).check(signal));
});
