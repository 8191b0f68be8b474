/**
 * The health of the cluster. Each host knows what it still has to copy or repair; the host that is asked adds up
 * the reports of all reachable hosts. A host that does not report is a finding. No quorum is needed.
 */

import { asShoalError, hasCode, isTransient, ShoalError } from '../../proto/error.ts';
import type { FindingCode } from '../../proto/finding/codes.ts';
import { endsByItself, waitsForHosts, waitsForQuorum } from '../../proto/finding/kind.ts';
import { type Finding, finding, hostSubject, isAdvice, type Subject } from '../../proto/finding.ts';
import type { HostId } from '../../proto/ids.ts';
import type { Health } from '../../proto/rest/cluster/upkeep.ts';
import { MiB } from '../../proto/units.ts';
import { formatFindings } from '../membership/format-findings.ts';
import type { Member, Members } from '../membership/port.ts';
import { refusingMajority } from '../peer/roster/refusals.ts';
import { growthFillMax } from '../ring/growth.ts';
import type { LayoutDescription } from '../ring/layout-report.ts';
import { capacityFindings } from './capacity-findings.ts';
import { clockFindings } from './clock-findings.ts';
import { heldZoneFindings } from './held-zone-findings.ts';
import { clusterWideFindings, hostFindings } from './host-findings.ts';
import {
  askStates,
  type HostStates,
  isUnwritable,
  known,
  movingOf,
  type StateOf,
  stateMethod,
} from './host-state.ts';
import { asHeard, isInTouch, type UpkeepFacts } from './host-view.ts';
import { healthAskMs, waitMsMin } from './limits.ts';
import { hasRooms, nextFailureFindings, type Outlook, zonesOf } from './loss/next-failure.ts';
import { presentFailureFindings, wayOut } from './loss/present-failure.ts';
import { unlockQuorum } from './loss/quorums.ts';
import type { AskRoom } from './loss/room-survey.ts';
import { awayIn, lossOf, ofKind, type Quorum, type Stranded } from './loss/without.ts';
import { removalCosts } from './removal-costs.ts';
import { slowDiskFindings } from './slow-disks.ts';
import { lateIn, waitingFindings } from './waiting-findings.ts';
import { nameList, plural, removedText, spanText, withHostNames } from './wording.ts';

/** What the host that is asked knows by itself. */
export interface Facts extends Partial<UpkeepFacts> {
  quorumsAmong(states: HostStates): readonly Quorum[];
  /** Time since the newest layout was agreed. */
  readonly settlesForMs: number;
  /** Hosts whose membership has expired, but which the live layouts still need. */
  readonly overstaying: readonly { readonly hostId: HostId; readonly why: string }[];
}

interface HealthParts extends StateOf {
  readonly askRoom: AskRoom;
}

interface View extends Facts, Outlook {
  readonly members: Members;
  readonly states: HostStates;
}

const theLayout: Subject = { type: 'layout' };

type Verdict = readonly [FindingCode, string];

/** Empty if it has none. A host that cannot write its metadata goes on counting those that have failed over. */
const serversLeftText = ({ states }: View, { hostId, name, vitals }: Member): string => {
  const servers = states.get(hostId)?.servers ?? vitals?.machines ?? 0;
  if (servers === 0) return '';
  return isUnwritable(states.get(hostId))
    ? `, and may still have servers: see "shoal host servers ${name}"`
    : `, and still has ${plural(servers, 'server')}`;
};

