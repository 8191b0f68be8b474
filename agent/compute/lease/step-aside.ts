/** Whether a sick host lets its lease run out. That freezes all its guests, and needs nothing of the host. Pure. */
import { secondMs } from '../../../proto/units.ts';
import { needsLease } from '../record/disks.ts';
import type { Server } from '../record/server.ts';

/** The host gives its servers away one by one for this long, which is two passes of its reconciler. */
const handOffMsMax = 30 * secondMs;

const hasGuest = ({ wanted, vmState }: Server): boolean =>
  (wanted === 'running' || wanted === 'paused') && vmState !== 'error' && vmState !== 'building';

/**
 * `movable` are those of `servers` that another host would take, and `movableMs` is for how long there has been a guest
 * among them. A guest that must stay is frozen only for one that the host fails to give away.
 */
export const stepsAside = (
  servers: readonly Server[],
  movable: readonly Server[],
  movableMs: number,
): boolean => {
  const isStaying = (server: Server): boolean =>
    hasGuest(server) && needsLease(server) && !movable.includes(server);
  return servers.some(isStaying) ? movableMs > handOffMsMax : movable.length > 0;
};

export const hasMovableGuest = (movable: readonly Server[]): boolean => movable.some(hasGuest);
