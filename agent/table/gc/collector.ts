/**
 * Collecting tombstones. A deleted row leaves one, or a copy that missed the deletion would bring the row back; it may go when no
 * such copy is left and none can come. That no owner has one is not enough: a put that hung for a while, an owner of the past
 * with its old disk, a disk that was lost, each knows of nothing newer once the tombstone is gone. So what is dropped leaves one
 * time a partition behind, the cutoff (`cutoff.ts`), below which owners take nothing that they lack.
 *
 *     heal ── epoch e ── fence F: all owners ── heal, twice ── has it stood? all ── decide e: F ── tell all ── each drops
 *             register   no news up to F        now all hold     no disk lost,      register
 *                                               the same to F    no new layout
 *
 *  - F is an hour ago by the slowest of the owners' clocks and the agreed time, so a fence meets stragglers only. New stamps go above it.
 *  - The decision is a change of the partition's register, from "epoch e is on" to "e has ended, at F". Whoever doubts begins
 *    the next epoch, and thereby learns whether e was decided, or that it never will be. So a round may die at any step, and
 *    two may race: an epoch has one collector, and an owner that missed the end asks the register, or adopts.
 *  - An owner whose fence is in doubt (a newer layout, a life more) shows its rows to no new owner and takes no copies up to
 *    F before it knows. So who takes over from owners takes over the cutoff as well.
 *  - Any owner of a settled layout may collect; the first that seems to be there does, and any other if deleted registers are late.
 *    One absent owner holds up all.
 *
 * Deleted registers go in the same round (`row-acceptor.ts`): the fence has a ballot
 * that every owner promises for all of them, and the healing that follows has to come to its end.
 *
 * Cost: one small put more for a deletion, some thirty messages a round and partition, and comparisons of roots.
 */

import type { HostId } from '../../../proto/ids.ts';
import type { NamedGroup } from '../../../proto/message/row.ts';
import type { Members } from '../../membership/port.ts';
import type { Ballot } from '../../register/ballot.ts';
import type { Partition } from '../../ring/port.ts';
import { agreedMs, noteDeleted } from '../../runtime/deletion.ts';
import type { Clock, Log, Runtime, Timers } from '../../runtime/ports.ts';
import { type Reconciler, startReconciler } from '../../runtime/reconciler.ts';
import type { KeyValue } from '../../store/key-value.ts';
import type { Reindexer } from '../growth/reindexer.ts';
import { collectAgeMs, collectEveryMs, collectLateMs, doubtRetryMs } from '../limits.ts';
import {
  type CollectState,
  type Cutoffs,
  nothingCollected,
  readCutoff,
  settleFence,
} from '../owner/cutoff.ts';
import { heirsToGrow } from '../owner/heirs.ts';
import { dropTombstones, oldestTombstone } from '../owner/tombstones.ts';
import type { Leaders } from '../quorum/leaders.ts';
import { isOneVersion } from '../quorum/one-version.ts';
import type { Outbox } from '../quorum/outbox.ts';
import type { FindPlace } from '../storage/keys.ts';
import type { RowRing } from '../storage/row-ring.ts';
import type { Healer } from '../sync/healer.ts';
import type { CollectStates } from './collect-states.ts';
import { dropDeleted, dropPromises } from './empty-registers.ts';
import { registerAges } from './register-ages.ts';

export interface CollectSettings {
  /** How old a tombstone must be. A write that takes longer from its stamp to its owners fails. Default an hour. */
  readonly collectAgeMs?: number;
  /** Between two looks at the oldest tombstones. */
  readonly collectEveryMs?: number;
}

export interface CollectorWorld extends Pick<Runtime, 'onDeleted'> {
  readonly self: HostId;
  readonly ring: RowRing;
  readonly reindexer: Pick<Reindexer, 'isReady' | 'check'>;
  readonly members: Pick<Members, 'isReachable' | 'get'>;
  readonly leaders: Leaders;
  readonly outbox: Outbox;
  readonly healer: Pick<Healer, 'healAll'>;
  readonly cutoffs: Cutoffs;
  readonly keyValue: KeyValue;
  readonly findPlace: FindPlace;
  readonly states: CollectStates;
  /** Goes on with the split of a range that holds up its partition (`holds.ts`). */
  finish(hold: string): Promise<void>;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly log: Log;
}

export interface Collector {
  start(): void;
  /** Somebody waits to know what became of this partition's fence. */
  doubt(partition: Partition): void;
  /** Its cutoff may have risen. */
  drop(partition: Partition): void;
  stop(): Promise<void>;
}

