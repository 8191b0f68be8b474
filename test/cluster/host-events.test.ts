import test from 'ava';
import { startHostEvents } from '../../agent/cluster/host-events.ts';
import { fixedFormats } from '../../agent/membership/formats.ts';
import { ShoalError } from '../../proto/error.ts';
import { fakeRuntime } from '../fake/http.ts';
import { fakeTables } from '../fake/tables.ts';
import { until } from '../until.ts';

/** Hosts a to f, each with its own view of the others. */
const setUp = (t, runtime = fakeRuntime()) => {
  const ids = [...'abcdef'];
  const register = fakeTables().registers({ name: 'shared' });
  const world = { events: [], hasQuorum: true, uptimeMs: 0, lists: 0, witness: async () => false };
  const views = new Map();
  const get = async (...keys) => {
    if (!world.hasQuorum) throw new ShoalError('QUORUM_MISSED', 'no quorum');
    return register.get(...keys);
  };
  for (const self of ids) {
    const view = {
      known: new Map(ids.map((hostId) => [hostId, { hostId, name: hostId, state: 'alive', incarnation: 1 }])),
    };
    views.set(self, view);
    const members = {
      self,
      list() {
        world.lists++;
        return [...view.known.values()];
      },
      get: (id) => view.known.get(id),
      isReachable: (id) => !['dead', 'left'].includes(view.known.get(id).state),
      onChange(listener) {
        view.listener = listener;
        return () => {};
      },
    };
    const { stop } = startHostEvents({
      heard: () => [],
      ...{ runtime, members, formats: fixedFormats(), isReady: () => true },
      rpc: {
        handle() {},
        request: async (_to, method) => (method === 'members.witness' ? world.witness() : world.uptimeMs),
      },
      tables: { registers: () => ({ ...register, get }) },
      journal: { append: ({ action, target }) => world.events.push(`${action} ${target}`) },
    });
    t.teardown(stop);
  }
  /** Nothing here waits for a timer, so one turn of the event loop ends the work. */
  const see = (observers, hostId, state, incarnation) => {
    for (const { known, listener } of [...observers].map((id) => views.get(id)))
      listener(known.set(hostId, { hostId, name: hostId, state, incarnation }).get(hostId));
    return new Promise(setImmediate);
  };
  return { world, see };
};

test('host events: a death and a return are recorded once, however many see them and however late', async (t) => {
  const { world, see } = setUp(t);
  await see('bcde', 'a', 'suspect', 1);
  await see('bc', 'a', 'dead', 1);
  await see('bc', 'a', 'alive', 2);
  await see('d', 'a', 'dead', 1);
  await see('d', 'a', 'alive', 2);
  await see('bcde', 'a', 'left', 2);
  t.deepEqual(world.events, ['host.down a', 'host.up a', 'host.down a']);
});

test('host events: a pass lists the members once, however many events wait for other recorders', async (t) => {
  const { world, see } = setUp(t);
  await new Promise(setImmediate);
  world.lists = 0;
  await see('f', 'a', 'dead', 1);
  t.deepEqual([world.lists, world.events], [1, []]);
});

test('host events: a death is recorded when all its recorders die with it', async (t) => {
  const { world, see } = setUp(t);
  for (const host of 'abcd') await see('e', host, 'dead', 1);
  t.deepEqual(world.events.sort(), ['host.down a', 'host.down b', 'host.down c', 'host.down d']);
});

test('host events: a death without a quorum is recorded later, unless the observer was only cut off', async (t) => {
  const { world, see } = setUp(t);
  world.hasQuorum = false;
  await see('b', 'a', 'dead', 1);
  Object.assign(world, { hasQuorum: true, uptimeMs: 1e9 });
  await see('b', 'a', 'alive', 2);
  t.deepEqual(world.events, []);
  world.hasQuorum = false;
  await see('b', 'a', 'dead', 2);
  Object.assign(world, { hasQuorum: true, uptimeMs: -1 });
  await see('b', 'a', 'alive', 3);
  await until('both events', () => world.events.length === 2);
  t.deepEqual(world.events, ['host.down a', 'host.up a']);
});

test('host events: a host that was cut off waits for refutations when its quorum is back', async (t) => {
  const [runtime, pause, time] = [fakeRuntime(), Promise.withResolvers(), { nowMs: 0 }];
  const { world, see } = setUp(t, {
    ...runtime,
    clock: { ...runtime.clock, monotonicMs: () => time.nowMs },
    timers: { ...runtime.timers, sleep: () => pause.promise },
  });
  Object.assign(world, { hasQuorum: false, uptimeMs: 1e9 });
  for (const host of 'ac') await see('b', host, 'dead', 1);
  [world.hasQuorum, time.nowMs] = [true, 60_000];
  await see('b', 'c', 'alive', 2);
  await see('b', 'a', 'alive', 2);
  pause.resolve();
  await new Promise(setImmediate);
  t.deepEqual(world.events, []);
});

test('host events: a host behind a lossy link records no death that the others do not confirm', async (t) => {
  const failing = (code) => () => Promise.reject(new ShoalError(code, 'no answer'));
  const eventsWith = async (witness) => {
    const { world, see } = setUp(t);
    Object.assign(world, { witness, uptimeMs: 1e9 });
    await see('b', 'a', 'dead', 1);
    await see('b', 'a', 'alive', 2);
    return world.events;
  };
  t.deepEqual(await eventsWith(async () => true), []);
  t.deepEqual(await eventsWith(failing('TIMEOUT')), []);
  t.deepEqual(await eventsWith(failing('NOT_IMPLEMENTED')), ['host.down a', 'host.up a']);
});
