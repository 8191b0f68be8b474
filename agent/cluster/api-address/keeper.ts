/**
 * Decides which host answers at the cluster's one address: the one that renews its lease, a register.
 * No two clocks are compared. The holder counts from before it asks for a renewal, and a watcher from after it reads one.
 * Rejected: VRRP, under which a host that is cut off from the quorum keeps the address.
 */
import { Type } from 'typebox';
import type { HostId } from '../../../proto/ids.ts';
import { deadline } from '../../base/deadline.ts';
import { orAbort } from '../../base/or-abort.ts';
import { serial } from '../../base/serial.ts';
import { watchRecord } from '../../membership/bulletin.ts';
import type { Member, Members } from '../../membership/port.ts';
import { checker } from '../../peer/check.ts';
import type { Rpc } from '../../peer/port.ts';
import { startReconciler } from '../../runtime/reconciler.ts';
import { reportUnexpected } from '../../runtime/unexpected.ts';
import type { Registers } from '../../table/port.ts';
import type { FindLan, Lan, Passing } from './lan.ts';
import * as limits from './limits.ts';
import { beginTenure, type Tenure, type TenureParts } from './tenure.ts';

/** One for each address, while a host holds it. */
export interface AddressLease {
  readonly holder: HostId;
  /** New with each renewal. */
  readonly stamp: string;
  readonly isOverdue?: true;
}

export interface KeeperParts extends TenureParts {
  readonly rpc: Rpc;
  readonly members: Pick<Members, 'self' | 'list' | 'watchRecord'>;
  readonly leases: Pick<Registers<AddressLease>, 'get' | 'change'>;
  readonly findLan: FindLan;
  /** Is the host known to be on the address's LAN, although the hosts talk over another network? */
  isOnLan?(host: HostId): boolean;
  wanted(): string | undefined;
  isReady(): boolean;
}

export interface AddressKeeper {
  /** As this host has last seen it, which may be a few seconds ago. */
  holder(): HostId | undefined;
  /** No host has held the wanted address for longer than a takeover needs. A host that cannot read the lease does not say so. */
  isUnheld(): boolean;
  /** Why this host could not take the address, until some host has it. */
  failure(): string | undefined;
  poke(): void;
  /** Hands the address over, and waits for the requests that came through it. */
  stop(): Promise<void>;
}

const takeMethod = 'apiAddress.take';
const leaseKey = 'lease';
const Ipv4 = Type.String({ pattern: '^\\d{1,3}(\\.\\d{1,3}){3}$' });
const Client = Type.Object({ address: Ipv4, port: Type.Integer({ minimum: 0, maximum: 65_535 }) });
const checkHandover = checker(
  'handover of the API address',
  Type.Object({ address: Ipv4, to: Ipv4, clients: Type.Array(Client, { maxItems: limits.passedMax }) }),
);

const addressOf = ({ card }: Member): string => URL.parse(card?.apiUrl ?? '')?.hostname ?? '';

