/** Gathers what the planner needs, and words its plan. */
import type { RebalancePlan } from '../../../proto/rest/cluster/load.ts';
import { mapLimit } from '../../base/map-limit.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { readsParallelMax } from '../limits.ts';
import type { ServerGroup } from '../place/group-policy.ts';
import type { Groups } from '../place/groups.ts';
import { cpuCountRule, rankHosts } from '../place/place.ts';
import type { Placer } from '../place/placer.ts';
import { describeDevices } from '../record/passed-devices.ts';
import type { Records } from '../record/records.ts';
import { type SurveyParts, surveyLoad } from './load-reports.ts';
import type { Guest, LoadedHost } from './loaded-host.ts';
import { movesMax, type Plan, planMoves } from './plan-moves.ts';

export interface DraftParts extends SurveyParts {
  readonly runtime: Runtime;
  readonly records: Records;
  readonly groups: Pick<Groups, 'get'>;
  readonly placer: Pick<Placer, 'rulesFor'>;
}

/** The filters cost several reads for each server. So they are read for the hosts that a plan moves from, and it is made again. */
const planWithFilters = async (parts: DraftParts, hosts: readonly LoadedHost[]): Promise<Plan> => {
  const members = parts.members.list();
  const targets = new Map<string, ReadonlySet<string>>();
  const groups = new Map<string, ServerGroup>();
  const read = async ({ id, projectId, groupId }: Guest): Promise<void> => {
    targets.set(id, new Set());
    const server = await parts.records.servers.get(projectId, id);
    if (!server) return;
    const group = groupId && !groups.has(groupId) && (await parts.groups.get({ projectId, id: groupId }));
    if (group) groups.set(group.id, group);
    // The planner keeps track of room and of groups itself, as its moves change them.
    const { rules = [], ...ofPorts } = await parts.placer.rulesFor(
      { ...server, groupId: null },
      { isLive: true },
    );
    const placement = {
      vcpus: 0,
      memoryMiB: 0,
      diskGiB: 0,
      ...ofPorts,
      rules: [...rules, cpuCountRule(server.flavor)],
    };
    const { candidates } = rankHosts(members, placement, new Map(), () => 0);
    targets.set(id, new Set(candidates.map(({ hostId }) => hostId)));
  };
  for (const nowMs = parts.runtime.clock.wallMs(); ;) {
    const plan = planMoves({ hosts, groups: [...groups.values()], targets, nowMs });
    const unread = new Set(
      plan.moves.flatMap(({ from }) =>
        from.guests.filter(({ id, isMovable }) => isMovable && !targets.has(id)),
      ),
    );
    if (unread.size === 0) return plan;
    await mapLimit(unread, readsParallelMax, read);
  }
};

/** An automatic plan leaves out the hosts that have just started. Throws QUORUM_MISSED. */
export const draftPlan = async (parts: DraftParts, isAutomatic = false): Promise<RebalancePlan> => {
  const { hosts, silent } = await surveyLoad(parts);
  const { moves, unrelieved } = await planWithFilters(
    parts,
    hosts.map((host) => (isAutomatic && !host.isSteady ? { ...host, isInUpkeep: true } : host)),
  );
  return {
    moves: moves.map(({ guest: { id, projectId, name }, from, to, reason }) => ({
      serverId: id,
      projectId,
      name,
      from: from.id,
      to: to.id,
      fromName: from.name,
      toName: to.name,
      reason,
      state: 'waiting',
    })),
    notes: [
      ...silent.map(({ name }) => `${name} is left out: it does not report its load`),
      ...hosts
        .filter(({ isInUpkeep }) => isInUpkeep)
        .map(({ name }) => `${name} is left out: it is suspect or drained, or its maintenance is not over`),
      ...hosts.flatMap(({ name, guests }) =>
        guests
          .filter(describeDevices)
          .map((guest) => `${JSON.stringify(guest.name)} stays on ${name}: it has ${describeDevices(guest)}`),
      ),
      ...(moves.length === movesMax
        ? [`A plan has at most ${movesMax} moves. Rebalance again afterwards`]
        : unrelieved.map(
            ({ name }) =>
              `Guests on ${name} may still wait: its other servers cannot move, or no host can carry them`,
          )),
    ],
  };
};
