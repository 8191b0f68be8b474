import test from 'ava';
import { startServerUsage } from '../../../agent/compute/host/server-usage.ts';
import { draftPlan } from '../../../agent/compute/load/draft-plan.ts';
import { startLoadMeter } from '../../../agent/compute/load/load-meter.ts';
import { serveLoadReport, surveyLoad } from '../../../agent/compute/load/load-reports.ts';
import { planMoves } from '../../../agent/compute/load/plan-moves.ts';
import { openRebalancer } from '../../../agent/compute/load/rebalancer.ts';
import { whyNoSpareRoom } from '../../../agent/compute/load/spare-room.ts';
import { MiB } from '../../../proto/units.ts';
import { useVirtualTime } from '../../fake/steady-time.ts';
import { aGuest, reportOf } from '../load/simulation.ts';
import {
  aMember,
  aMove,
  each,
  failing,
  flavorWith,
  openParts,
  running,
  serverId,
  sleep,
  textsOf,
} from '../parts.ts';

useVirtualTime(test);
const use = (cpu, memory) => ({ cpu, memory });

/** One guest with two vCPUs, on a host with four CPUs and 1,000 MiB. */
const measure = async ({ rounds = 6, busy = 4, usedMiB = 850, extraSpecs = {}, ...sample } = {}) => {
  const { runtime } = await openParts();
  let round = 0;
  const meter = startLoadMeter({
    runtime,
    servers: () => ['s', 'new'].map((id) => ({ id, flavor: { vcpus: 2, extraSpecs } })),
    sampleOf: (id) =>
      id === 's' ? { cpuPercent: 50, cpuStealPercent: 25, memoryBytes: 100 * MiB, ...sample } : undefined,
    readHost: async () => ({
      size: use(4, 1_000),
      usedMiB,
      busySeconds: ++round * 30 * busy,
      memoryWaitSeconds: round * 3,
    }),
  });
  await sleep(rounds * 30_000 + 1);
  await meter.stop();
  return meter;
};

test('the load of a host is split into what its guests need and all else', async (t) => {
  const meter = await measure({ rounds: 8 });
  const { useOf, ...load } = meter.current();
  t.deepEqual(load, { size: use(4, 1_000), other: use(3, 750), waits: use(1 / 3, 0.1), isSteady: true });
  t.deepEqual([useOf('s'), useOf('new')], [use(1.5, 100), undefined]);
  t.deepEqual(textsOf(meter.findings()), [
    'GUESTS_WAIT_FOR_CPU: Its guests wait for CPU 33% of the time',
    'GUESTS_WAIT_FOR_MEMORY: Its guests wait for memory 10% of the time',
  ]);
  const young = await measure({ rounds: 4 });
  t.deepEqual([young.current().isSteady, young.findings()], [false, []]);
});

test('waits count only on a busy host, and not under a quota or for idle guests', (t) =>
  each(t, async (given) => (await measure(given)).current().waits, [
    [{ rounds: 5, usedMiB: 849 }, use(1 / 3, 0)],
    [{ busy: 3 }, use(0, 0.1)],
    [{ extraSpecs: { 'quota:cpu_quota': '50000' } }, use(0, 0.1)],
    [{ cpuPercent: 1, cpuStealPercent: 1 }, use(0, 0.1)],
    [{ cpuPercent: null }, use(0, 0)],
  ]));

const claim = ({ claims }, id, driver?) =>
  claims.take(
    { serverId: id, projectId: 'p1', vcpus: 1, memoryMiB: 128, diskGiB: 0, driver },
    { vcpus: 9, memoryMiB: 999, diskGiB: 0 },
  );

test('a host samples the counters of a server for as long as it has its claim', async (t) => {
  const parts = await openParts();
  await claim(parts, serverId);
  let seconds = 0;
  const diagnose = async () => {
    seconds += 30;
    const nics = { n: { received: { bytes: 3 * seconds }, sent: { bytes: 4 * seconds } } };
    return {
      cpuSeconds: [seconds, 0],
      residentMiB: 2,
      disks: [{ readBytes: seconds, writtenBytes: 2 * seconds }],
      nics,
    };
  };
  const usage = startServerUsage(parts, { diagnose });
  t.teardown(usage.stop);
  await sleep(31_000);
  const [sample, other] = usage.latest([running(), running({ id: 'other' })]);
  t.like(sample, { id: serverId, name: 'one', cpuPercent: 50, memoryBytes: 2 * MiB });
  t.like(sample, { diskReadBytesPerSecond: 1, diskWrittenBytesPerSecond: 2 });
  t.like(sample, { receivedBytesPerSecond: 3, sentBytesPerSecond: 4 });
  await parts.claims.release(serverId);
  await sleep(30_000);
  t.deepEqual([other, usage.latestOf(serverId)], [undefined, undefined]);
});

