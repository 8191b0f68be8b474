import test from 'ava';
import { type Facts, healthOf } from '../../agent/cluster/health.ts';
import type { HostState, Waits } from '../../agent/cluster/host-state.ts';
import { nativeAdvice } from '../../agent/compose/native-advice.ts';
import { fixedFormats } from '../../agent/membership/formats.ts';
import type { Member, Members } from '../../agent/membership/port.ts';
import type { LayoutDescription } from '../../agent/ring/layout-report.ts';
import { ShoalError } from '../../proto/error.ts';
import { clusterFinding, findingsIn, hostFinding } from '../../proto/finding.ts';
import type { HostId } from '../../proto/ids.ts';
import { hourMs, minuteMs } from '../../proto/units.ts';
import { hostId } from '../membership/fake-network.ts';
import { clusterOf } from './loss/rig.ts';

const [a, b, c] = [hostId(1), hostId(2), hostId(3)] as [HostId, HostId, HostId];
const well: HostState = {
  ...{ rowsToHeal: 0, hostsToCompare: 0, isWhole: true, isVoter: true, chunksQueued: 0, chunksDamaged: 0 },
  ...{
    layoutNewest: 4,
    moving: null,
    held: { rows: 0, bytes: 0 },
    stampsRefused: 0,
    wallMs: 1_795_000_000_000,
  },
  directoriesRetired: [],
};
const calm: LayoutDescription = {
  ...{ newest: 4, oldest: 4, partitionBits: 8, replicas: 3, replicasWanted: 3, settled: true },
  ...{ paused: null, moving: null, progress: [] },
  members: [a, b, c].map((id) => ({ hostId: id, zone: 'z', capacityBytes: 1e12, partitions: 256 })),
};

const { quorums } = clusterOf([...'zzz'], { ids: [a, b, c] });

const health = (
  states: Readonly<Record<string, HostState | ShoalError | undefined>>,
  layout: Partial<LayoutDescription> = {},
  memberStates: Readonly<Record<string, Member['state']>> = {},
  facts?: Partial<Facts>,
) => {
  const list = [a, b, c].map((id, index) => ({
    hostId: id,
    state: memberStates[id] ?? 'alive',
    incarnation: 1,
    name: `shoal-${index + 1}`,
  })) satisfies Member[];
  const get = (id: HostId) => list.find((member) => member.hostId === id);
  const members = {
    ...{ self: a, list: () => list, get, onChange: () => () => {} },
    isReachable: (id: HostId) => !['dead', 'left'].includes(get(id)?.state ?? 'dead'),
  } as Members;
  const rpc = {
    async request(to: HostId) {
      const state = states[to];
      if (!state) throw new ShoalError('TIMEOUT', 'silence');
      if (state instanceof ShoalError) throw state;
      return state;
    },
  };
  return healthOf(
    { rpc, state: () => well } as never,
    members,
    { ...calm, ...layout },
    { quorumsAmong: () => quorums, settlesForMs: 0, overstaying: [], ...facts },
  );
};
const all = (change: Partial<HostState> = {}) => ({ [a]: { ...well, ...change }, [b]: well, [c]: well });

test('health: green when all is well, with nothing to say', async (t) => {
  const { status, findings, layout } = await health(all());
  t.is(status, 'green');
  t.deepEqual(findings, []);
  t.deepEqual(layout, { newest: 4, settled: true, paused: false });
});

test('health: an error names other hosts by name, and by id only if they are unknown', async (t) => {
  const checks = [hostFinding('HOST_ADDRESS_PENDING', `Cannot reach host ${b}, or ${hostId(9)}`)];
  t.deepEqual((await health(all({ checks }))).findings, [
    `Host shoal-1: Cannot reach host shoal-2, or ${hostId(9)}`,
  ]);
});

test('health: a disk is slow only beside much faster ones', async (t) => {
  const slowAmong = async (...times) => {
    const states = Object.fromEntries([a, b, c].map((id, at) => [id, { ...well, writeMs: times[at] }]));
    return (await health(states)).findings;
  };
  t.deepEqual(await slowAmong(1, 400, 2), [
    'The data directory of shoal-2 takes 400 ms or more for a write, and others take 2 ms',
  ]);
  t.deepEqual(await slowAmong(1, 30, 1), []);
  t.deepEqual(await slowAmong(300, 900, 400), []);
  t.deepEqual(await slowAmong(null, 400, undefined), []);
});