export const startAddressKeeper = (parts: KeeperParts): AddressKeeper => {
  const { runtime, rpc, members, leases } = parts;
  const { self } = members;
  const { log } = runtime;
  const nowMs = (): number => runtime.clock.monotonicMs();
  const turns = serial('the API address', 4);
  const draining = new Map<string, Promise<void>>();
  let tenure: Tenure | undefined;
  /** `atMs`: when the stamp was first read, or else when the address was first wanted. */
  let seen: { address?: string | undefined; lease?: AddressLease | undefined; atMs: number } = { atMs: 0 };
  let readAtMs = 0;
  let failure: { readonly text: string; readonly retryAtMs: number } | undefined;
  let isStopping = false;

  const bounded = async <T>(work: Promise<T>): Promise<T> => {
    using limit = deadline('use the lease', limits.callTimeoutMs, undefined, runtime.timers.after);
    return await orAbort(work, limit.signal);
  };
  const note = (address: string, lease: AddressLease | undefined): AddressLease | undefined => {
    readAtMs = nowMs();
    if (address === seen.address)
      seen = { address, lease, atMs: lease && lease.stamp !== seen.lease?.stamp ? nowMs() : seen.atMs };
    return lease;
  };
  const change = async (address: string, next: (lease?: AddressLease) => AddressLease | undefined) =>
    note(address, await bounded(leases.change(address, leaseKey, next)));
  const claim = async (address: string, may: (lease?: AddressLease) => boolean): Promise<boolean> => {
    const own = { holder: self, stamp: Buffer.from(runtime.chance.bytes(8)).toString('hex') };
    return (await change(address, (lease) => (may(lease) ? own : lease)))?.stamp === own.stamp;
  };
  const release = (address: string): Promise<unknown> =>
    change(address, (lease) => (lease?.holder === self ? undefined : lease)).catch(
      reportUnexpected(runtime, 'release the API address'),
    );

  const fail = (error: unknown): void => {
    failure = { text: String((error as Error).message.split('\n')[0]), retryAtMs: nowMs() + limits.retryMs };
  };

  const lanIfFit = (address: string): Lan | undefined => {
    if (isStopping || address !== parts.wanted() || draining.has(address) || !parts.isReady())
      return undefined;
    const lan = parts.findLan(address);
    return typeof lan === 'string' ? undefined : lan;
  };
  const othersAlive = (): Member[] =>
    members.list().filter(({ hostId, state }) => hostId !== self && state === 'alive');

  const take = async (
    address: string,
    lan: Lan,
    may: (lease?: AddressLease) => boolean,
    passing?: Passing,
  ) => {
    const askedMs = nowMs();
    if (!(await claim(address, may))) return false;
    try {
      tenure = await beginTenure(parts, { address, lan }, askedMs, passing);
      failure = undefined;
      log.info('took the API address', { address });
    } catch (error) {
      fail(error);
      log.warn('cannot take the API address', { address, error });
      await release(address);
    }
    return tenure !== undefined;
  };

  const handOver = async (held: Tenure): Promise<void> => {
    const { address, lan } = held;
    const clients = await held.quiesce();
    // A host with the address no longer receives from it, so one that is a client comes last.
    const cost = (member: Member): number =>
      Number(clients.some((client) => client.address === addressOf(member))) +
      2 * Number(!lan.contains(addressOf(member)));
    const successors = address === parts.wanted() ? othersAlive().sort((a, b) => cost(a) - cost(b)) : [];
    const body = { address, to: lan.ownAddress, clients };
    let successor: HostId | undefined;
    let silent = 0;
    for (const { hostId } of successors) {
      const answer = await rpc
        .request(hostId, takeMethod, body, { timeoutMs: limits.callTimeoutMs })
        .catch(() => void silent++);
      if (answer === true) successor = hostId;
      if (successor || silent === limits.successorsMax) break;
    }
    await release(address);
    log.info('gave up the API address', { address, successor, connections: clients.length });
    draining.set(
      address,
      held.drain().finally(() => draining.delete(address)),
    );
  };

  const leave = async (held: Tenure): Promise<void> => {
    tenure = undefined;
    await (held.hasLapsed() ? held.end() : handOver(held));
  };

  /** A failed renewal ends nothing: the kernel drops the address in time, and connections survive if it comes back. */
  const renew = async (held: Tenure): Promise<number> => {
    const askedMs = nowMs();
    if (await claim(held.address, (lease) => lease?.holder === self)) await held.extend(askedMs);
    else {
      tenure = undefined;
      log.warn('lost the API address', { address: held.address });
      await held.end();
    }
    return askedMs + limits.renewPeriodMs - nowMs();
  };

  /** Renewals may reach the register and still not bring the address back. They must not keep others from it. */
  const giveUpIfLapsed = async (error: unknown): Promise<never> => {
    if (tenure?.hasLapsed(limits.lifeMs)) {
      fail(error);
      await leave(tenure);
    }
    throw error;
  };

  const isStandby = (lan: Lan): boolean =>
    othersAlive().filter(
      (other) => other.hostId < self && (lan.contains(addressOf(other)) || parts.isOnLan?.(other.hostId)),
    ).length < limits.standbysMax;

  let polledStamp: string | undefined;
  const renewals = watchRecord(members, {
    name: 'address',
    periodMs: limits.confirmedMs,
    async read() {
      const [address, before] = [parts.wanted(), polledStamp];
      const lease = address === undefined ? undefined : await leases.get(address, leaseKey);
      polledStamp = lease?.stamp;
      return lease && before && before !== lease.stamp ? `${address} ${lease.holder}` : '';
    },
  });
  /** A host far back in the line does not read the lease while the bulletin says that it is being renewed. */
  const restMs = (address: string): number => {
    const leftMs =
      failure || seen.lease?.holder === self ? 0 : renewals.restMs(`${address} ${seen.lease?.holder}`);
    if (leftMs === 0) return 0;
    const lan = parts.findLan(address);
    const place = othersAlive().filter(({ hostId }) => hostId < self).length;
    const isInFront = typeof lan !== 'string' && (place < limits.watchersMax || isStandby(lan));
    // Last, because readiness walks all partitions.
    if (isInFront && lanIfFit(address)) return 0;
    // A later start of the wait for the expiry is always safe.
    seen.atMs = nowMs();
    return leftMs;
  };

  const watch = async (address: string): Promise<number> => {
    const askedMs = nowMs();
    const lease = note(address, await bounded(leases.get(address, leaseKey)));
    const ageMs = askedMs - seen.atMs;
    const isFree = !lease || lease.holder === self || ageMs >= limits.expiryMs;
    if (!isFree) failure = undefined;
    const lan = lanIfFit(address);
    if (!lan) return limits.watchPeriodMs;
    const isSame = (now?: AddressLease): boolean => now?.stamp === lease?.stamp;
    if (isFree) {
      if (failure && nowMs() < failure.retryAtMs) return limits.standbyPeriodMs;
      const other = await lan.probe(limits.probeMs);
      if (other) failure = { text: `${other} has it`, retryAtMs: 0 };
      else await take(address, lan, isSame);
      return failure && ageMs > limits.unheldMs ? limits.watchPeriodMs : limits.standbyPeriodMs;
    }
    // If the silent holder also ran this register's changes, finding another host for that takes 1.5 s. Do it meanwhile.
    if (ageMs >= limits.overdueMs)
      await change(address, (now) => (now && isSame(now) ? { ...now, isOverdue: true } : now));
    const periodMs = isStandby(lan) ? limits.standbyPeriodMs : limits.watchPeriodMs;
    return ageMs > 0 ? Math.min(periodMs, seen.atMs + limits.expiryMs - nowMs()) : periodMs;
  };

  const step = async (): Promise<number> => {
    const address = parts.wanted();
    if (address !== seen.address) [seen, failure] = [{ address, atMs: nowMs() }, undefined];
    if (tenure && !lanIfFit(tenure.address)) await leave(tenure);
    if (tenure) return renew(tenure).catch(giveUpIfLapsed);
    return address === undefined || isStopping ? limits.idleMs : restMs(address) || watch(address);
  };

  rpc.handle(takeMethod, (from, body) =>
    turns.run(() => {
      const { address, ...passing } = checkHandover(body);
      const lan = tenure ? undefined : lanIfFit(address);
      if (!lan) return false;
      return take(address, lan, (lease) => !lease || lease.holder === from, passing).finally(loop.poke);
    }),
  );

  // Failures are caught here, because a reconciler would back off after them.
  const reconcile = (): Promise<number> =>
    turns.run(step).then(
      (waitMs) => Math.max(0, waitMs),
      (error: unknown) => {
        log[tenure ? 'warn' : 'debug']('cannot keep the lease of the API address', { error });
        return limits.standbyPeriodMs;
      },
    );
  const loop = startReconciler({ runtime, reconcile }, { name: 'API address', periodMs: limits.idleMs });
  const isFresh = (): boolean => nowMs() - seen.atMs < limits.unheldMs;

  return {
    holder: () => (seen.address === parts.wanted() && isFresh() ? seen.lease?.holder : undefined),
    isUnheld: () => seen.address !== undefined && readAtMs - seen.atMs >= limits.unheldMs,
    failure: () => failure?.text,
    poke: loop.poke,
    async stop() {
      isStopping = true;
      await loop.stop();
      await turns.run(() => tenure && leave(tenure));
      await Promise.all(draining.values());
    },
  };
};