test('a report counts a new guest in full, and a stopped one or a container as idle', async (t) => {
  const parts = await openParts();
  for (const id of ['arriving', 'known', 'stopped']) await claim(parts, id);
  for (const driver of ['lxc', 'esx']) await claim(parts, driver, driver);
  serveLoadReport({
    ...parts,
    vitals: () => aMember('a').vitals,
    isAwaitingServers: () => false,
    servers: () => [running({ id: 'known', groupId: 'g' }), running({ id: 'stopped', wanted: 'stopped' })],
    load: () => ({ ...reportOf({ guests: [] }), useOf: (id) => (id === 'known' ? use(0.5, 9) : undefined) }),
  });
  await parts.fleet.change((fleet) => ({ ...fleet, maintenance: { hostId: 'b' } }));
  parts.members.get('c').vitals.hypervisors = [];
  const { hosts } = await surveyLoad(parts);
  t.is(hosts.map(({ isInUpkeep }) => isInUpkeep).join(), 'false,true');
  t.like(hosts[0].guests, [
    { id: 'arriving', use: use(1, 128), isMovable: false, failsOver: true, priority: 50 },
    { id: 'known', use: use(0.5, 9), isMovable: true, groupId: 'g' },
    { id: 'lxc', use: use(0, 0) },
    { id: 'stopped', use: use(0, 0), isMovable: false },
  ]);
  t.deepEqual([...hosts[0].guests[0].allowedHosts], ['a']);
});

const guest = (id, memoryMiB, changes = {}) =>
  aGuest(id, new Set('abc'), {
    memoryMiB,
    failsOver: false,
    availabilityZone: null,
    extraSpecs: {},
    ...changes,
  });
const fixed = (memoryMiB, cpu = 0) => guest('fixed', memoryMiB, { isMovable: false, cpu });
/** It has ten CPUs and 1,000 MiB, all of them for guests. */
const host = (id, guests = [], changes = {}) =>
  reportOf({
    id,
    guests,
    size: use(10, 1_000),
    other: use(0, 0),
    offer: { vcpus: 9, memoryMiB: 1_000 },
    isAwaitingServers: false,
    ...changes,
  });

test('a plan moves a guest only if that helps and the target can carry it, and says why', (t) => {
  const plan = (...hosts) =>
    planMoves({ hosts, groups: [], targets: new Map(), nowMs: 0 })
      .moves.map((move) => `${move.guest.id}>${move.to.id} ${move.reason}`)
      .join('\n');
  const full = (movable, rest, changes?) => host('a', [guest('x', movable), fixed(rest)], changes);
  const short = { waits: use(0, 0.25) };
  const busy = (id, cpu) => host(id, [guest(id, 10, { cpu: 3 }), fixed(10, cpu)], { waits: use(0.2, 0) });
  const small = (vcpus, memoryMiB) => host('c', [], { offer: { vcpus, memoryMiB } });
  return each(t, plan, [
    [full(200, 500), host('b', [fixed(200)]), host('c', [fixed(100)]), /^x>c .* 70% .* a, and 10% of c$/],
    [full(100, 230), host('b'), ''],
    [full(100, 240), host('b'), /^x>b/],
    [full(400, 300), host('b'), ''],
    [full(250, 250), host('b'), /^x>b/],
    [full(50, 700), host('b'), ''],
    [full(200, 500), host('b', [fixed(0, 9)]), ''],
    [full(200, 300), host('b', [guest('y', 200), fixed(500)]), host('c'), /^y>c.*$/],
    [full(64, 800, short), host('b', [fixed(700)]), /^x>b Guests on a wait for memory 25% .* needs 64 MiB$/],
    [full(63, 800, short), host('b', [fixed(700)]), ''],
    [full(100, 700, short), host('b', [fixed(600)]), ''],
    [full(100, 900, short), host('b', [fixed(740)]), /^x>b/],
    [full(100, 900, short), host('b', [fixed(760)]), ''],
    [busy('a', 8), busy('b', 9), small(1, 10), /^b>c.*$/],
    [busy('a', 8), small(0, 10), ''],
    [busy('a', 8), small(1, 9), ''],
    [busy('a', 20), host('b', [fixed(0, 7)]), /^a>b/],
    [busy('a', 9), host('b', [fixed(0, 7)]), ''],
  ]);
});