test('health: a chunk disk is slow beside much faster ones of its class', async (t) => {
  const slowAmong = async (...disks) => {
    const chunkWrites = disks.map(([isHdd, writeMs], at) => ({ directory: `/d${at}`, isHdd, writeMs }));
    return (await health(all({ writeMs: 1, chunkWrites }))).details;
  };
  t.like(await slowAmong([false, 300], [true, 20], [true, 1_500], [true, 30]), [
    { code: 'DISK_SLOW', subject: { directory: '/d0' } },
    { text: 'The chunk directory /d2 of shoal-1 takes 1500 ms or more for a write, and others take 30 ms' },
  ]);
  t.deepEqual(await slowAmong([false, 1], [false, 1], [true, 1_500], [true, 900]), []);
  t.deepEqual(await slowAmong([true, 10], [true, 600], [true, 10]), []);
});

test('health: a full disk is named', async (t) => {
  const { status, findings } = await health(all({ disksFull: ['/srv, 3 MiB left'] }));
  t.is(status, 'yellow');
  t.deepEqual(findings, ['A disk of shoal-1 is full: /srv, 3 MiB left']);
});

test('health: metadata is counted, and named once it has 80% of its room', async (t) => {
  const using = (usedBytes) => health(all({ metadata: { usedBytes, freeBytes: 200 } }));
  t.like(await using(800), { status: 'green', metadataBytes: 800 });
  t.deepEqual((await using(801)).findings, [
    'Metadata and small objects take 801 B on shoal-1, and their disk has 200 B free',
  ]);
});

test('health: a paused layout says who paused it', async (t) => {
  const { status, findings, layout } = await health(all(), { paused: { by: 'ada', atMs: 1 } });
  t.is(status, 'yellow');
  t.deepEqual(findings, ['The layout is paused by ada: no host joins or leaves it']);
  t.true(layout.paused);
});

test('health: it is not green between two steps of partition growth', async (t) => {
  const { findings } = await health(all(), { partitionsPlaced: 320, partitionsWanted: 512 });
  t.deepEqual(findings, [
    'Growing to 512 partitions: 320 are placed. The next step waits while a host is down, leaving or over 85% full',
  ]);
});

test('health: what still moves is told over all hosts', async (t) => {
  const moving = (rowsLeft: number, bytesLeft: number) => ({ rowsLeft, bytesLeft, secondsLeft: null });
  const states = {
    [a]: { ...well, moving: moving(10, 3 * 1024 * 1024) },
    [b]: { ...well, moving: moving(5, 1) },
    [c]: well,
  };
  const { findings } = await health(states, { settled: false, oldest: 3 });
  t.deepEqual(findings, ['Rebalancing to layout 4: about 15 rows and 4 MiB left']);
});

test('health: a host whose clock others do not believe is reported', async (t) => {
  const { status, findings } = await health(all({ stampsRefused: 2 }));
  t.is(status, 'yellow');
  t.deepEqual(findings, ['shoal-1 refused 2 writes with a timestamp in the future. Check NTP on all hosts']);
});

const at = (aheadMs: number): HostState => ({ ...well, wallMs: well.wallMs + aheadMs });

test('health: a clock that is far from most others is a finding, a second is none', async (t) => {
  t.deepEqual((await health(all({ wallMs: at(-1_000).wallMs }))).findings, []);
  t.deepEqual((await health({ [a]: at(7_200_000), [b]: well, [c]: at(900) })).findings, [
    'The clock of shoal-1 is 7199 s ahead of most others. Check NTP',
  ]);
  t.deepEqual((await health({ [a]: well, [b]: at(-60_000), [c]: well })).findings, [
    'The clock of shoal-2 is 60 s behind most others. Check NTP',
  ]);
});

test('health: of two clocks that differ nobody knows which is right', async (t) => {
  t.true(
    (await health({ [a]: well, [b]: at(60_000), [c]: undefined })).findings.includes(
      'The clocks of shoal-1 and shoal-2 are 60 s apart. Check NTP',
    ),
  );
});

test('health: hosts that drain, left or say nothing are findings; two gone of three is red', async (t) => {
  const states = { ...all(), [c]: undefined };
  t.deepEqual((await health(states, {}, { [b]: 'draining' })).findings, [
    'Host shoal-2 is draining',
    'Host shoal-3 did not answer the health check',
  ]);
  const { status, hosts } = await health(all(), {}, { [b]: 'left', [c]: 'dead' });
  t.is(status, 'red');
  t.like(hosts, { alive: 1, dead: 1, total: 3 });
});

