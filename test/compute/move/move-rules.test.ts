import test from 'ava';
import { openSourceCalls, serveDepartures } from '../../../agent/compute/move/departures.ts';
import { startDrain } from '../../../agent/compute/move/drain.ts';
import { endEvacuated, serveEndEvacuated } from '../../../agent/compute/move/end-evacuated.ts';
import { openHostUpkeep } from '../../../agent/compute/move/host-upkeep.ts';
import { abort } from '../../../agent/compute/move/move-record.ts';
import { openMover } from '../../../agent/compute/move/mover.ts';
import { openDisplaced, openReturns } from '../../../agent/compute/move/returns.ts';
import { findTarget } from '../../../agent/compute/move/targets.ts';
import { openPromises } from '../../../agent/compute/place/promises.ts';
import { beginShelve } from '../../../agent/compute/record/action-transitions.ts';
import { minuteMs } from '../../../proto/units.ts';
import { bulkOver } from '../../fake/bulk.ts';
import { useVirtualTime } from '../../fake/steady-time.ts';
import {
  aMove,
  each,
  failing,
  flavorWith,
  local,
  openMachineParts,
  openParts,
  outcomeOf,
  running,
  serverId,
  signal,
  sleep,
  textsOf,
} from '../parts.ts';

useVirtualTime(test);
const exclusively = (_, work) => work();
const shown = (standings) =>
  standings.map(({ state, reason }) => (reason ? `${state}: ${reason}` : state)).join();
const copying = (changes?) => ({ move: aMove('live', 'copying', { target: 'a', ...changes }) });
const departing = async () => {
  const parts = await openMachineParts();
  Object.assign(parts, { exclusively, bulk: bulkOver(parts.rpc) });
  return {
    ...parts,
    server: await parts.change(copying()),
    departures: serveDepartures(parts),
    source: openSourceCalls(parts),
  };
};

test("only the target of the present move gets a server's definition, memory or disks", async (t) => {
  for (const changes of [
    { host: 'c' },
    { move: undefined },
    copying({ epoch: 3 }),
    copying({ target: 'c' }),
  ]) {
    const { source, server, change } = await departing();
    await change(changes);
    for (const call of ['describe', 'memory', 'diskFile', 'checkSent'])
      t.is(await outcomeOf(() => source[call](server)), 'CONFLICT: The move of server S has ended');
  }
});

test("a source counts its target's silence and the guest's pause, but not its own stalls", async (t) => {
  const { source, server, departures, machine } = await departing();
  const waited = (ms) => sleep(ms).then(() => departures.waited(server));
  await waited(1);
  t.like(await waited(60_000), { silentMs: 3_000, sentMs: undefined });
  {
    using _ = source.heartbeat(server);
    for (const ms of [1_500, 1_200]) t.is((await waited(ms)).silentMs, ms);
  }
  using _other = source.heartbeat(running(copying({ epoch: 3 })));
  t.is((await waited(2_000)).silentMs, 3_200);
  await t.throwsAsync(source.checkSent(server));
  t.falsy(departures.waited(server).mayBePaused);
  await source.forceComplete(server);
  t.is(machine().power, 'paused');
  t.like(departures.waited(server), { mayBePaused: true, sentMs: undefined });
  await source.memory(server, signal);
  t.like(await waited(500), { silentMs: 500, sentMs: 500 });
  departures.endOthers(serverId, server);
  await source.checkSent(server);
  await t.throwsAsync(source.checkSent(running(copying({ epoch: 3 }))));
  departures.endOthers(serverId, { ...server, host: 'c' });
  await t.throwsAsync(source.checkSent(server));
});

test('a source reports each longer pause that it allows as an event', async (t) => {
  const { source, server, hypervisor, events, departures } = await departing();
  const { sendMemory } = hypervisor;
  hypervisor.sendMemory = (id, given, onRaise) => {
    for (const allowedMs of [100, null]) onRaise(allowedMs);
    return sendMemory(id, given);
  };
  await source.memory(server, signal);
  t.true(departures.waited(server).mayBePaused);
  t.like(events, [
    { action: 'server.raiseMigrationPause', target: serverId, detail: { allowedMs: 100 } },
    { detail: { why: 'It changes its memory too fast, so it is paused until its migration ends.' } },
  ]);
});

test('an abort ends only the move that its caller saw, before the hand-over', async (t) => {
  const parts = await departing();
  const aborts = (move) => parts.change(copying(move)).then(() => abort(parts, parts.server, 'error', 'No'));
  await each(t, aborts, [
    [{ id: 8 }, false],
    [{ epoch: 3 }, false],
    [{ phase: 'arriving' }, false],
    [{}, true],
  ]);
});

