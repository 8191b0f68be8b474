/** The layout for operators: what it is, what comes next, what was, and how they hold and shape it. */

import type { HostId } from '../../proto/ids.ts';
import { clusterRoutes } from '../../proto/rest/cluster.ts';
import type { Api } from '../http/frame.ts';
import { actorOf, principalOf } from '../http/port.ts';
import type { Members } from '../membership/port.ts';
import type { RingOperator } from '../ring/ring-operator.ts';
import { askStates, known, movingOf, type StateOf } from './host-state.ts';

export const serveLayout = (parts: {
  readonly http: Api;
  readonly members: Members;
  readonly layout: RingOperator;
  readonly health: StateOf;
}): void => {
  const { http, members, layout, health } = parts;
  const named = <T extends { readonly hostId: HostId }>(entry: T): T & { readonly name: string } => ({
    ...entry,
    name: members.get(entry.hostId)?.name ?? entry.hostId,
  });

  http.serve(clusterRoutes.showLayout, async () => {
    const facts = layout.describe();
    const moving = facts.settled ? null : movingOf(await askStates(health, members));
    return { body: { layout: { ...facts, moving, members: facts.members.map(named) } } };
  });

  http.serve(clusterRoutes.planLayout, async () => {
    const { next, hold, coming, pairs } = layout.plan();
    const states = known(await askStates(health, members));
    /** Partitions are alike, for hashes choose them: so much of all that the hosts hold. */
    const share = next ? next.partitionsToMove / Math.max(1, pairs) : 0;
    const total = (kind: 'rows' | 'bytes'): number =>
      Math.round(share * states.reduce((sum, { held }) => sum + held[kind], 0));
    return {
      body: {
        plan: {
          next: next && {
            ...next,
            members: next.members.map(named),
            rowsToMove: total('rows'),
            bytesToMove: total('bytes'),
          },
          hold,
          coming: coming.map(named),
        },
      },
    };
  });

  http.serve(clusterRoutes.listLayouts, async () => ({ body: { versions: layout.history().map(named) } }));

  http.serve(clusterRoutes.changeLayout, async (request) => {
    const { paused, replicas, partitions } = request.body;
    const by = actorOf(principalOf(request)).userName;
    // First, so that a count that is refused changes nothing.
    if (partitions !== undefined) {
      await layout.setPartitions(partitions, by);
      request.record('layout.partitions', 'layout', { partitions });
    }
    if (paused !== undefined) {
      await layout.pause(paused, by);
      request.record(paused ? 'layout.pause' : 'layout.resume', 'layout');
    }
    if (replicas !== undefined) {
      await layout.setReplicas(replicas, by);
      request.record('layout.replicas', 'layout', { replicas });
    }
    return {};
  });
};
