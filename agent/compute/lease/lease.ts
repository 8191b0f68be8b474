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
  /** The machine that renews it. A copy of the data directory has the same host id on another. Earlier releases name none. */
  readonly holder?: string;
  /** The term in which it last passed to another machine. */
  readonly takenInTerm?: number;
  /** How long a watcher has seen that renewal stand. It names the renewal, because a holder keeps the field. */
  readonly waited?: { readonly renewals: number; readonly ms: number };
}

export const renewPeriodMs = 2 * secondMs;
/** The default of `leaseSeconds`, and its least: a third of it is all the margin that the guard has. */
export const leaseMs = 15 * secondMs;
/** An agent that is told to stop renews once for this long, so that a restart or an upgrade moves no server. */
export const parkedLeaseMs = 4 * minuteMs;

/** The extra third covers clock drift, and a guard that is late. */
export const expiryOf = ({ durationMs }: Pick<Lease, 'durationMs'>): number => (durationMs * 4) / 3;

/** The state of a host that has never had a lease. */
export const noLease: Lease = { term: 0, renewals: 0, durationMs: leaseMs, isRevoked: true };

export const isUnchanged = (a: Lease, b: Lease): boolean => a.term === b.term && a.renewals === b.renewals;

/** The least time that has passed since the lease was renewed. */
export const ageOf = ({ waited, renewals }: Lease): number => (waited?.renewals === renewals ? waited.ms : 0);

/** A term has one holder. So a machine with permits of that term holds it, even if its address has changed since. */
export const isHeldBy = (lease: Lease, holder: string, permitTerm: number): boolean =>
  (lease.holder ?? holder) === holder || lease.term === permitTerm;

/** To renew next, for a machine that takes the lease from another. */
export const taken = (lease: Lease): Lease => ({ ...lease, isRevoked: true, takenInTerm: lease.term + 1 });

export const renewed = (lease: Lease, durationMs: number): Lease => ({
  ...lease,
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
