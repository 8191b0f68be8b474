/**
 * All that keeps one kind of things, copies or stripes: puts and gets them, mends, compares and collects. What a
 * stripe does otherwise than a copy is in its `Kind`; everything else is written once, here and below.
 */

import type { ChunkId, HostId } from '../../proto/ids.ts';
import { mapLimit } from '../base/map-limit.ts';
import { type Reconciler, startReconciler } from '../runtime/reconciler.ts';
import { reportUnexpected } from '../runtime/unexpected.ts';
import type { KeyValue } from '../store/key-value.ts';
import { sub } from '../store/namespace.ts';
import type { PutAs } from './class/placer.ts';
import {
  type CollectedKind,
  type Collection,
  type CollectionParts,
  openCollection,
} from './gc/collection.ts';
import type { Debts } from './gc/debt.ts';
import type { References } from './gc/reference.ts';
import * as limits from './limits.ts';
import { type Census, emptyDigest } from './local/census.ts';
import type { BufferPool } from './pacing/buffer-pool.ts';
import { compareWith } from './repair/compare.ts';
import { compareAsk } from './repair/compare-ask.ts';
import { comparisons } from './repair/comparisons.ts';
import { repair as openRepair, type Repair } from './repair/repair.ts';
import { type RepairCause, type RepairQueue, repairQueue } from './repair/repair-queue.ts';
import { chunkRescue } from './repair/rescue.ts';
import { queueRetired } from './repair/retire.ts';
import { type ChunkSyncer, chunkSyncer } from './repair/sync.ts';
import { type Ask, askOver } from './replica/ask.ts';
import type { GetChunk } from './replica/get-chunk.ts';
import { putChunk as openPutChunk, type PutChunk } from './replica/put-chunk.ts';
import { serveOwner } from './replica/serve-owner.ts';
import { tells as openTells, type Tells } from './replica/tell.ts';
import type { Transfer } from './replica/transfer.ts';
import type { ChunkSettings } from './settings.ts';

export interface Kind extends CollectedKind {
  /** For a kind whose uploads choose a class of disk. */
  readonly putAs?: PutAs;
  readonly census: Census;
  /** The digest of what this host has of them as it should. Default that of `census`. */
  shareDigest?(partition: number): Promise<string>;
  /** What this host has a part of, and should have more of. Default none. */
  gaps?(): AsyncIterable<ChunkId>;
  /** Hosts whose shares together are a good copy. Default 1. */
  needed?(id: ChunkId): number;
  /** Brings a host its share of the bytes. */
  readonly transfer: Pick<Transfer, 'send'>;
  /** What of it a host should hold, where that changes with the layout. */
  shareOf?(id: ChunkId, host: HostId): string;
  openGet(heard: {
    /** This host should have it, lacks it, and has just got the bytes. */
    missing(id: ChunkId, bytes: Uint8Array): void;
    /** What that host has did not arrive whole. */
    bad(host: HostId, id: ChunkId): void;
  }): GetChunk;
  /** Bytes for other hosts; `missing` hears what was asked for here in vain. */
  serve(missing: (id: ChunkId) => void): void;
  /** What is here and belongs elsewhere. */
  dropStrays(
    parts: { readonly ask: Ask; readonly tells: Tells },
    signal: AbortSignal,
  ): Promise<{ readonly kept: number }>;
}

export interface Keepers {
  readonly put: PutChunk;
  readonly get: GetChunk;
  readonly references: References;
  readonly debts: Debts;
  readonly queue: RepairQueue;
  readonly tells: Pick<Tells, 'count'>;
  readonly repair: Repair;
  readonly syncer: ChunkSyncer;
  readonly collection: Collection;
  /** Compares and repairs now, also what rests. */
  repairNow(): void;
  start(): void;
  stop(): Promise<void>;
}

/** What puts and gets content. */
export type Kept = Pick<Keepers, 'put' | 'get' | 'references' | 'debts'>;