test('health: a host that drains is alive', async (t) => {
  t.like((await health(all(), {}, { [b]: 'draining' })).hosts, { alive: 3, total: 3 });
});

test('health: a host that was removed says so, and does not advise to remove the others', async (t) => {
  const dead = { [b]: 'dead', [c]: 'dead' } as const;
  const refusal = new ShoalError('NOT_ON_ROSTER', 'no');
  const removed = await health({ [a]: well, [b]: refusal, [c]: refusal }, {}, dead);
  t.like(removed, { status: 'red', details: [{ code: 'QUORUM_LOST', reason: 'HOST_REMOVED' }] });
  t.regex(removed.findings.join('\n'), /^This host is no longer on the roster of shoal-2[^\n]*$/);
  t.notRegex(JSON.stringify(removed), /force|is dead/);
  // One host alone may only have missed this one's join.
  for (const states of [{ [a]: well }, { [a]: well, [b]: refusal }])
    t.regex((await health(states, {}, dead)).findings[0] ?? '', /no quorum without shoal-2, shoal-3/);
});

test('health: a host that lost its disk is yellow; two of three are red, with the way out', async (t) => {
  const reborn = { ...well, isWhole: false, isVoter: false };
  const one = await health({ [a]: reborn, [b]: well, [c]: well });
  t.is(one.status, 'yellow');
  t.deepEqual(one.findings, [
    'shoal-1 lost its metadata and is copying it from the other hosts',
    'shoal-1 lost its layout votes and is recovering them from the other hosts',
  ]);
  const two = await health({ [a]: reborn, [b]: reborn, [c]: well });
  t.is(two.status, 'red');
  t.regex(two.findings[0] ?? '', /2 with a lost disk, 0 down.* "shoal host remove --force NAME"/);
  t.notRegex(JSON.stringify(two), /Start the hosts/);
  const gone = await health({ [a]: reborn, [b]: well }, {}, { [c]: 'dead' });
  t.regex(gone.findings[0] ?? '', /1 with a lost disk, 1 down/);
});

test('health: hosts that wait for each other to recover are not called down, and promise no end', async (t) => {
  const recovering = { ...well, isWhole: false };
  const { status, details } = await health({ [a]: recovering, [b]: recovering, [c]: well });
  t.like({ status, ...details[0] }, { status: 'red', code: 'QUORUM_LOST', reason: 'METADATA_LOST' });
  t.regex(details[0].text, /metadata of shoal-1, shoal-2 is gone.* "shoal host remove --force NAME"/);
  t.notRegex(JSON.stringify(details), /are down|ends by itself/);
  const oneDown = await health({ [a]: recovering, [b]: well }, {}, { [c]: 'dead' });
  t.regex(oneDown.findings[0], /without shoal-1, shoal-3\. Start the hosts that are down/);
});

test('health: an erasure code that wants more hosts than there are is a finding, once', async (t) => {
  const crowded = { ...well, codesCrowded: ['ec-4-2'] };
  const { status, findings } = await health({ [a]: crowded, [b]: crowded, [c]: well });
  t.is(status, 'yellow');
  t.deepEqual(findings, [
    'There are too few hosts for erasure code ec-4-2, so it tolerates fewer host failures than it should',
  ]);
});

const waits: Waits = {
  ...{ overdue: null, owed: { users: 0, forMs: 0 }, repair: { stuckMs: 0, alone: 0 } },
};
const waiting = (change: Partial<Waits>): HostState => ({ ...well, waits: { ...waits, ...change } });

test('health: deleted rows that wait for an absent owner are told once, with for how long and for whom', async (t) => {
  const overdue = (forMs: number) => waiting({ overdue: { forMs, absent: [c], isUnsettled: false } });
  const { status, findings } = await health(
    { [a]: overdue(3 * hourMs), [b]: overdue(5.5 * hourMs) },
    {},
    { [c]: 'dead' },
  );
  t.is(status, 'yellow');
  t.deepEqual(findings, [
    'Host shoal-3 is dead',
    'Cleanup of deleted rows is 5 hours overdue: it waits for shoal-3. Start it, or remove it if it is gone for good',
  ]);
  const of = async (isUnsettled: boolean) =>
    (await health(all({ ...waiting({ overdue: { forMs: hourMs, absent: [], isUnsettled } }) }))).findings[0];
  t.regex((await of(true)) ?? '', /60 minutes .* until rebalancing is done/);
  t.regex((await of(false)) ?? '', /a clock that is behind/);
});