/** Two guests should leave `a`. */
const unevenParts = async () => {
  const parts = await openParts(running({ id: 'x' }), running({ id: 'y' }));
  const reports = {
    a: host('a', [guest('x', 200), guest('y', 200), fixed(400)]),
    b: host('b'),
    c: host('c'),
  };
  for (const id of 'abc') parts.rpc.handle(`${id} compute.load`, () => reports[id]);
  return { ...parts, reports, placer: { rulesFor: async () => ({}) } };
};

test('a draft obeys the filters and groups, and an automatic one leaves out hosts that just started', async (t) => {
  const parts = await unevenParts();
  const draft = async (more, isAutomatic?) => {
    const { moves, notes } = await draftPlan({ ...parts, ...more }, isAutomatic);
    return [...moves.map(({ name, to }) => `${name}>${to}`), ...notes].join();
  };
  parts.reports.b.isSteady = false;
  const rulesFor = async (_, { isLive }) => ({ reachesNetworks: (id) => isLive && id === 'b' });
  await each(t, draft, [
    [{}, 'x>b,y>c'],
    [{}, true, 'x>c,y>c'],
    [{ placer: { rulesFor } }, 'x>b,y>b'],
  ]);
  parts.reports.a.guests[0].groupId = 'g';
  const group = { policy: 'anti-affinity', reservations: [{ serverId: 'z', host: 'b' }] };
  t.is(await draft({ groups: { get: async (ref) => ({ ...ref, ...group }) } }), 'x>c,y>b');
  parts.reports.a = host('a', [fixed(0, 20)], { waits: use(0.5, 0) });
  parts.reports.b.isAwaitingServers = true;
  t.regex(await draft({}), /^b is left out: .* not over,Guests on a may still wait/);
});

test('a drill needs its memory on one host that is not in upkeep, and a report of each', async (t) => {
  const parts = await unevenParts();
  const why = (memoryMiB) => whyNoSpareRoom(parts, running({ flavor: flavorWith({}, { memoryMiB }) }));
  await each(t, why, [
    [1_000, undefined],
    [1_001, /too little/],
  ]);
  parts.reports.b.isAwaitingServers = true;
  await each(t, why, [
    [600, undefined],
    [601, /too little/],
  ]);
  delete parts.reports.c;
  t.regex(await why(1), /host c does not answer/);
});

test("a rebalance makes one of a host's moves at a time, and says how each has ended", (t) => {
  const run = async (arrival, { y, fleet, by = 'ada', live } = {}) => {
    const parts = await unevenParts();
    live ??= (server, { rebalanced }) => parts.put({ ...server, rebalanced, ...arrival });
    const rebalancer = openRebalancer({ ...parts, moves: { live, history: parts.migrations } }, () => true);
    await rebalancer.begin(by);
    await parts.put(running({ id: 'y', ...y }));
    await parts.fleet.change((known) => ({ ...known, ...fleet }));
    rebalancer.start();
    await sleep(6_000);
    await rebalancer.stop();
    const { moves } = await rebalancer.last();
    await rebalancer.begin(by);
    return moves.map(({ state, problem = '' }) => `${state} ${problem}`.trim()).join();
  };
  const [arrived, fleet] = [{ host: 'b' }, { maintenance: { hostId: 'c' } }];
  return each(t, run, [
    [{ move: aMove('live', 'copying') }, 'moving,waiting'],
    [arrived, { fleet }, 'done,failed Its migration failed.'],
    [{ ...arrived, vmState: 'error', fault: { message: 'Broken' } }, 'failed Broken,failed Broken'],
    [arrived, { y: { host: 'c' } }, /^done,skipped The server has changed/],
    [arrived, { y: { taskState: 'pausing' } }, /^done,skipped/],
    [{}, { live: failing('BAD_REQUEST') }, 'failed No,failed No'],
    [{}, { live: failing('QUORUM_MISSED') }, 'waiting,waiting'],
    [{}, { fleet, by: null }, /^skipped A maintenance has begun/],
    [{}, { fleet: { stop: {} } }, /^CONFLICT: .*back from their stop/],
  ]);
});
