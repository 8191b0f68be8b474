/** Whether a sick host lets its lease run out. That freezes all its guests, and needs nothing of the host. Pure. */
import { secondMs } from '../../../proto/units.ts';
import { needsLease } from '../record/disks.ts';
import type { Server } from '../record/server.ts';

/** Two passes of the reconciler. After that, a guest leaves without it (`move/overdue.ts`). */
export const handOffMsMax = 30 * secondMs;

export const hasGuest = ({ wanted, vmState }: Server): boolean =>
  (wanted === 'running' || wanted === 'paused') && vmState !== 'error' && vmState !== 'building';

/** `movable` are those of `servers` that another host would take. A guest that must stay prevents it, unless all are frozen anyway. */
export const stepsAside = (
  servers: readonly Server[],
  movable: readonly Server[],
  areAllFrozen: boolean,
): boolean => {
  const isStaying = (server: Server): boolean =>
    hasGuest(server) && needsLease(server) && !movable.includes(server);
  return movable.length > 0 && (areAllFrozen || !servers.some(isStaying));
};