test('a host ends a machine only for the evacuation that is under way', (t) => {
  const end = async (changes, failsAt?) => {
    const parts = await openMachineParts([local('root')], { move: aMove('evacuation', 'preparing') });
    serveEndEvacuated({ ...parts, exclusively });
    const server = await parts.read();
    await parts.change({ move: { ...server.move, ...changes } });
    if (failsAt) {
      parts.machine().power = failsAt;
      parts.failAt('stopped', 'INTERNAL');
    }
    await endEvacuated(parts, server);
    return parts.machine().power;
  };
  return each(t, end, [
    [{}, 'stopped'],
    [{}, 'stopped', 'stopped'],
    [{}, 'running', /^NO_CAPACITY: Its host must be powered off/],
    [{ id: 8 }, /evacuation has ended/],
    [{ phase: 'arriving' }, /evacuation has ended/],
  ]);
});

test("each fitting host is tried once, the server's own last, and only a refusal frees a reservation", (t) => {
  const search = async (options, code, rule?) => {
    const parts = await openParts();
    const rules = rule ? [{ why: 'lack it', allows: () => false, ...rule }] : [];
    const placer = {
      rulesFor: async () => ({ rules }),
      reserve: async (_, hosts) => hosts.sort()[0],
      release: parts.noting('freed'),
    };
    const promises = openPromises({ ...parts, clock: parts.runtime.clock });
    const attempt = (host) => failing(code)(parts.calls.push(host));
    const { message } = await t.throwsAsync(
      findTarget({ ...parts, placer, promises }, running(), { room: flavorWith({}), ...options }, attempt),
    );
    return message.replace('No valid host was found.', parts.calls.join());
  };
  return each(t, search, [
    [{}, 'NO_CAPACITY', 'b,freed,c,freed No; No.'],
    [{ mayStay: true }, 'TIMEOUT', 'b,c,a No; No; No.'],
    [{ only: 'c' }, 'TIMEOUT', 'c No.'],
    [{ only: 'gone' }, 'TIMEOUT', ' There are not enough hosts available.'],
    [{ mayStay: true }, 'TIMEOUT', {}, 'a 2 of 2 hosts lack it; No.'],
    [{ mayStay: true }, 'TIMEOUT', { isHardware: true }, /^ 2 of 2 .*own host is among those that lack it.$/],
  ]);
});

const upkeepParts = async (fields?) => {
  const parts = await openParts(running(fields));
  const maintenance = {
    current: () => maintenance.record,
    refresh: async () => maintenance.record,
    onRequest() {},
  };
  return {
    ...parts,
    maintenance,
    displaced: openDisplaced(parts.tables),
    moves: { live: parts.noting('live'), history: parts.migrations },
  };
};

test('a move that cannot start is tried after 3 s twice, and is then blocked and tried after 30 s', async (t) => {
  const parts = await upkeepParts();
  const mover = openMover({ ...parts, moves: { live: failing('BAD_REQUEST') } });
  const after = (ms) => sleep(ms).then(() => mover.assess(running()));
  for (const [state, ms] of [
    ['waiting', 3_000],
    ['waiting', 3_000],
    ['blocked', 30_000],
  ]) {
    await mover.startDue([await after(1)], {}, (_, epoch) => parts.calls.push(epoch));
    t.like(await after(ms - 1), { state, reason: 'No', isDue: false });
  }
  t.deepEqual([parts.calls, mover.started()], [[2, 1, 2, 1, 2, 1], []]);
  mover.forget('other');
  t.is((await after(1)).state, 'blocked');
  mover.forget();
  t.is(shown([await after(1)]), 'waiting');
});

test('a server blocks a drain after five busy minutes, and a move that left it here has failed', async (t) => {
  const mover = openMover(await upkeepParts());
  const after = async (ms, fields) => shown([await sleep(ms).then(() => mover.assess(running(fields)))]);
  const busy = { taskState: 'pausing' };
  await each(t, after, [
    [1, busy, 'waiting: it is busy: pausing'],
    [5 * minuteMs, busy, /^waiting/],
    [1, busy, 'blocked: it has been busy for over 5 minutes: pausing'],
    [1, {}, 'waiting'],
    [1, busy, /^waiting/],
    [1, { vmState: 'resized', move: aMove('cold', 'verifying') }, /^blocked/],
  ]);
  await mover.startDue([{ server: running(), isDue: true }], {});
  t.deepEqual(
    [await after(1, {}), await after(1, { reservedEpoch: 2 })],
    ['moving', 'waiting: its migration failed'],
  );
});

