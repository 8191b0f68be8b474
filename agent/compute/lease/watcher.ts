/**
 * Watches the leases of this host's neighbours, and revokes one that has not been renewed. Safety rests only on the
 * time waited and on compare-and-set. Gossip chooses who watches, and makes a watcher wait longer.
 */
import type { HostId } from '../../../proto/ids.ts';
import { minuteMs, secondMs } from '../../../proto/units.ts';
import { derived, predecessorsOf } from '../../membership/derived.ts';
import type { Member, Members } from '../../membership/port.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { type Reconciler, startReconciler } from '../../runtime/reconciler.ts';
import { ageOf, expiryOf, isUnchanged, type Lease, type Leases, leaseMs, parkedLeaseMs } from './lease.ts';

const watchPeriodMs = secondMs;
/** A host that gossip hears from is probably just overloaded. */
const aliveExpiryMs = minuteMs;
/** The second watcher acts only if the first does not. */
const secondWatcherDelayMs = 10 * secondMs;
/** While the watcher itself is stalled, the holder may be too. A longer gap between two reads counts as this. */
const gapMsMax = 3 * secondMs;
/** How often the servers of a host with an expired lease are listed again. */
const retryPeriodMs = 5 * secondMs;
/** A host that is down gets no new servers, so one without any is left alone for ever longer, up to this. */
const emptyRestMsMax = 30 * secondMs;
const removedHostsPeriodMs = 30 * secondMs;
/** While a long lease runs out, its host's servers are listed this often, so that health can name them. */
const earlyListPeriodMs = 15 * secondMs;
/** A long wait is noted in the lease this often, for the watcher that comes next. */
const notePeriodMs = 10 * secondMs;

export interface WatcherParts<Stranded> {
  readonly runtime: Runtime;
  readonly members: Members;
  readonly leases: Leases;
  isEnabled(): boolean;
  /** This host's share of the hosts that have left the roster and may still have servers. */
  removedHosts(): Promise<readonly string[]>;
  /**
   * The host's servers that should move if it is lost. Health learns of the others from the same listing.
   * `isEarly`: its lease has yet to run out, so it may still be taking a server over.
   */
  strandedOn(hostId: string, isEarly?: boolean): Promise<readonly Stranded[]>;
  /** No machine of this term or an earlier one runs on that host, or will without asking first. */
  rescue(servers: readonly Stranded[], revokedTerm: number): Promise<void>;
}

interface Watch {
  readonly lease: Lease;
  readAtMs: number;
  waitedMs: number;
  notedMs?: number;
  retryAtMs: number;
  listAtMs: number;
  /** While the host is down and has no servers. It ends if the host has been up since. */
  rest?: { readonly ms: number; readonly incarnation: number | undefined } | undefined;
}

/** A sick host that stops renewing means it, and cannot be relied on to watch others. */
const isUp = (member: Member | undefined): boolean =>
  (member?.state === 'alive' || member?.state === 'draining') && !member.fitness?.isUnfit;

const isDown = (member: Member | undefined): boolean => member?.state === 'dead' || member?.state === 'left';

/** Whoever revoked a lease has waited it out. The short wait is for a host that is about to renew. */
const waitFor = (lease: Lease): number => expiryOf(lease.isRevoked ? { durationMs: leaseMs } : lease);

/** What counts of a wait that is interrupted. The holder may have lacked a quorum too, so the last minute begins again. */
const keptOf = (lease: Lease, waitedMs: number): number =>
  Math.max(0, Math.min(waitedMs, waitFor(lease) - aliveExpiryMs));

/** Each host is watched by the next two that are up, in the order of their ids. Maps it to this host's delay. */
const neighboursOf = (members: Members): Map<string, number> => {
  const delays = new Map<string, number>();
  let upBetween = 0;
  for (const member of predecessorsOf(members)) {
    // An agent that never gets through its start is heard, and reports no machines.
    if (!isUp(member) || (upBetween === 0 && member.vitals?.machines !== 0))
      delays.set(member.hostId, upBetween * secondWatcherDelayMs);
    if (isUp(member) && ++upBetween === 2) break;
  }
  return delays;
};