export const collector = (world: CollectorWorld, settings: CollectSettings = {}): Collector => {
  const { self, ring, members, keyValue, states, timers, log } = world;
  const ageMs = settings.collectAgeMs ?? collectAgeMs;
  const everyMs = settings.collectEveryMs ?? collectEveryMs;
  const stopping = new AbortController();
  const doubted = new Set<Partition>();
  const risen = new Set<Partition>();
  /** Rounds end each other's epochs, so an owner that has stepped in rests for one round of each owner. Then some round finishes. */
  const restsToMs = new Map<Partition, number>();
  const deleted = registerAges(world, 'deleted', { ageMs, everyMs });
  const promises = registerAges(world, 'promise', { ageMs, everyMs });
  let loop: Reconciler | undefined;

  /** Ends what is on in the partition, and begins the next epoch. */
  const nextEpoch = (partition: Partition): Promise<CollectState> =>
    states.change(partition, (now) => ({ ...now, epoch: now.epoch + 1 }));
  const decide = (partition: Partition, epoch: number, upTo: number): Promise<CollectState> =>
    states.change(partition, (now) =>
      now.epoch === epoch
        ? { ...now, epoch: epoch + 1, decided: epoch, cutoff: Math.max(upTo, now.cutoff) }
        : now,
    );

  /** Nearly always there is nothing to drop, and no commit for that. */
  const dropAll = async (partition: Partition): Promise<void> => {
    for (const drop of [dropTombstones, dropDeleted])
      for (let from: Uint8Array | undefined; !stopping.signal.aborted;) {
        from = await drop(world, partition, from);
        if (!from) break;
      }
  };
  const dropOldPromises = async (partition: Partition): Promise<void> => {
    const round = promises.oldRound(partition);
    if (round === undefined) return;
    for (let from: Uint8Array | undefined; !stopping.signal.aborted;) {
      from = await dropPromises(world, partition, round + 1, from);
      if (!from) return;
    }
  };
  const resolveDoubt = async (partition: Partition): Promise<void> => {
    const state = await nextEpoch(partition);
    await keyValue.transact((writer) => {
      world.reindexer.check(partition);
      settleFence(writer, world.findPlace, partition, state);
    });
    await dropAll(partition);
  };

  const round = async (partition: Partition): Promise<void> => {
    const layout = ring.newest;
    const owners = ring.owners(partition);
    const others = owners.filter((owner) => owner !== self);
    type Wish = {
      readonly upTo: number;
      readonly isOld: boolean;
      readonly grows?: NamedGroup[];
      readonly clears?: Ballot;
    };
    const tell = ({ epoch, decided, cutoff }: CollectState, fence: Wish | null) =>
      Promise.all(
        owners.map((owner) =>
          world.outbox.ask<'collect'>(owner, layout, {
            ...{ do: 'collect', partition, state: { epoch, decided, cutoff } },
            fence: fence && { ...fence, layout },
          }),
        ),
      );
    /** `left`: of how many registers some owner may lack what another one has; `isEven`: none had to adopt, nor has to. */
    const heal = async (): Promise<{ readonly left: number; readonly isEven: boolean }> => {
      let [left, isEven] = [0, true];
      for (const other of others) {
        stopping.signal.throwIfAborted();
        const healed = await world.healer.healAll(other, [partition]);
        left += healed.left;
        isEven &&= healed.isEven;
      }
      return { left, isEven };
    };
    const nowMs = agreedMs(world.clock);
    if (nowMs === undefined) return;
    const clocks = await tell(nothingCollected, null);
    const oldMs = Math.floor(Math.min(nowMs, ...clocks.map(({ wallMs }) => wallMs)) - ageMs);
    const hasTombstones = oldestTombstone(keyValue, partition, oldMs + 1) !== undefined;
    const deletedTo = isOneVersion(world) ? deleted.oldRound(partition) : undefined;
    if (deletedTo === undefined && !hasTombstones) return;
    // Those that are born before they heal are so at all of them.
    const heirs = await heirsToGrow(world, partition, () => timers.sleep(0, stopping.signal));
    await heal();
    const begun = await nextEpoch(partition);
    const [hold] = begun.holds ?? [];
    if (hold !== undefined) return world.finish(hold);
    // Registers alone are no reason to refuse any row.
    const upTo = hasTombstones ? oldMs : begun.cutoff;
    // An owner of the past, with rows of an heir that are gone, has to learn that by a cutoff above its own.
    const grows = upTo > begun.cutoff ? [...heirs] : [];
    const { cleared } = readCutoff(keyValue, partition);
    const clears = deletedTo !== undefined && {
      ...{ round: Math.max(deletedTo, cleared?.round ?? 0) + 1, host: self, run: begun.epoch },
    };
    const wish = { upTo, isOld: false, ...(grows.length > 0 && { grows }), ...(clears && { clears }) };
    const fenced = await tell(begun, wish);
    if (!fenced.every(({ stands }) => stands)) return;
    // What the last of them alone held has to reach the first as well.
    await heal();
    const { left, isEven } = await heal();
    if (!isEven || (clears && left > 0)) return;
    const stood = await tell(begun, { upTo, isOld: true });
    if (!stood.every(({ stands }) => stands)) return;
    const decided = await decide(partition, begun.epoch, upTo);
    if (decided.decided === begun.epoch) noteDeleted(world, 'tombstone.collect', `partition ${partition}`);
    // Another epoch may have come in between: then they need their fences no more.
    await tell(decided, null);
    if (clears && decided.decided === begun.epoch) log.debug('cleared deleted registers', { partition });
  };

  const areAllThere = (partition: Partition): boolean =>
    ring.isCurrent(partition) &&
    ring.newest === ring.oldest &&
    ring.owners(partition).every((owner) => owner === self || members.isReachable(owner));
  const isDue = (partition: Partition): boolean => {
    if (!ring.isCurrent(partition)) return false;
    // A leader that is new or has lost its disk does not know the age of registers, so the others step in a period later.
    if (world.leaders.of({ partition }) !== self)
      return nowMs() >= (restsToMs.get(partition) ?? 0) && deleted.oldRound(partition, everyMs) !== undefined;
    return (
      deleted.oldRound(partition) !== undefined ||
      oldestTombstone(keyValue, partition, world.clock.wallMs() - ageMs) !== undefined
    );
  };

  const attempt = async (what: string, partition: Partition, work: () => Promise<void>): Promise<boolean> => {
    try {
      await work();
      return true;
    } catch (thrown) {
      // An owner that does not answer now will later.
      if (!stopping.signal.aborted) log.debug(`could not ${what}`, { partition, error: thrown });
      return false;
    }
  };

  /** It has missed a look: an owner was away then, or this agent was restarted. */
  const isLate = (partition: Partition): boolean =>
    oldestTombstone(keyValue, partition, world.clock.wallMs() - ageMs - everyMs) !== undefined ||
    [deleted, promises].some((ages) => ages.oldRound(partition, everyMs) !== undefined);

  const look = async (atAll: boolean): Promise<void> => {
    for (const partition of ring.partitions) {
      if (stopping.signal.aborted) return;
      if (!world.reindexer.isReady(partition) || !ring.owners(partition).includes(self)) continue;
      for (const ages of [deleted, promises])
        await attempt('note ages', partition, () => ages.note(partition));
      if (!atAll && !isLate(partition)) continue;
      if (world.cutoffs.isInDoubt(keyValue, partition)) doubted.add(partition);
      else {
        await attempt('drop tombstones', partition, () => dropAll(partition));
        if (!areAllThere(partition)) continue;
        // Not while copies are on their way here: those that are older than what is then promised for all cost a round each.
        await attempt('drop promises', partition, () => dropOldPromises(partition));
        if (!isDue(partition)) continue;
        const [startMs, owners] = [nowMs(), ring.owners(partition).length];
        await attempt('collect tombstones', partition, () => round(partition));
        restsToMs.set(partition, nowMs() + owners * (nowMs() - startMs));
      }
    }
  };
  const serve = async (): Promise<void> => {
    for (const partition of risen) {
      risen.delete(partition);
      await attempt('drop tombstones', partition, () => dropAll(partition));
    }
    for (const partition of doubted)
      if (
        !ring.isCurrent(partition) ||
        (await attempt('settle a fence', partition, () => resolveDoubt(partition)))
      )
        doubted.delete(partition);
  };

  const nowMs = (): number => world.clock.monotonicMs();
  const lateMs = Math.min(everyMs, collectLateMs);
  let lookAtMs = 0;
  let lookAtAllMs = 0;
  const reconcile = async (): Promise<number> => {
    await serve();
    if (nowMs() >= lookAtMs) {
      const atAll = nowMs() >= lookAtAllMs;
      await look(atAll);
      if (atAll) lookAtAllMs = nowMs() + everyMs;
      lookAtMs = Math.min(lookAtAllMs, nowMs() + lateMs);
    }
    const waitMs = Math.max(0, lookAtMs - nowMs());
    return doubted.size === 0 ? waitMs : Math.min(waitMs, doubtRetryMs);
  };

  return {
    start() {
      lookAtMs = nowMs() + lateMs;
      lookAtAllMs = nowMs() + everyMs;
      loop = startReconciler({ runtime: world, reconcile }, { name: 'row collection', periodMs: everyMs });
    },
    doubt(partition) {
      if (doubted.has(partition)) return;
      doubted.add(partition);
      loop?.poke();
    },
    drop(partition) {
      risen.add(partition);
      loop?.poke();
    },
    async stop() {
      stopping.abort();
      await loop?.stop();
    },
  };
};
