/**
 * The operator API: what the cluster is, and the few things that only an operator decides. It asks the parts that
 * know; it keeps nothing of its own.
 */
import { clusterRoutes } from '../../proto/rest/cluster.ts';
import type { OwnRoster } from '../peer/roster/roster.ts';
import { type EventsOf, listEvents } from './events.ts';
import { type Facts, healthOf, ownRemoval, refuseOnRemovedHost } from './health.ts';
import { whyKept } from './loss/expiry.ts';
import { lossOf } from './loss/without.ts';
import { type HostParts, serveHosts, upkeepFacts } from './serve-hosts.ts';
import { serveLayout } from './serve-layout.ts';
import { serveUpkeep, type UpkeepOf } from './upkeep.ts';

export interface OperatorParts extends Omit<HostParts, 'askHealth' | 'refuseIfRemoved' | 'isRemoved'> {
  readonly roster: HostParts['roster'] & Pick<OwnRoster, 'list' | 'isOver'>;
  readonly events: EventsOf;
  readonly upkeep: UpkeepOf;
  /** Has the agent all that it needs to answer for the cluster? */
  isReady(): boolean;
}

/** Returns the function that answers for health. */
export const serveOperator = (parts: OperatorParts): HostParts['askHealth'] => {
  const { http, members, layout, roster } = parts;
  const facts = (): Facts => {
    const [newest] = layout.history();
    const rostered = roster.list().map(({ hostId }) => hostId);
    return {
      ...upkeepFacts(parts),
      quorumsAmong: parts.quorums,
      settlesForMs: newest ? Math.max(0, parts.clock.wallMs() - newest.atMs) : 0,
      overstaying: rostered.filter(roster.isOver).map((hostId) => ({
        hostId,
        why:
          whyKept(lossOf(parts.quorums()), hostId, (host) => !rostered.includes(host)) ??
          (members.list().every((other) => members.isReachable(other.hostId))
            ? 'the other hosts have not confirmed that they have all of its data'
            : 'it may have writes that only hosts which are down have too'),
      })),
    };
  };
  const askHealth: HostParts['askHealth'] = () => healthOf(parts.health, members, layout.describe(), facts());
  serveHosts({
    ...parts,
    askHealth,
    refuseIfRemoved: () => refuseOnRemovedHost(parts.health, members),
    isRemoved: async () => (await ownRemoval(parts.health, members)) !== undefined,
  });
  serveLayout(parts);
  serveUpkeep({ ...parts, runtime: parts.health.runtime });
  http.serve(clusterRoutes.ping, async () => ({ body: { ready: parts.isReady() } }));

  http.serve(clusterRoutes.showHealth, async () => ({
    body: { health: await askHealth() },
  }));

  http.serve(clusterRoutes.listEvents, (request) => listEvents(parts.events, request));
  return askHealth;
};
