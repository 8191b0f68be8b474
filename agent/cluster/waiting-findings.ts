/** Health findings about stalled background work. Each says for how long, what it waits for and what to do. */
import { type Finding, finding, hostSubject, type Subject } from '../../proto/finding.ts';
import type { HostId } from '../../proto/ids.ts';
import type { LayoutDescription } from '../ring/layout-report.ts';
import { type HostStates, known, type Waits } from './host-state.ts';
import { waitMsMin } from './limits.ts';
import { nameList, plural, spanText } from './wording.ts';

/** Members of the newest layout that have not come to its end; undefined: it is settled, or nobody is known to be late. */
export const lateIn = (
  { newest, members, progress }: LayoutDescription,
  nameOf: (host: HostId) => string,
) => {
  const at = new Map(progress.map((one) => [one.hostId, one]));
  // Who copies is told before who only has to say that it heard of all.
  for (const step of ['sync', 'syncAck'] as const) {
    const late = members.filter(({ hostId }) => (at.get(hostId)?.[step] ?? newest) < newest);
    if (late.length > 0) return nameList(late.map(({ hostId }) => nameOf(hostId)));
  }
  return undefined;
};

/** All hosts say much the same of one absent owner: it is told once. */
const overdueFindings = (states: HostStates, nameOf: (host: HostId) => string): Finding[] => {
  const overdue = known(states).flatMap(({ waits }) => waits?.overdue ?? []);
  if (overdue.length === 0) return [];
  const forText = spanText(Math.max(...overdue.map(({ forMs }) => forMs)));
  const absent = nameList(overdue.flatMap((one) => one.absent).map((host) => nameOf(host as HostId)));
  const why = absent
    ? `it waits for ${absent}. Start it, or remove it if it is gone for good`
    : overdue.some(({ isUnsettled }) => isUnsettled)
      ? 'it waits until rebalancing is done'
      : 'it waits for a clock that is behind, or a replica that does not answer. See the agent logs';
  return [finding('CLEANUP_OVERDUE', `Cleanup of deleted rows is ${forText} overdue: ${why}`)];
};

const hostFindings = (host: Subject, { owed, repair }: Waits): Finding[] => [
  ...(owed.users > 0 && owed.forMs > waitMsMin
    ? [
        finding(
          'UPLOADS_NOT_FREED',
          `${host.name} has been unable to free the space of ${plural(owed.users, 'upload')} for ${spanText(owed.forMs)}: ` +
            'their metadata has no quorum, or a multipart upload is neither completed nor aborted',
          host,
        ),
      ]
    : []),
  ...(repair.stuckMs > waitMsMin
    ? [
        finding(
          'REPAIR_STALLED',
          `Chunk repair on ${host.name} has made no progress for ${spanText(repair.stuckMs)}: ` +
            (repair.alone > 0
              ? `no reachable host has a good copy of ${plural(repair.alone, 'chunk')}. Start the hosts that are down`
              : 'the hosts that have the chunks do not answer, or its disks are full'),
          host,
        ),
      ]
    : []),
];

export const waitingFindings = (states: HostStates, nameOf: (host: HostId) => string): Finding[] => [
  ...overdueFindings(states, nameOf),
  ...[...states].flatMap(([host, state]) =>
    state?.waits ? hostFindings(hostSubject(host, nameOf(host)), state.waits) : [],
  ),
];
