/** Health's findings on each host and each zone that may go next. Pure. */
import { type Finding, finding, type Subject } from '../../../proto/finding.ts';
import type { HostId } from '../../../proto/ids.ts';
import type { Member } from '../../membership/port.ts';
import type { LayoutDescription } from '../../ring/layout-report.ts';
import { parsePlace } from '../../ring/zone.ts';
import { nameList, plural, shortList } from '../wording.ts';
import { quorumsText } from './loss-text.ts';
import { type Loss, ofKind, type Quorum, unreadableIn, type Without } from './without.ts';

/** Nobody expects fewer hosts to survive the failure of one, and the same goes for zones. */
const survivorsMin = 3;

/** The hosts of each zone, as they state it now. The layout follows a little later. */
export const zonesOf = (members: readonly Member[], layout: LayoutDescription): Map<string, HostId[]> => {
  const placed = new Map(layout.members.map(({ hostId, zone }) => [hostId, zone]));
  const zones = new Map<string, HostId[]>();
  for (const { hostId, card } of members) {
    const { zone } = parsePlace(card?.zone ?? placed.get(hostId) ?? hostId);
    zones.set(zone, [...(zones.get(zone) ?? []), hostId]);
  }
  return zones;
};

/** Whether the cluster is meant to survive the loss of several hosts together. */
export const hasRooms = (zones: Outlook['zones']): boolean =>
  zones.size >= survivorsMin && [...zones.values()].some((hosts) => hosts.length > 1);

export interface Outlook {
  readonly layout: LayoutDescription;
  readonly quorums: readonly Quorum[];
  readonly without: Without;
  readonly zones: ReadonlyMap<string, readonly HostId[]>;
  nameOf(hostId: string): string;
}

/** A host or a zone, and what would stop with it. */
interface Failure {
  readonly name: string;
  readonly hosts: readonly HostId[];
  readonly loss: Loss;
}

const theLayout: Subject = { type: 'layout' };
const votesIn = ({ stopped }: Loss): Quorum[] => ofKind(stopped, 'layout', 'roster');

/** One finding for all failures in which `pick` finds something. */
const stopFinding = (
  { quorums, nameOf }: Outlook,
  code: Parameters<typeof finding>[0],
  failures: readonly Failure[],
  pick: (failure: Failure) => readonly Quorum[],
): Finding[] => {
  const texts = failures.flatMap((failure) => {
    const hit = pick(failure);
    return hit.length > 0 ? `${failure.name} would stop ${quorumsText(hit, quorums, nameOf)}` : [];
  });
  return texts.length > 0
    ? [finding(code, `The loss of ${shortList(texts.sort(), ', and that of ')}`, theLayout)]
    : [];
};

const neededHostsFinding = ({ layout, nameOf }: Outlook, needed: readonly Failure[]): Finding => {
  const { replicas, replicasWanted, members } = layout;
  const empty = members
    .filter(({ capacityBytes }) => capacityBytes === 0)
    .map(({ hostId }) => nameOf(hostId));
  const why =
    replicas < replicasWanted && empty.length > 0
      ? `, because there is no storage on ${nameList(empty)}`
      : ', as set with "shoal layout replicas"';
  return finding(
    'SINGLE_POINT_OF_FAILURE',
    `Requests would fail without any one of ${shortList(needed.map(({ name }) => name).sort())}: data has ${plural(replicas, 'replica')}${why}`,
    theLayout,
  );
};

const roomFinding = ({ name, loss: { stranded } }: Failure): Finding[] => {
  const names = shortList(stranded.map((server) => JSON.stringify(server)).sort());
  const text = `If ${name} fails, the other zones have no room for ${stranded.length} of its servers: ${names}`;
  return stranded.length > 0 ? [finding('ZONE_NO_ROOM', text, { type: 'cluster', name })] : [];
};

/** A zone of one host has no findings of its own: those on the host say the same. */
export const nextFailureFindings = (outlook: Outlook): Finding[] => {
  const { layout, without, zones, nameOf } = outlook;
  // While data moves, health says so instead.
  if (!layout.settled || layout.members.length < survivorsMin) return [];
  const failureOf = (name: string, hosts: readonly HostId[]): Failure => ({
    name,
    hosts,
    loss: without((host) => hosts.includes(host)),
  });
  const ofHosts = layout.members.map(({ hostId }) => failureOf(nameOf(hostId), [hostId]));
  const needed = ofHosts.filter(({ loss }) => ofKind(loss.stopped, 'partition').length > 0);
  if (needed.length > 0) return [neededHostsFinding(outlook, needed)];

  const ofZones = [...zones].flatMap(([zone, hosts]) =>
    zones.size > 1 && hosts.length > 1 ? failureOf(`zone ${zone}`, hosts) : [],
  );
  const votes = (failures: readonly Failure[]): Finding[] =>
    stopFinding(outlook, 'VOTERS_NOT_SPREAD', failures, ({ loss }) => votesIn(loss));
  if (zones.size < survivorsMin)
    return [
      ...votes(ofHosts),
      ...stopFinding(outlook, 'ZONE_NEEDED_FOR_QUORUM', ofZones, ({ loss }) => unreadableIn(loss)),
    ];
  return [
    ...stopFinding(outlook, 'ZONE_AT_RISK', ofZones, ({ loss }) => unreadableIn(loss)),
    ...votes([...ofHosts, ...ofZones]),
    ...ofZones.flatMap(roomFinding),
    ...stopFinding(outlook, 'ZONE_NEEDED_TO_UNLOCK', ofZones, ({ hosts, loss }) =>
      ofKind(loss.stopped, 'unlock').filter(({ of }) => !hosts.includes(of as HostId)),
    ),
  ];
};
