/** Gathers all that limits where a server may run. Creation, failover and migration rank their hosts with it. */
import type { Server } from '../records.ts';
import type { Ports } from '../server/server-ports.ts';
import type { FleetStore } from './fleet.ts';
import { hostsForMember } from './group-policy.ts';
import type { Attempt, Groups } from './groups.ts';
import { hostRulesOf } from './host-rules.ts';
import type { HostRule, Placement } from './place.ts';

export interface Placer extends Pick<Groups, 'reserve' | 'release'> {
  /** For `rankHosts`. It is advice: `reserve` and the host's claim decide. */
  rulesFor(
    server: Server,
    options?: Pick<Attempt, 'leaving'>,
  ): Promise<Pick<Placement, 'zone' | 'rules' | 'reachesNetworks'>>;
}

export const openPlacer = (parts: {
  readonly fleet: FleetStore;
  readonly groups: Groups;
  readonly ports: Pick<Ports, 'ofDevice' | 'hostFilter'>;
}): Placer => {
  const { fleet, groups, ports } = parts;

  const groupRules = async ({ id, projectId, groupId }: Server, leaving?: string): Promise<HostRule[]> => {
    const group = groupId && (await groups.get({ projectId, id: groupId }));
    if (!group) return [];
    return [
      {
        why: `would break the ${group.policy} of server group ${group.name}`,
        allows: ({ hostId }) => hostsForMember(group, id, [hostId], leaving).length > 0,
      },
    ];
  };

  return {
    reserve: groups.reserve,
    release: groups.release,
    async rulesFor(server, { leaving } = {}) {
      const [hosts, ofGroup, reachesNetworks] = await Promise.all([
        fleet.get(),
        groupRules(server, leaving),
        ports.ofDevice(server.id).then((own) => ports.hostFilter(own.map(({ networkId }) => networkId))),
      ]);
      // The rules cover the zone, because aggregates can change a host's.
      return { zone: null, rules: [...hostRulesOf(hosts, server), ...ofGroup], reachesNetworks };
    },
  };
};
