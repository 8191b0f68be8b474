import test from 'ava';
import { beginMaintenance, movesOf } from '../../agent/cluster/host-maintenance.ts';
import { failuresTolerated, removalCosts } from '../../agent/cluster/removal-costs.ts';
import { finding, hostSubject } from '../../proto/finding.ts';
import { clusterOf, ec } from './loss/rig.ts';

const owners = (zones) => [...zones].map((zone, at) => ({ hostId: 'abcdef'[at], zone, capacityBytes: 1 }));

/** The refusal for host a of a, b and c, or "begun". Each look at health takes the next list of `looks`. */
const ask = ({
  looks = [[]],
  voters = [...'abc'],
  codes = [],
  unplaceable = [],
  away = '',
  heldBy = () => '',
}) => {
  let isBegun = false;
  const current = () => heldBy() && { hostId: heldBy() };
  const parts = {
    members: { isReachable: (host) => host !== away, get: (name) => ({ name }) },
    layout: { describe: () => ({ members: owners('xyz') }) },
    maintenance: {
      current,
      refresh: async () => current(),
      unplaceableOn: async () => unplaceable,
      begin: async () => (isBegun = true),
    },
    timers: { sleep: async () => {} },
    quorums: () => clusterOf([...'xyz'], { ids: [...'abc'], codes, voters }).quorums,
    askHealth: async () => ({ details: looks.length > 1 ? looks.shift() : looks[0] }),
  };
  return beginMaintenance(parts, { hostId: 'a', name: 'a' }, 'ada').then(
    () => isBegun && 'begun',
    ({ message }) => !isBegun && message,
  );
};
const about = (code, host) => finding(code, `${code} ${host}`, hostSubject(host, host));

test('maintenance: it is refused if the cluster cannot spare the host', async (t) => {
  t.regex(await ask({ looks: [[about('HOST_DEAD', 'b')]] }), /HOST_DEAD b/);
  t.regex(await ask({ looks: [[about('CHUNKS_TO_COPY', 'c')]] }), /CHUNKS_TO_COPY c/);
  t.regex(await ask({ voters: [...'ab'] }), /no quorum without it/);
  t.regex(await ask({ codes: [ec(8, 3)] }), /ec-8-3 cannot be read without it/);
  t.regex(
    await ask({ unplaceable: [{ server: { name: 'db' }, reasons: 'full' }] }),
    /no room for 1 server: "db"/,
  );
});

test('maintenance: one that began during the checks is the reason for the refusal, unless it is the same', async (t) => {
  const race = (winner) => {
    const looks = [[], []];
    return ask({ looks, voters: [...'ab'], heldBy: () => looks.length === 1 && winner });
  };
  t.regex(await race('b'), /b is in maintenance/);
  t.is(await race('a'), 'begun');
});

test('maintenance: once it has seen another host in maintenance, it does not try to begin', async (t) => {
  // This rig's `begin` always succeeds, as the real one would if b's maintenance ended just before it.
  t.regex(await ask({ looks: [[about('HOST_DEAD', 'b')]], heldBy: () => 'b' }), /b is in maintenance/);
});

test('maintenance: its own trouble, a host outside the layout and a moment of repair do not refuse it', async (t) => {
  t.is(
    await ask({ looks: [[about('DISK_FULL', 'a'), about('HOST_DEAD', 'd')]], codes: [ec(4, 2)] }),
    'begun',
  );
  t.is(await ask({ looks: [[about('ROWS_TO_REPAIR', 'b')], []] }), 'begun');
});

