/** What the removal of a host would give up at this moment, with the volumes and servers by name. */
import { asShoalError, isTransient } from '../../proto/error.ts';
import type { HostId } from '../../proto/ids.ts';
import type { WaitingLogs } from '../disk/log/waiting-logs.ts';
import type { Members } from '../membership/port.ts';
import type { Timers } from '../runtime/ports.ts';
import type { ReadOptions } from '../table/port.ts';
import { askStates, type HostStates, type StateOf } from './host-state.ts';
import { type FindUsers, orAnyCopy } from './loss/disk-users.ts';
import { quorumsText } from './loss/loss-text.ts';
import { lacksData } from './loss/present-failure.ts';
import { logQuorum } from './loss/quorums.ts';
import type { AskRoom } from './loss/room-survey.ts';
import { chunksBeside, lastCopiesOn } from './loss/spare.ts';
import { awayIn, type IsAway, lossOf, ofKind, type Quorum } from './loss/without.ts';
import { nameList, plural, shortList } from './wording.ts';

export interface HazardParts {
  readonly members: Members;
  readonly timers: Timers;
  readonly health: StateOf & { readonly askRoom: AskRoom };
  readonly disks: Pick<WaitingLogs, 'openLogs'>;
  readonly findUsers: FindUsers;
  quorums(states?: HostStates): readonly Quorum[];
}

export interface LastCopies {
  /** A sentence. It counts the disks, and `volumesAndServers` names them. */
  readonly text: string;
  readonly volumesAndServers: readonly string[];
  /** A host that is up lacks chunks. */
  readonly needsRepair?: boolean;
}

export const lastCopiesSentences = ({ text, volumesAndServers }: LastCopies): string[] => [
  text,
  ...volumesAndServers.map((name) => `At stake are the last flushed writes to ${name}`),
];

/** Undefined if the other hosts have every acknowledged write. Throws QUORUM_MISSED. */
export const findLastCopies = async (
  { members, health, disks, findUsers, quorums }: HazardParts,
  hostId: HostId,
  options?: ReadOptions,
): Promise<LastCopies | undefined> => {
  const [states, logs] = await Promise.all([askStates(health, members), disks.openLogs(options)]);
  const all = [...quorums(states), ...logs.map(logQuorum)];
  const isDown: IsAway = (host) => states.get(host)?.isWhole !== true;
  const chunks = chunksBeside(all, states, hostId);
  const lost = lastCopiesOn(lossOf(all), hostId, isDown, chunks);
  if (lost.length === 0) return undefined;
  const users = await findUsers(
    ofKind(lost, 'log').map(({ of }) => of),
    options,
  );
  const nameOf = (host: HostId): string => members.get(host)?.name ?? 'a removed host';
  const others = awayIn(lost, (host) => host !== hostId && (isDown(host) || chunks.lacks(host)));
  const lacking = nameList(others.filter((host) => !isDown(host)).map(nameOf));
  const holders = [nameOf(hostId), ...(others.length > 0 ? [nameList(others.map(nameOf))] : [])].join(
    ' and ',
  );
  const [stripes, partitions] = [ofKind(lost, 'stripe'), ofKind(lost, 'partition')];
  const written = [quorumsText(partitions, all), users.size > 0 && plural(users.size, 'disk')].filter(
    Boolean,
  );
  const what = [
    written.length > 0 && `the last acknowledged and flushed writes to ${written.join(' and ')}`,
    stripes.length > 0 && `enough fragments to read ${quorumsText(stripes, all)}`,
  ];
  return {
    text:
      `Only ${holders} may have ${what.filter(Boolean).join(', and ')}` +
      (lacking && `, and chunks are missing on ${lacking}`),
    needsRepair: lacking !== '',
    volumesAndServers: [...new Set([...users.values()].map(({ text }) => text))].sort(),
  };
};

/** Needs no quorum, and says so if even that is not enough. */
export const tellLastCopies = (parts: HazardParts, hostId: HostId): Promise<LastCopies | undefined> =>
  orAnyCopy(parts, (options) => findLastCopies(parts, hostId, options)).catch((error: unknown) => {
    if (!isTransient(error)) throw error;
    const text = 'Acknowledged writes may be lost with it, and too few hosts answer to tell which';
    return { text, volumesAndServers: [] };
  });

/** Sentences for an operator who is about to drain or remove the host. Only an outage or missing data makes it read every disk's record. */
export const removalHazards = async (parts: HazardParts, hostId: HostId): Promise<string[]> => {
  const { members, health } = parts;
  const hosts = members.list().map((member) => member.hostId);
  const isOutage = hosts.some((host) => lacksData({ members, states: new Map() }, host));
  const isDataMissing = (states: HostStates): boolean =>
    hosts.some((host) => lacksData({ members, states }, host)) ||
    hosts.some(chunksBeside(parts.quorums(), states, hostId).lacks);
  if (isOutage || isDataMissing(await askStates(health, members))) {
    const last = await tellLastCopies(parts, hostId);
    if (last) return lastCopiesSentences(last);
    if (isOutage) return [];
  }
  if (!members.get(hostId)?.vitals?.machines) return [];
  try {
    const { stranded } = lossOf([], await health.askRoom())((host) => host === hostId);
    const names = shortList(stranded.map((name) => JSON.stringify(name)).sort());
    return names ? [`The other hosts have no room for ${plural(stranded.length, 'server')}: ${names}`] : [];
  } catch (error) {
    if (!isTransient(error)) throw error;
    return [`The room for its servers on the other hosts is not known: ${asShoalError(error).message}`];
  }
};