test('health: repairs and chunks of dead uploads that stand still are told when it is long', async (t) => {
  const stuck = (minutes: number) =>
    waiting({
      owed: { users: 2, forMs: minutes * minuteMs },
      repair: { stuckMs: minutes * minuteMs, alone: 3 },
    });
  t.deepEqual((await health({ ...all(), [b]: stuck(10) })).findings, []);
  t.deepEqual((await health({ ...all(), [b]: stuck(40) })).findings, [
    'shoal-2 has been unable to free the space of 2 uploads for 40 minutes: their metadata has no quorum, or a multipart ' +
      'upload is neither completed nor aborted',
    'Chunk repair on shoal-2 has made no progress for 40 minutes: no reachable host has a good copy of 3 chunks. Start the hosts that are down',
  ]);
});

test('health: a layout that settles for long says for whom it waits', async (t) => {
  const at = (hostId: HostId, sync: number) => ({ hostId, ack: 4, sync, syncAck: 3 });
  const layout = { settled: false, oldest: 3, progress: [at(a, 4), at(b, 4), at(c, 3)] };
  const settling = (settlesForMs: number) => health(all(), layout, {}, { settlesForMs, overstaying: [] });
  t.deepEqual((await settling(minuteMs)).findings, ['Rebalancing to layout 4']);
  t.deepEqual((await settling(3 * hourMs)).findings, [
    'Rebalancing to layout 4. After 3 hours it still waits for shoal-3. Start the hosts that are down, or remove lost hosts with "shoal host remove --force NAME"',
  ]);
});

test('health: a host that stays though its time on the roster is over is told, with what needs it', async (t) => {
  const overstaying = [{ hostId: b, why: 'layout 4 has 2 voters' }];
  t.deepEqual((await health(all(), {}, {}, { settlesForMs: 0, overstaying })).findings, [
    'The membership of shoal-2 has expired, but the host is still needed: layout 4 has 2 voters. To keep it, use ' +
      '"shoal host expire shoal-2 --never"',
  ]);
});

test('health: it is not green while there are fewer replicas than the hosts allow', async (t) => {
  const { status, findings } = await health(all(), { replicas: 2, members: calm.members.slice(0, 2) });
  t.is(status, 'yellow');
  t.deepEqual(findings, [
    'Host shoal-3 is not in the layout yet and holds no data',
    'Data has 2 replicas, but the hosts allow 3. See "shoal layout plan"',
  ]);
  t.is((await health(all(), { replicas: 2 })).status, 'yellow');
  t.is((await health(all(), { replicasWanted: 5 })).status, 'green', 'three hosts allow only three');
  t.is((await health(all(), { replicas: 2, replicasWanted: 2 })).status, 'green', 'the operator chose two');
});

test('health: it is not green between the removal of a host and the next layout', async (t) => {
  const members = [...calm.members, { ...calm.members[0], hostId: hostId(4) }];
  t.like(await health(all(), { members }), {
    status: 'yellow',
    findings: [
      'Some data lacks a replica, because the layout still has a removed host. See "shoal layout plan"',
    ],
  });
});

test("health: what another host's own checks find is shown with its name", async (t) => {
  t.like(await health({ ...all(), [c]: { ...well, findings: ['dnsmasq is missing'] } }), {
    status: 'yellow',
    findings: ['Host shoal-3: dnsmasq is missing'],
  });
});

test('health: two suspect hosts of three are red only if they do not answer', async (t) => {
  const suspects = { [b]: 'suspect', [c]: 'suspect' } as const;
  t.is((await health({ [a]: well }, {}, suspects)).status, 'red');
  t.is((await health(all(), {}, suspects)).status, 'yellow');
});

test('health: each sentence has a record with its code, severity and subject', async (t) => {
  const checks = [hostFinding('NETWORK_PROBLEM', 'no dnsmasq')];
  const { findings, details } = await health(
    { [a]: { ...well, checks, findings: ['no dnsmasq'] }, [b]: { ...well, findings: ['old'] } },
    {},
    { [c]: 'dead' },
  );
  t.deepEqual(
    details.map(({ text }) => text),
    findings,
  );
  t.deepEqual(
    details.map(({ code, severity, subject }) => [code, severity, subject.id]),
    [
      ['HOST_DEAD', 'warning', c],
      ['NETWORK_PROBLEM', 'warning', a],
      ['HOST_PROBLEM', 'warning', b],
    ],
  );
});

