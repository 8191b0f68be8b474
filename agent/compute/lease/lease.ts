/**
 * A host's lease: its right to run servers that another host could take over (docs/design/failover.md).
 * No two clocks are compared. The holder counts from before it sends a renewal, and a watcher from after it reads one.
 */
import { minuteMs, secondMs } from '../../../proto/units.ts';
import type { Registers, Tables } from '../../table/port.ts';

export interface Lease {
  /** Rises with the first renewal after a revocation. */
  readonly term: number;
  readonly renewals: number;
  /** How long the holder's machines may run on this renewal. */
  readonly durationMs: number;
  readonly isRevoked: boolean;
}

export const renewPeriodMs = 2 * secondMs;
export const leaseMs = 15 * secondMs;
/** An agent that is told to stop renews once for this long, so that a restart or an upgrade moves no server. */
export const parkedLeaseMs = 4 * minuteMs;

/** The extra third covers clock drift, and a guard that is late. */
export const expiryOf = ({ durationMs }: Lease): number => (durationMs * 4) / 3;

/** The state of a host that has never had a lease. */
export const noLease: Lease = { term: 0, renewals: 0, durationMs: leaseMs, isRevoked: true };

export const renewed = (lease: Lease, durationMs: number): Lease => ({
  term: lease.isRevoked ? lease.term + 1 : lease.term,
  renewals: lease.renewals + 1,
  durationMs,
  isRevoked: false,
});

export interface Leases {
  get(hostId: string): Promise<Lease>;
  change(hostId: string, next: (lease: Lease) => Lease): Promise<Lease>;
}

const sortKey = 'lease';

/** The table is wide, so that the loss of two other hosts does not freeze a healthy one. */
export const openLeases = (tables: Tables): Leases => {
  const leases: Registers<Lease> = tables.registers({ name: 'host-lease', wide: true });
  return {
    get: async (hostId) => (await leases.get(hostId, sortKey)) ?? noLease,
    change: async (hostId, next) =>
      (await leases.change(hostId, sortKey, (lease) => next(lease ?? noLease))) ?? noLease,
  };
};