const drainVerdict = (view: View, member: Member): Verdict => {
  const { hostId, name } = member;
  const { layout, retained = [], codes = [] } = view;
  const left = serversLeftText(view, member);
  if (left) return ['HOST_DRAINING', `is draining${left}`];
  if (!layout.settled) return ['HOST_DRAINING', 'is draining'];
  const costs = removalCosts({ ...view, codes }, hostId);
  if (retained.includes(hostId))
    return [
      'HOST_KEEPS_REPLICA',
      ['is drained, but keeps its replica because no other host can take it', ...costs].join('. '),
    ];
  if (layout.members.some((owner) => owner.hostId === hostId)) return ['HOST_DRAINING', 'is draining'];
  const short =
    layout.replicas < layout.replicasWanted
      ? `, and data has only ${plural(layout.replicas, 'replica')} without it`
      : '';
  return ['HOST_DRAINED', `is drained${short}. Remove it, or take it back with "shoal host undrain ${name}"`];
};

const stateVerdict = (view: View, member: Member): Verdict | undefined => {
  const { hostId, state } = member;
  if (state === 'left') return ['HOST_STOPPED', 'is stopped'];
  if (state === 'dead') return ['HOST_DEAD', 'is dead'];
  if (state === 'suspect') return ['HOST_SUSPECT', 'is suspect'];
  if (!view.states.get(hostId)) return ['HOST_SILENT', 'did not answer the health check'];
  if (state === 'draining') return drainVerdict(view, member);
  const { members, progress } = view.layout;
  const hasJoined = [members, progress, view.overstaying].some((hosts) =>
    hosts.some((host) => host.hostId === hostId),
  );
  return hasJoined ? undefined : ['HOST_JOINING', 'is not in the layout yet and holds no data'];
};

const memberFindings = (view: View, member: Member): Finding[] => {
  const { hostId, name } = member;
  const found = ([code, text]: Verdict): Finding =>
    finding(code, `Host ${name} ${text}`, hostSubject(hostId, name));
  const verdict = stateVerdict(view, member);
  const findings = verdict ? [found(verdict)] : [];
  if (view.maintenance?.hostId !== hostId) return findings;
  if (!view.members.isReachable(hostId))
    return [
      found([
        'HOST_DOWN_IN_MAINTENANCE',
        'is in maintenance and down. Its data has one replica fewer until it is back',
      ]),
    ];
  return [...findings, found(['HOST_IN_MAINTENANCE', `is in maintenance${serversLeftText(view, member)}`])];
};

const replicaFindings = ({ members, layout }: View): Finding[] => {
  const storing = members
    .list()
    .filter(({ state, card }) => state !== 'draining' && card?.capacityBytes !== 0);
  const allowed = Math.min(layout.replicasWanted, storing.length);
  const low = (text: string): Finding[] => [
    finding('REPLICAS_LOW', `${text}. See "shoal layout plan"`, theLayout),
  ];
  if (layout.replicas < allowed)
    return low(`Data has ${plural(layout.replicas, 'replica')}, but the hosts allow ${allowed}`);
  return layout.members.some(({ hostId, partitions }) => partitions > 0 && !members.get(hostId))
    ? low('Some data lacks a replica, because the layout still has a removed host')
    : [];
};

const rebalancingFinding = ({ members, layout, states, settlesForMs, without, nameOf }: View): Finding => {
  const isDown = (host: HostId): boolean => !members.isReachable(host);
  const absentOwners = awayIn(ofKind(without(isDown).stopped, 'partition'), isDown);
  if (absentOwners.length > 0)
    return finding(
      'REBALANCING_STALLED',
      `Rebalancing to layout ${layout.newest} cannot finish without ${nameList(absentOwners.map(nameOf))}. ` +
        `Chunks are copied from the other hosts meanwhile: see "shoal repair status". ${wayOut}`,
      theLayout,
    );
  const moving = movingOf(states);
  const left = moving
    ? `: about ${plural(moving.rowsLeft, 'row')} and ${Math.ceil(moving.bytesLeft / MiB)} MiB left`
    : '';
  const late = settlesForMs > waitMsMin ? lateIn(layout, nameOf) : undefined;
  const stalled =
    late === undefined ? '' : `. After ${spanText(settlesForMs)} it still waits for ${late}. ${wayOut}`;
  return finding(
    stalled ? 'REBALANCING_STALLED' : 'REBALANCING',
    `Rebalancing to layout ${layout.newest}${left}${stalled}`,
    theLayout,
  );
};