test('health: a reason keeps the code that programs match, beside the findings of an older agent', async (t) => {
  const { details } = await health({
    [a]: { ...well, checks: [hostFinding('PROVIDER_MISSING', 'new')] },
    [b]: { ...well, checks: [hostFinding('NETWORK_PROBLEM', 'old')] },
    [c]: { ...well, checks: [{ ...hostFinding('NETWORK_PROBLEM', 'newer'), reason: 'OF_A_LATER_RELEASE' }] },
  });
  t.deepEqual(
    details.map(({ code, reason, severity }) => [code, reason, severity]),
    [
      ['NETWORK_PROBLEM', 'PROVIDER_MISSING', 'warning'],
      ['NETWORK_PROBLEM', undefined, 'warning'],
      ['NETWORK_PROBLEM', 'OF_A_LATER_RELEASE', 'warning'],
    ],
  );
  t.regex(details[0].nextStep, /config\.json/);
});

test('health: a cluster-wide finding is shown once for each subject, without a host', async (t) => {
  const about = (id) => clusterFinding('DISK_FULL', `project ${id}`, { type: 'project', id });
  const state = (...ids) => ({ ...well, checks: ids.map(about) });
  const { findings } = await health({ [a]: state('p'), [b]: state('p', 'q'), [c]: state('p') });
  t.deepEqual(findings, ['project p', 'project q']);
});

test('health: the sentences of an older agent still tell an upgrade from a problem', (t) => {
  const findings = ['Host b is not upgraded yet: features of format 5 stay off', 'Host c is dead'];
  t.deepEqual(
    findingsIn({ findings }).map(({ code }) => code),
    ['HOST_NOT_UPGRADED', 'HOST_PROBLEM'],
  );
});

test('health: a host is not drained while it has a server, and one that keeps its replica says what removal costs', async (t) => {
  const drained = async (servers, layout, retained = []) =>
    (
      await health(
        { ...all(), [c]: { ...well, servers } },
        layout,
        { [c]: 'draining' },
        { settlesForMs: 0, overstaying: [], retained },
      )
    ).details[0];
  const without = { members: calm.members.slice(0, 2), replicas: 2 };
  t.like(await drained(1, without), {
    code: 'HOST_DRAINING',
    text: 'Host shoal-3 is draining, and still has 1 server',
  });
  t.regex((await drained(0, without)).text, /is drained, and data has only 2 replicas without it/);
  t.regex(
    (await drained(0, {}, [c])).text,
    /keeps its replica.*Removing shoal-3 leaves 2 replicas instead of 3/,
  );
});

test('health: hosts that the newest layout has dropped still count while an older one needs them', async (t) => {
  const facts = { settlesForMs: 0, overstaying: [] };
  const layout = { settled: false, oldest: 3, members: calm.members.slice(0, 1) };
  const { status, findings } = await health(all(), layout, { [b]: 'dead', [c]: 'dead' }, facts);
  t.is(status, 'red');
  t.regex(findings[0], /no quorum without shoal-2.* shoal-3/);
  t.regex(findings.join('\n'), /layout 4 cannot finish without shoal-2.* shoal-3/);
});

test('health: a cloud without a backup target is green, with advice', async (t) => {
  t.like(await health(all({ checks: [clusterFinding('BACKUP_NO_TARGET', 'No target')] })), {
    status: 'green',
    findings: [],
    advice: [{ text: 'No target' }],
  });
});

test('health: a host without the native module is green, with advice that older hosts are spared', async (t) => {
  const checksAt = (level) =>
    nativeAdvice({ members: { self: a, get: () => ({ name: 'one' }) }, formats: fixedFormats(level) }, 'so');
  t.like(await health(all({ checks: checksAt(10) })), {
    status: 'green',
    advice: [{ code: 'HOST_NOT_NATIVE', text: 'Host one needs more CPU for its disks, because so' }],
  });
  t.deepEqual(checksAt(9), []);
});

test('health: a host that cannot write its metadata does not count for a quorum', async (t) => {
  const withOneDead = (kind) =>
    health(all({ checks: [hostFinding(kind, 'It cannot')] }), {}, { [c]: 'dead' });
  t.is((await withOneDead('METADATA_UNWRITABLE')).status, 'red');
  t.is((await withOneDead('HOST_SICK')).status, 'yellow');
});