export const startLeaseWatcher = <Stranded>(parts: WatcherParts<Stranded>): Reconciler => {
  const { runtime, members, leases } = parts;
  const log = runtime.log.with({ part: 'lease watcher' });
  const nowMs = (): number => runtime.clock.monotonicMs();
  const watches = new Map<string, Watch>();
  const neighbours = derived(members, () => neighboursOf(members));
  const checking = new Set<string>();
  const removed = { hosts: [] as readonly string[], nextMs: 0 };
  const carried = new Map<string, { readonly delayMs: number; readonly untilMs: number }>();
  let lastNeighbours: ReadonlyMap<string, number> = new Map();

  /** After a failed read the wait goes on from what the lease notes. */
  const observe = async (hostId: string): Promise<Watch> => {
    const known = watches.get(hostId);
    watches.delete(hostId);
    const lease = await leases.get(hostId);
    const watch =
      known && isUnchanged(known.lease, lease)
        ? known
        : { lease, readAtMs: nowMs(), waitedMs: keptOf(lease, ageOf(lease)), retryAtMs: 0, listAtMs: 0 };
    watch.waitedMs += Math.min(nowMs() - watch.readAtMs, gapMsMax);
    watch.readAtMs = nowMs();
    watches.set(hostId, watch);
    return watch;
  };

  const noteWait = async (hostId: string, watch: Watch): Promise<void> => {
    const { lease, waitedMs, notedMs = ageOf(lease) } = watch;
    const waited = { renewals: lease.renewals, ms: keptOf(lease, waitedMs) };
    if (waited.ms < notedMs + notePeriodMs) return;
    watch.notedMs = waited.ms;
    await leases.change(hostId, (current) =>
      isUnchanged(current, lease) && ageOf(current) < waited.ms ? { ...current, waited } : current,
    );
  };

  const check = async (hostId: string, delayMs: number): Promise<void> => {
    const memberNow = (): Member | undefined => members.get(hostId as HostId);
    const known = watches.get(hostId);
    if (known?.rest) {
      const member = memberNow();
      if (!isDown(member) || member?.incarnation !== known.rest.incarnation) known.rest = undefined;
      else if (nowMs() < known.readAtMs + known.rest.ms) return;
    }
    const watch = await observe(hostId);
    const member = memberNow();
    const isAlive = isUp(member);
    const waitMs = Math.max(waitFor(watch.lease), isAlive ? aliveExpiryMs : 0) + delayMs;
    const isExpired = watch.waitedMs >= waitMs;
    // As of a host that has joined and not started.
    const isUnused = watch.lease.term === 0 && isDown(member);
    if (!(isExpired || isUnused)) {
      await noteWait(hostId, watch);
      if ((member && member.state !== 'left') || nowMs() < watch.listAtMs) return;
      watch.listAtMs = nowMs() + earlyListPeriodMs;
      await parts.strandedOn(hostId, true);
      return;
    }
    if (nowMs() < watch.retryAtMs) return;
    watch.retryAtMs = nowMs() + retryPeriodMs;
    const servers = await parts.strandedOn(hostId);
    if (servers.length === 0) {
      // A host with nothing to guard does not renew.
      if (isAlive) watch.waitedMs = 0;
      const ms = Math.min(watch.rest ? 2 * watch.rest.ms : retryPeriodMs, emptyRestMsMax);
      if (isDown(member)) watch.rest = { ms, incarnation: member?.incarnation };
      return;
    }
    watch.rest = undefined;
    if (!isExpired) {
      watch.retryAtMs = watch.readAtMs + waitMs - watch.waitedMs;
      return;
    }
    const lease = await leases.change(hostId, (current) =>
      isUnchanged(current, watch.lease) && !current.isRevoked ? { ...current, isRevoked: true } : current,
    );
    if (lease.isRevoked) await parts.rescue(servers, lease.term);
  };

  /** Not waited for: on a full host it can take many seconds, and leases must be read meanwhile. */
  const listRemoved = (): void => {
    removed.nextMs = Number.POSITIVE_INFINITY;
    parts
      .removedHosts()
      .then((hosts) => {
        removed.hosts = hosts;
      })
      .catch((error: unknown) => log.warn('cannot list the removed hosts', { error }))
      .finally(() => {
        removed.nextMs = nowMs() + removedHostsPeriodMs;
      });
  };

  /** A host that was removed stays with its watchers until their wait is over, because its new one begins at zero. */
  const carriedOver = (): [hostId: string, delayMs: number][] => {
    for (const [hostId, delayMs] of lastNeighbours) {
      const watch = watches.get(hostId);
      if (members.get(hostId as HostId)) continue;
      const leftMs = watch ? expiryOf(watch.lease) - watch.waitedMs : expiryOf({ durationMs: parkedLeaseMs });
      carried.set(hostId, {
        delayMs,
        untilMs: nowMs() + Math.max(0, leftMs) + delayMs + removedHostsPeriodMs,
      });
    }
    lastNeighbours = neighbours();
    for (const [hostId, { untilMs }] of carried) if (untilMs < nowMs()) carried.delete(hostId);
    return [...carried].map(([hostId, { delayMs }]) => [hostId, delayMs]);
  };

  const reconcile = async (): Promise<void> => {
    if (!parts.isEnabled()) return;
    const delays = new Map([...carriedOver(), ...neighbours()]);
    for (const hostId of removed.hosts) delays.set(hostId, 0);
    for (const hostId of watches.keys()) if (!delays.has(hostId)) watches.delete(hostId);
    for (const [hostId, delayMs] of delays) {
      if (checking.has(hostId)) continue;
      checking.add(hostId);
      check(hostId, delayMs)
        .catch((error: unknown) => log.warn('cannot check a lease', { host: hostId, error }))
        .finally(() => checking.delete(hostId));
    }
    if (nowMs() >= removed.nextMs) listRemoved();
  };

  return startReconciler({ runtime, reconcile }, { name: 'lease watcher', periodMs: watchPeriodMs });
};