const growthText = ({ partitionsWanted, partitionsPlaced, settled }: LayoutDescription): string =>
  `Growing to ${partitionsWanted} partitions: ${partitionsPlaced} are placed` +
  (settled ? `. The next step waits while a host is down, leaving or over ${100 * growthFillMax}% full` : '');

const layoutFindings = (view: View): Finding[] => {
  const { layout, states, overstaying, nameOf } = view;
  const findings: Finding[] = [];
  if (layout.paused)
    findings.push(
      finding(
        'LAYOUT_PAUSED',
        `The layout is paused by ${layout.paused.by}: no host joins or leaves it`,
        theLayout,
      ),
    );
  if (!layout.settled) findings.push(rebalancingFinding(view));
  if (layout.partitionsPlaced < layout.partitionsWanted)
    findings.push(finding('PARTITIONS_GROWING', growthText(layout), theLayout));
  for (const { hostId, why } of overstaying)
    findings.push(
      finding(
        'HOST_EXPIRED',
        `The membership of ${nameOf(hostId)} has expired, but the host is still needed: ${why}. ` +
          `To keep it, use "shoal host expire ${nameOf(hostId)} --never"`,
        hostSubject(hostId, nameOf(hostId)),
      ),
    );
  for (const code of new Set(known(states).flatMap(({ codesCrowded = [] }) => codesCrowded)))
    findings.push(
      finding(
        'ERASURE_CODE_CROWDED',
        `There are too few hosts for erasure code ${code}, so it tolerates fewer host failures than it should`,
      ),
    );
  return findings;
};

/** Only while all hosts answer: an outage is yellow anyway, and may leave the survey without a quorum. */
const roomOf = async (
  { askRoom }: HealthParts,
  zones: Outlook['zones'],
  states: HostStates,
): Promise<{ readonly stranded?: Stranded; readonly unknown?: Finding }> => {
  if (!hasRooms(zones) || [...zones.values()].flat().some((host) => !states.get(host))) return {};
  try {
    return { stranded: await askRoom(states) };
  } catch (error) {
    if (!isTransient(error)) throw error;
    const text = `The room for the servers of a failed zone is not known: ${asShoalError(error).message}`;
    return { unknown: finding('ZONE_ROOM_UNKNOWN', text) };
  }
};

const refuses = ({ rpc }: Pick<HealthParts, 'rpc'>, { hostId }: Member): Promise<boolean> =>
  rpc.request(hostId, stateMethod, {}, { timeoutMs: healthAskMs }).then(
    () => false,
    (error: unknown) => hasCode(error, 'NOT_ON_ROSTER'),
  );

/** To a host that was removed, all others seem dead, and the advice for that would split the cluster. */
const removedFinding = async (
  parts: Pick<HealthParts, 'rpc'>,
  members: Members,
): Promise<Finding[] | undefined> => {
  const refusing = await refusingMajority(
    members.list().filter(({ hostId }) => hostId !== members.self),
    (member) => refuses(parts, member),
  );
  return refusing.length > 0 ? [finding('HOST_REMOVED', removedText(refusing))] : undefined;
};

/** A dead host costs a time-out, so while most others seem well, one of those is asked first. */
export const ownRemoval = async (
  parts: Pick<HealthParts, 'rpc'>,
  members: Members,
): Promise<Finding | undefined> => {
  const others = members.list().filter(({ hostId }) => hostId !== members.self);
  const well = others.filter(isInTouch);
  if (well[0] && 2 * well.length >= others.length && !(await refuses(parts, well[0]))) return undefined;
  return (await removedFinding(parts, members))?.[0];
};