test('maintenance: the backlog that a sick host causes does not refuse it, but the trouble of another does', async (t) => {
  const backlog = [about('ROWS_TO_REPAIR', 'b'), about('CHUNKS_TO_COPY', 'c'), about('ROWS_DAMAGED', 'a')];
  for (const code of ['HOST_SICK', 'DISK_FULL', 'DISK_FAILED'])
    t.is(await ask({ looks: [[about(code, 'a'), ...backlog]] }), 'begun');
  for (const code of ['HOST_SICK', 'ROWS_DAMAGED', 'METADATA_RECOVERING'])
    t.regex(await ask({ looks: [[about('HOST_SICK', 'a'), about(code, 'b')]] }), new RegExp(`${code} b`));
  t.regex(await ask({ looks: [[about('DISK_FAILED', 'b'), ...backlog]] }), /ROWS_TO_REPAIR b/);
});

test('maintenance: nor does the backlog for a host that is cut off, unless it is only suspected', async (t) => {
  const looks = [[about('HOST_SUSPECT', 'a'), about('CHUNKS_TO_COPY', 'b')]];
  t.is(await ask({ looks, away: 'a' }), 'begun');
  t.regex(await ask({ looks }), /CHUNKS_TO_COPY b/);
  t.regex(await ask({ looks: [[about('ROWS_DAMAGED', 'b')]], away: 'a' }), /ROWS_DAMAGED b/);
});

test('maintenance: an empty host is not safe to reboot once another has died', async (t) => {
  const parts = {
    members: { isReachable: () => true },
    layout: { describe: () => ({ members: owners('xyz') }) },
    maintenance: {
      current: () => ({ hostId: 'a' }),
      movesOf: async () => ({ goal: 'maintenance', servers: [] }),
    },
    askHealth: async () => ({ details: [about('HOST_DEAD', 'b')] }),
  };
  t.regex((await movesOf(parts, 'a')).hazard, /HOST_DEAD b/);
});

const costsOf = (zones, { draining = '', removed = '', codes = [] } = {}) => {
  const members = {
    get: (name) =>
      removed.includes(name) ? undefined : { name, state: draining.includes(name) ? 'draining' : 'alive' },
  };
  return removalCosts({ members, codes, layout: { replicas: 3, members: owners(zones), progress: [] } }, 'a');
};

test('removal costs: fewer replicas, fewer zones and too few hosts for a code are named', (t) => {
  t.deepEqual(costsOf('wxyz'), []);
  t.deepEqual(costsOf('xxx'), ['Removing a leaves 2 replicas instead of 3, which tolerates no host failure']);
  t.regex(String(costsOf('wxyz', { draining: 'b' })), /^Removing a, b leaves 2 replicas/);
  t.regex(
    String(costsOf(['x', 'y/1', 'y/2', 'z'])),
    /^Removing a leaves the replicas in 2 zones instead of 3/,
  );
  t.regex(String(costsOf('xyzz')), /^Removing a leaves the replicas in 2 zones instead of 3/);
  t.regex(
    String(costsOf('xxxxxx', { codes: [ec(4, 2), ec(2, 1)] })),
    /^[^,]*5 hosts for erasure code ec-4-2.*tolerates 1 host failure$/,
  );
  t.deepEqual(
    [6, 5, 3, 2].map((hosts) => failuresTolerated(ec(4, 2), hosts)),
    [2, 1, 1, 0],
  );
});

test('costs: a removed host that is still in the layout holds no replica', (t) => {
  t.regex(String(costsOf('wxyz', { removed: 'b' })), /^Removing a leaves 2 replicas instead of 3/);
  t.deepEqual(costsOf('xy', { removed: 'b' }), ['Removing a would leave no host to hold the data']);
});

test('costs: a host that is leaving still holds the data, unless it has been removed', (t) => {
  const layout = {
    members: [{ hostId: 'a', capacityBytes: 1 }],
    progress: [{ hostId: 'a' }, { hostId: 'b' }],
  };
  const costs = (...rostered) => {
    const members = { get: (name) => (rostered.includes(name) ? { name } : undefined) };
    return removalCosts({ members, codes: [], layout }, 'a');
  };
  t.deepEqual(costs('a'), ['Removing a would leave no host to hold the data']);
  t.deepEqual(costs('a', 'b'), [
    'Removing a would leave no host to hold the data, except those that are leaving',
  ]);
});
