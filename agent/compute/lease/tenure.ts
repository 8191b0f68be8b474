/**
 * Which machine may renew a host's lease. A copy of the data directory cannot always learn in time that it is one, so it
 * must wait for the lease as a watcher would. A host that has rebooted is the same holder, and waits for nothing.
 */
import { ShoalError } from '../../../proto/error.ts';
import type { Guard } from '../../hypervisor/port.ts';
import { expiryOf, isHeldBy, isUnchanged, type Lease, type Leases, renewed, taken } from './lease.ts';

export interface Tenure {
  /** Throws QUORUM_MISSED, or BUSY while another machine's guests may still run on the lease. */
  renew(durationMs: number): Promise<Lease>;
  /** Whether the last try has succeeded. */
  isHeld(): boolean;
  /** Undefined until the first renewal. */
  takenInTerm(): number | undefined;
  /** Whether another machine had it at the last try. */
  isWaiting(): boolean;
}

export const openTenure = (
  { leases, guard }: { readonly leases: Leases; readonly guard: Pick<Guard, 'nowMs' | 'permits'> },
  self: string,
  holder: string,
): Tenure => {
  let isHeld = false;
  let takenInTerm: number | undefined;
  let foreign: { readonly lease: Lease; readonly sinceMs: number } | undefined;
  const waitedMs = (lease: Lease): number =>
    foreign && isUnchanged(foreign.lease, lease) ? guard.nowMs() - foreign.sinceMs : 0;

  const next = (lease: Lease, durationMs: number): Lease => {
    if (isHeldBy(lease, holder, guard.permits().term)) return { ...renewed(lease, durationMs), holder };
    const isFree = lease.isRevoked || waitedMs(lease) >= expiryOf(lease);
    return isFree ? { ...renewed(taken(lease), durationMs), holder } : lease;
  };

  return {
    async renew(durationMs) {
      const lease = await leases
        .change(self, (current) => next(current, durationMs))
        .catch((error: unknown) => {
          isHeld = false;
          throw error;
        });
      isHeld = lease.holder === holder;
      if (isHeld) {
        [foreign, takenInTerm] = [undefined, lease.takenInTerm ?? 0];
        return lease;
      }
      if (!foreign || !isUnchanged(foreign.lease, lease)) foreign = { lease, sinceMs: guard.nowMs() };
      throw new ShoalError(
        'BUSY',
        `This host's servers may still run on another machine, at ${lease.holder}`,
      );
    },
    isHeld: () => isHeld,
    takenInTerm: () => takenInTerm,
    isWaiting: () => foreign !== undefined,
  };
};