/** Throws CONFLICT on a host that was removed. */
export const refuseOnRemovedHost = async (
  parts: Pick<HealthParts, 'rpc'>,
  members: Members,
): Promise<void> => {
  const removed = await ownRemoval(parts, members);
  if (removed) throw new ShoalError('CONFLICT', `Cannot remove a host from here. ${removed.text}`);
};

export const healthOf = async (
  parts: HealthParts,
  members: Members,
  layout: LayoutDescription,
  facts: Facts,
): Promise<Health> => {
  const states = await askStates(parts, members);
  const nameOf = (hostId: string): string => members.get(hostId as HostId)?.name ?? hostId;
  const zones = zonesOf(members.list(), layout);
  const { stranded, unknown = [] } = await roomOf(parts, zones, states);
  const unlocks = [...states].flatMap(([host, state]) =>
    state?.unlockPeers ? unlockQuorum(host, state.unlockPeers) : [],
  );
  const quorums = [...facts.quorumsAmong(states), ...unlocks];
  const without = lossOf(quorums, stranded);
  const view: View = { ...facts, members, layout, states, zones, quorums, without, nameOf };
  const heard = known(states).flatMap((state) => state.heard ?? []);
  const all = members.list().map((member) => asHeard(member, heard));
  const clusterWide = [
    ...nextFailureFindings(view),
    unknown,
    ...capacityFindings(all, layout),
    ...clusterWideFindings(states),
  ].flat();
  // The worst come first.
  const listed = [
    ...presentFailureFindings(view),
    ...all.flatMap((member) => memberFindings(view, member)),
    ...replicaFindings(view),
    ...layoutFindings(view),
    ...heldZoneFindings(layout, nameOf),
    ...formatFindings(all),
    ...clockFindings(states, nameOf),
    ...slowDiskFindings(states, nameOf),
    ...waitingFindings(states, nameOf),
    ...clusterWide.filter((found) => !isAdvice(found)),
    ...[...states].flatMap(([hostId, state]) =>
      state ? hostFindings(hostSubject(hostId, nameOf(hostId)), state, layout.newest) : [],
    ),
  ];
  const lacksQuorum = listed.some(({ code }) => code === 'QUORUM_LOST');
  const isUnanswered = known(states).length < 2;
  const removed = lacksQuorum || isUnanswered ? await removedFinding(parts, members) : undefined;
  const isHostDown = all.some(({ state }) => state === 'dead' || state === 'left');
  const whileAllRun = listed.some(({ reason }) => reason === 'METADATA_LOST') ? waitsForQuorum : endsByItself;
  const whileWaiting = isHostDown ? waitsForHosts : whileAllRun;
  const findings = (removed ?? listed).map((one) => ({
    ...one,
    text: withHostNames(one.text, nameOf),
    nextStep: one.nextStep === endsByItself ? whileWaiting : one.nextStep,
  }));
  const count = (state: string): number => all.filter((member) => member.state === state).length;
  return {
    status: findings.some(({ severity }) => severity === 'critical')
      ? 'red'
      : findings.length > 0
        ? 'yellow'
        : 'green',
    findings: findings.map(({ text }) => text),
    details: findings,
    advice: removed ? [] : clusterWide.filter(isAdvice),
    hosts: {
      alive: count('alive') + count('draining'),
      suspect: removed ? 0 : count('suspect'),
      dead: removed ? 0 : count('dead'),
      total: all.length,
    },
    layout: { newest: layout.newest, settled: layout.settled, paused: layout.paused !== null },
    repair: {
      queued: known(states).reduce((sum, state) => sum + state.chunksQueued + state.rowsToHeal, 0),
      damaged: known(states).reduce((sum, state) => sum + state.chunksDamaged, 0),
    },
    metadataBytes: known(states).reduce((sum, { metadata }) => sum + (metadata?.usedBytes ?? 0), 0),
    bytesToFree: known(states).reduce((sum, { bytesToFree = 0 }) => sum + bytesToFree, 0),
  };
};