export const openKeepers = (
  world: CollectionParts & {
    readonly buffers: BufferPool;
    /** What the kind's files take, for estimates. */
    held(): { readonly usedBytes: number };
  },
  kind: Kind,
  settings: ChunkSettings,
): Keepers => {
  const { runtime, log, rpc, members, buffers, pace } = world;
  const { name, ring, files } = kind;
  const collection = openCollection(world, kind, settings);
  const { references, debts } = collection;
  const parts = { runtime: { ...runtime, log }, log, ring, members, clock: runtime.clock, files, references };
  const storeOf = (what: string): KeyValue => sub(world.keyValue, `${name}-${what}`);
  const loops: Record<string, Reconciler> = {};
  const later = (what: string, work: Promise<unknown>): void =>
    void work.catch((thrown: unknown) => log.warn(`${what} failed`, { thrown }));

  const ask = askOver(rpc, name);
  const queue = repairQueue({ store: storeOf('repair'), runtime });
  const tells = openTells({ ...parts, store: storeOf('tell'), ask });
  const compare = compareWith({
    ask: compareAsk(rpc, members, name),
    digest: kind.shareDigest ?? kind.census.digest,
    files,
    ring,
  });

  const enqueue = (ids: readonly ChunkId[], why: RepairCause): Promise<void> =>
    queue.add(ids, why).then(() => loops.repair?.poke());
  const owned = (id: ChunkId): boolean => ring.owners(ring.partitionOf(id)).includes(ring.self);
  const notice = (host: HostId, id: ChunkId): void =>
    later(
      'a notice to another owner',
      tells.add(host, [id]).then(() => loops.repair?.poke()),
    );
  files.onRetire(() =>
    later(
      'leaving a retired directory',
      queueRetired(files, (ids) => enqueue(ids, 'missing')).then(() => compareAll()),
    ),
  );
  files.onDamage((id) => later('queueing a repair', enqueue([id], 'damaged')));

  const get = kind.openGet({
    // The bytes are at hand: mend at once, and queue only what fails.
    missing: (id, bytes) =>
      later(
        'repair after a read',
        files.put(id, bytes).then(
          () => queue.done([id]),
          () => enqueue([id], 'missing'),
        ),
      ),
    bad(host, id) {
      log.warn(`a ${name} came damaged`, { from: host, chunk: id });
      notice(host, id);
    },
  });
  const put = openPutChunk({
    ...parts,
    transfer: kind.transfer,
    putAs: kind.putAs,
    ask,
    ...(kind.shareOf && { shareOf: kind.shareOf }),
    missed: (host, id) =>
      host === ring.self ? later('queueing a repair', enqueue([id], 'missing')) : notice(host, id),
  });
  const repair = openRepair({
    ...parts,
    ...{ buffers, pace },
    ask,
    getChunk: get,
    queue,
    judges: world.judges,
    ...(kind.needed && { needed: kind.needed }),
  });

  kind.serve((id) => owned(id) && later('queueing a repair', enqueue([id], 'missing')));
  serveOwner({
    ...{ rpc, ring, files },
    of: name,
    census: kind.census,
    async suspect(ids, from) {
      const good = await mapLimit(ids.filter(owned), limits.verifyInFlightMax, async (id) => ({
        id,
        good:
          (await files.read(id).catch(reportUnexpected({ log }, 'read a suspect chunk', 'DAMAGED'))) !==
          undefined,
      }));
      const absent = good.filter((found) => !found.good).map(({ id }) => id);
      for (const id of absent) get.hint(id, from);
      if (absent.length > 0) await enqueue(absent, 'missing');
      return absent.length;
    },
  });
  const compareEveryMs = settings.compareEveryMs ?? limits.compareEveryMs;
  const queueLacking = (host: HostId, partitions: readonly number[], signal: AbortSignal): Promise<void> =>
    compare(host, partitions, (ids) => enqueue(ids, 'missing'), signal);
  const syncer = chunkSyncer({
    ...parts,
    name,
    compare,
    ...(kind.gaps && { gaps: kind.gaps }),
    repair,
    queue,
    held: () => ({ rows: 0, bytes: world.held().usedBytes }),
  });
  ring.addSyncer({
    rescue: chunkRescue({ ...parts, compare: queueLacking }, { everyMs: compareEveryMs }),
    ...syncer,
  });

  const alive = new Set<HostId>();
  const unsubscribe: (() => void)[] = [];
  const owners = comparisons(
    {
      ...parts,
      compare: queueLacking,
      isEmpty: async (partition) => (await kind.census.digest(partition)) === emptyDigest,
      failed: (host, thrown) => log.info('cannot compare chunks with another replica', { host, thrown }),
    },
    { everyMs: compareEveryMs },
  );
  const compareAll = (): void => {
    owners.hurry();
    loops.compare?.poke();
  };
  const keep = (
    what: string,
    periodMs: number,
    firstAfterMs: number,
    reconcile: (signal: AbortSignal) => Promise<unknown>,
  ): Reconciler => {
    // Most of these periods are long already, and repair must not fall behind.
    const times = { periodMs, firstAfterMs, backoffPeriodsMax: 1 };
    loops[what] = startReconciler(
      { runtime: parts.runtime, reconcile },
      { name: `${name} ${what}`, ...times },
    );
    return loops[what];
  };

  return {
    ...{ references, debts, queue, tells, repair, syncer },
    put: (...given) => pace.foreground(put(...given)),
    get: {
      ...get,
      anywhere: (...given) => pace.foreground(get.anywhere(...given)),
      part: (...given) => pace.foreground(get.part(...given)),
    },
    collection,
    repairNow() {
      queue.wake();
      loops.repair?.poke();
      compareAll();
    },
    start() {
      const { firstTurnMs = limits.firstTurnMs } = settings;
      keep('repair', limits.repairEveryMs, 0, async (signal) => {
        await tells.deliver(signal);
        await repair.work(signal);
      });
      keep('compare', compareEveryMs, firstTurnMs, owners.turn);
      collection.start(keep);
      keep('strays', limits.collectEveryMs, firstTurnMs, async (signal) => {
        const { kept } = await kind.dropStrays({ ask, tells }, signal);
        // Their owners are fetching them: look again soon.
        return kept > 0 ? limits.strayEveryMs : undefined;
      });
      unsubscribe.push(
        ring.onChange(() => loops.strays?.poke()),
        members.onChange(({ hostId, state }) => {
          const came = state === 'alive' && !alive.has(hostId);
          if (state === 'alive' || state === 'suspect') alive.add(hostId);
          else alive.delete(hostId);
          if (!came) return;
          queue.wake();
          loops.repair?.poke();
          owners.cameBack(hostId);
          loops.compare?.poke();
        }),
      );
    },
    async stop() {
      for (const cancel of unsubscribe.splice(0)) cancel();
      await Promise.all(Object.values(loops).map((loop) => loop.stop()));
    },
  };
};