/** With the owners that a real layout gives hosts of these zones and capacities. */
const withLayout = (zones, capacities, replicasWanted = 3) => {
  const ids = zones.map((_, at) => hostId(at + 1));
  const { layout, quorums } = clusterOf(zones, { ids, capacities, replicas: replicasWanted });
  return health(all(), layout, {}, { quorumsAmong: () => quorums });
};
const needed = ({ details }) => details.find(({ code }) => code === 'SINGLE_POINT_OF_FAILURE')?.text;

test('health: of three hosts, none may be needed for a quorum', async (t) => {
  t.is(
    needed(await withLayout(['a', 'b', 'c'], [1, 1, 0])),
    'Requests would fail without any one of shoal-1, shoal-2: data has 2 replicas, because there is no storage on shoal-3',
  );
  t.regex(
    needed(await withLayout(['a', 'b', 'c'], [1, 1, 1], 2)),
    /shoal-3: data has 2 replicas, as set with/,
  );
  t.like(await withLayout(['a', 'b', 'c'], [1, 1, 1]), { status: 'green', advice: [] });
  t.is(needed(await withLayout(['a', 'b'], [1, 1])), undefined, 'nobody expects it of two');
});

test('health: it advises on a zone that is needed for a quorum, and stays green', async (t) => {
  const { status, advice } = await withLayout(['x/1', 'x/2', 'y/1'], [1, 1, 1]);
  t.is(status, 'green');
  t.like(advice, [{ text: 'The loss of zone x would stop 100% of the partitions' }]);
  t.deepEqual((await withLayout(['x/1', 'x/2', 'x/3'], [1, 1, 1])).advice, [], 'one zone promises nothing');
});

test('health: a repair that cannot end by itself does not say that it will', async (t) => {
  const reasonsOf = async (change: Partial<HostState>) =>
    (await health(all({ chunksQueued: 5, chunksDamaged: 1, ...change }))).details?.map(
      ({ reason }) => reason,
    );
  const waits = { overdue: null, owed: { users: 0, forMs: 0 }, repair: { stuckMs: 0, alone: 2 } };
  t.deepEqual(await reasonsOf({}), [undefined, undefined]);
  t.deepEqual(await reasonsOf({ hasChunkDisk: false }), [undefined, 'NO_CHUNK_DISK']);
  t.deepEqual(await reasonsOf({ waits }), [undefined, 'CHUNKS_NOT_FOUND']);
});

test('health: chunks that other hosts have missed are not said to be lacking on the host that has them', async (t) => {
  const textOf = async (chunksToTell?: number) =>
    (
      await health(all({ chunksQueued: 5, ...(chunksToTell && { chunksToTell }) }))
    ).details?.[0]?.text.replace(/ (on|from) (?!it)[\w-]+/, ' $1 A');
  t.deepEqual(await Promise.all([undefined, 2, 5].map(textOf)), [
    '5 chunks to copy on A',
    '3 chunks to copy on A, and 2 from it to hosts that missed them',
    '5 chunks to copy from A to hosts that missed them',
  ]);
});

test('health: while a host is down, no finding tells the operator to wait and change nothing', async (t) => {
  const busy = all({ chunksQueued: 5, rowsToHeal: 1, hostsToCompare: 1 });
  const stepsWith = async (state: Member['state'], facts?: Partial<Facts>) =>
    (await health(busy, {}, { [c]: state }, facts)).details
      ?.filter(({ subject }) => subject.id === a)
      .map(
        ({ nextStep }) => /^This (ends by itself|may wait for the hosts that are down)/.exec(nextStep)?.[1],
      );
  const waiting = Array(3).fill('may wait for the hosts that are down');
  t.deepEqual(await stepsWith('alive'), Array(3).fill('ends by itself'));
  t.deepEqual(await stepsWith('dead'), waiting);
  t.deepEqual(await stepsWith('left'), waiting);
  t.deepEqual(await stepsWith('dead', { maintenance: { hostId: c } as Facts['maintenance'] & {} }), waiting);
});

test('health: a host that cannot write its metadata cannot count the servers that have left it', async (t) => {
  const checks = [hostFinding('METADATA_UNWRITABLE', 'It cannot write')];
  const maintenance = { hostId: a } as Facts['maintenance'] & {};
  const { findings } = await health(all({ servers: 3, checks }), {}, {}, { maintenance });
  t.is(
    findings[0],
    'Host shoal-1 is in maintenance, and may still have servers: see "shoal host servers shoal-1"',
  );
});
