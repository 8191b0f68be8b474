/** Which servers would find no room if several hosts failed together, as those of one zone do. */
import { ShoalError } from '../../../proto/error.ts';
import type { HostId } from '../../../proto/ids.ts';
import { mapLimit } from '../../base/map-limit.ts';
import { keeperParallelMax } from '../limits.ts';
import { hostsForMember, type ServerGroup } from '../place/group-policy.ts';
import type { Groups } from '../place/groups.ts';
import { inPriorityOrder } from '../record/priority.ts';
import { type SurveyParts, surveyLoad } from './load-reports.ts';
import { type Mates, strandedOf, type Tally, tallyOf } from './loaded-host.ts';

type IsAway = (host: HostId) => boolean;

/** The members on the failed hosts hold back no other. */
const matesIn = (all: readonly ServerGroup[], isAway: IsAway): Mates => {
  const groups = new Map(
    all.map((group) => [
      group.id,
      { ...group, reservations: group.reservations.filter(({ host }) => !isAway(host as HostId)) },
    ]),
  );
  return {
    allows({ id, groupId }, host) {
      const group = groups.get(groupId ?? '');
      return !group || hostsForMember(group, id, [host]).length > 0;
    },
    place: ({ id, groupId }, host) =>
      groups
        .get(groupId ?? '')
        ?.reservations.push({ serverId: id, host, generation: 0, attemptId: '', atMs: 0 }),
  };
};

/** Their names. A server that may run only on the failed hosts is left out: its owner has asked for that. Pure. */
export const strandedWithout = (
  hosts: readonly Tally[],
  groups: readonly ServerGroup[],
  isAway: IsAway,
): string[] => {
  const { failed = [], left = [] } = Object.groupBy(hosts, ({ id }) =>
    isAway(id as HostId) ? 'failed' : 'left',
  );
  const guests = failed
    .flatMap(({ failingOver }) => failingOver)
    .filter(({ allowedHosts }) => left.some(({ id }) => allowedHosts.has(id)));
  if (guests.length === 0) return [];
  const emptiestFirst = left.toSorted((a, b) => b.freeMiB - a.freeMiB);
  const inOrder = inPriorityOrder(guests, (guest) => guest);
  return strandedOf(emptiestFirst, inOrder, matesIn(groups, isAway)).map(({ name }) => name);
};

export const surveyRoom = async (
  parts: SurveyParts & { readonly groups: Pick<Groups, 'get'> },
): Promise<(isAway: IsAway) => string[]> => {
  const { hosts, silent } = await surveyLoad(parts);
  if (silent[0]) throw new ShoalError('BUSY', `host ${silent[0].name} has not reported its servers`);
  const projects = new Map(
    hosts
      .flatMap(({ guests }) => guests)
      .flatMap(({ groupId, projectId }) => (groupId ? [[groupId, projectId]] : [])),
  );
  const found = await mapLimit(projects, keeperParallelMax, ([id, projectId]) =>
    parts.groups.get({ projectId, id }),
  );
  const groups = found.filter((group) => group !== undefined);
  const tallies = hosts.map((host) => tallyOf(host));
  return (isAway) => strandedWithout(tallies, groups, isAway);
};