test('a displaced server is fetched back unless somebody moved it, and given up after 15 minutes', (t) => {
  const standings = async (fields, ...migrations) => {
    const parts = await upkeepParts({ host: 'b', ...fields });
    const returns = openReturns(parts);
    await returns.survey();
    await returns.remember(running(), 1);
    for (const [at, [kind, ending]] of migrations.entries()) {
      const move = aMove(kind, 'preparing', { id: parts.migrations.newId() + 1_000 * at, epoch: at + 2 });
      await parts.migrations.begin(running({ move }));
      await parts.migrations.end(move, ending);
    }
    return `${shown(await sleep(15 * minuteMs).then(returns.survey))}/${shown(await sleep(1).then(returns.survey))}`;
  };
  const failover = ['evacuation', 'completed'];
  return each(t, standings, [
    [{}, 'waiting/waiting'],
    [{ host: null }, '/'],
    [{ wanted: 'deleted' }, '/'],
    [{ host: 'a', vmState: 'error' }, '/'],
    [{ host: 'a', ...copying() }, 'moving/moving'],
    [{ mode: 'suspended' }, 'blocked: it is suspended/'],
    [{ epoch: 2, move: aMove('cold', 'verifying') }, '/'],
    [{ epoch: 3 }, failover, '/'],
    [{ epoch: 3 }, ['live', 'completed'], failover, '/'],
    [{ epoch: 4 }, ['live', 'error'], ['live', 'cancelled'], failover, 'waiting/waiting'],
  ]);
});

test('a host follows each server that it moves, and health names those that hold it up', (t) => {
  const report = async (goal, { power, ...before }, after = {}) => {
    const parts = { ...(await upkeepParts(before)), hypervisor: { power: async () => power } };
    if (goal === 'drain') parts.members.get('a').state = 'draining';
    if (goal === 'maintenance') parts.maintenance.record = { hostId: 'a' };
    await (goal === 'return' ? parts.displaced : parts.records.byHost).put('a', serverId, {
      projectId: 'p1',
      epoch: 1,
    });
    const drain = startDrain(parts);
    await sleep(1);
    await drain.stop();
    await parts.put(running({ ...before, ...after }));
    return [shown((await drain.report()).servers), ...textsOf(drain.findings())].join();
  };
  const [away, broken] = [{ host: 'b' }, { vmState: 'error', fault: { message: 'No' } }];
  return each(t, report, [
    ['drain', { mode: 'shelved' }, /^staying: .*SERVER_CANNOT_MOVE: .* away: it is shelved$/],
    ['maintenance', { mode: 'shelved' }, 'staying: it is shelved'],
    ['maintenance', { ...broken, wanted: 'stopped', power: 'stopped' }, 'staying: it is in error'],
    ['maintenance', { ...broken, wanted: 'stopped', power: 'running' }, /^blocked: it is in error/],
    ['drain', {}, away, ''],
    ['drain', { ...away, ...broken }, ''],
    ['drain', { ...away, move: aMove('cold', 'arriving') }, 'moving'],
    ['drain', { ...away, move: aMove('cold', 'verifying') }, ''],
    ['maintenance', {}, { ...away, ...broken }, /^blocked: it has moved, but is in error: No,SERVER_CANNOT/],
    ['return', away, /^moving,SERVERS_RETURNING: .* 1 of its servers/],
    ['return', away, { host: 'a', ...broken }, 'blocked: it is back, but in error: No'],
  ]);
});

test('another host reports the maintenance of one that is down', async (t) => {
  const parts = await upkeepParts();
  const servers = [running({ id: 'x', host: 'down' }), running({ wanted: 'stopped' })];
  await parts.put(servers[0]);
  for (const id of [serverId, 'x', 'deleted']) await parts.displaced.put('down', id, { projectId: 'p1' });
  const { movesOf } = openHostUpkeep({ ...parts, listHost: async () => servers });
  const report = () => movesOf('down').then(({ goal, servers }) => `${goal} ${shown(servers)}`);
  t.is(await report(), 'return blocked: the host is down. It comes back when the host is up');
  parts.maintenance.record = { hostId: 'down' };
  t.is(await report(), 'maintenance blocked: its host is down,staying: its host is down');
  servers[1] = beginShelve(running({ wanted: 'stopped', vmState: 'stopped' }), () => 'new');
  t.regex(await report(), /,staying/, 'a task does not make a stopped server run');
});
