import { setImmediate as settle } from 'node:timers/promises';
import test from 'ava';
import { routeFindings } from '../../agent/cluster/route-findings.ts';
import { startStorageRoutes } from '../../agent/peer/bulk/storage-routes.ts';
import { routeCheckMs, routeRoundMsMin } from '../../agent/peer/limits.ts';

/** Host `b` has the addresses `first-b` and `storage-b`. Those in `closed` do not answer. */
const start = async (names, closed = new Set()) => {
  const book = new Map(names.map((name) => [name, { bulk: `first-${name}`, storage: `storage-${name}` }]));
  const due = new Set();
  const world = { book, closed, nowMs: 0, probes: 0, isListening: true, changes: [], greeted() {} };
  const after = (ms, work) => {
    const timer = { atMs: world.nowMs + ms, work };
    due.add(timer);
    return () => due.delete(timer);
  };
  const answer = async (address) => {
    if (closed.has(address)) throw new Error('refused');
  };
  const routes = startStorageRoutes({
    runtime: { clock: { monotonicMs: () => world.nowMs }, timers: { after }, log: { info() {}, warn() {} } },
    book: { get: (host) => book.get(host), onChange: () => () => {} },
    others: () => names,
    isListening: () => world.isListening,
    probe(_host, address) {
      world.probes += 1;
      return answer(address);
    },
    greet: (host) => answer(`first-${host}`).then(world.greeted),
  });
  routes.onChange((host, isUp) => world.changes.push([host, isUp]));
  const pass = async (ms = routeRoundMsMin * names.length) => {
    for (let passed = 0; passed < ms; passed += routeCheckMs) {
      world.nowMs += routeCheckMs;
      for (const timer of [...due]) if (timer.atMs <= world.nowMs && due.delete(timer)) timer.work();
      await settle();
    }
  };
  const members = {
    self: 'a',
    get: (name) => ({ name }),
    isReachable: (name) => !closed.has(`first-${name}`),
  };
  const findings = () => routeFindings({ routes }, members).map(({ text }) => text);
  const untested = routes.addressOf(names[0]);
  await settle();
  return Object.assign(world, { routes, pass, findings, untested });
};

test('storage routes: an address is used once it has answered, given up when it fails, and taken again', async (t) => {
  const { routes, closed, pass, findings, untested, changes } = await start(['b', 'c']);
  t.deepEqual([untested, routes.addressOf('b')], ['first-b', 'storage-b']);
  closed.add('storage-b');
  await routes.retest('b');
  t.deepEqual(['b', 'c'].map(routes.addressOf), ['first-b', 'storage-c']);
  t.deepEqual(findings(), ['Host a cannot reach b at its storage address storage-b: refused']);
  closed.add('storage-c');
  await pass();
  t.deepEqual(findings(), ['cannot reach any storage address, such as storage-b: refused']);
  closed.clear();
  await pass();
  t.deepEqual([routes.addressOf('b'), findings()], ['storage-b', []]);
  t.deepEqual(
    changes.flatMap(([host, isUp]) => (host === 'b' ? isUp : [])),
    [true, false, true],
  );
});

test('storage routes: a host that is down, or restarts during a test, keeps its route', async (t) => {
  const world = await start(['b']);
  world.closed.add('storage-b').add('first-b');
  await world.pass();
  t.is(world.routes.addressOf('b'), 'storage-b');
  world.closed.delete('first-b');
  world.greeted = () => world.closed.clear();
  await world.pass();
  t.deepEqual(world.changes, [['b', true]]);
});

test('storage routes: an outdated address is corrected by the hello, without a finding', async (t) => {
  const world = await start(['b']);
  world.closed.add('storage-b');
  world.greeted = () => world.book.set('b', { bulk: 'first-b', storage: 'new-b' });
  await world.pass();
  t.deepEqual([world.routes.addressOf('b'), world.changes.every(([, isUp]) => isUp)], ['new-b', true]);
  world.isListening = false;
  t.is(world.routes.addressOf('b'), 'first-b', 'a host that lacks its own address uses no other');
});

test('storage routes: 200 hosts cost one probe a second, and a flood of slow requests one more', async (t) => {
  const world = await start(Array.from({ length: 200 }, (_, at) => `h${at}`));
  world.probes = 0;
  await world.pass(60_000);
  t.true(world.probes <= 60);
  world.probes = 0;
  for (let n = 0; n < 100; n++) await settle(world.routes.suspect('h199'));
  t.is(world.probes, 1);
});
