/**
 * Mends what this host should hold and lacks. Entries come from failed puts of others (told), reads that found
 * nothing or damage, comparisons between owners, the scrub. An attempt ends in one of
 *
 *     have     it is here now, or was already
 *     unused   no reference stands: garbage is not spread, or two owners would feed it to each other for ever.
 *              Also for a stripe whose upload broke off: it has too few fragments, and no row names it
 *     foreign  a layout change took it from this host
 *     later    an owner that may have it did not answer, or the disk is full
 *     lost     every owner answered and none has a good copy; it stays queued, and shows in `status`
 */
import { hasCode } from '../../../proto/error.ts';
import type { ChunkId, HostId } from '../../../proto/ids.ts';
import { minuteMs } from '../../../proto/units.ts';
import { boundedMap } from '../../base/bounded-map.ts';
import { mapLimit } from '../../base/map-limit.ts';
import type { Members } from '../../membership/port.ts';
import type { Ring } from '../../ring/port.ts';
import type { Clock, Log } from '../../runtime/ports.ts';
import { reportUnexpected } from '../../runtime/unexpected.ts';
import type { References } from '../gc/reference.ts';
import { idsPerMessageMax, repairBatchMax, repairCountEveryMs, repairInFlightMax } from '../limits.ts';
import type { ChunkFiles } from '../local/chunk-files.ts';
import { putRepaired } from '../local/paced-files.ts';
import type { BufferPool } from '../pacing/buffer-pool.ts';
import { gate } from '../pacing/gate.ts';
import type { Pace } from '../pacing/pace.ts';
import { recentRate } from '../pacing/recent-rate.ts';
import type { Judges } from '../port.ts';
import type { Ask } from '../replica/ask.ts';
import type { GetChunk } from '../replica/get-chunk.ts';
import type { Danger, RepairQueue } from './repair-queue.ts';

type RepairOutcome = 'have' | 'unused' | 'foreign' | 'later' | 'lost';

export interface Repair {
  /**
   * Tries each once, several at a time, and never throws for one chunk's sake. `settled` hears the bytes of each that need
   * not be tried again.
   */
  mend(
    ids: readonly ChunkId[],
    signal: AbortSignal,
    settled?: (bytes: number) => void,
  ): Promise<ReadonlyMap<ChunkId, RepairOutcome>>;
  /** Works off what is due in the queue, most endangered first. */
  work(signal: AbortSignal): Promise<void>;
  /** Since the start. */
  readonly repairedBytes: number;
  readonly repairedChunks: number;
  /** The mean of some that found no disk to take them. */
  readonly waitingChunkBytes: number | undefined;
  /** Over the last minute. */
  readonly bytesPerSecond: number;
  /** For so long nothing of what is queued could be done. */
  readonly stuckMs: number;
}

interface RepairParts {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly log: Log;
  readonly ring: Ring;
  readonly members: Members;
  readonly ask: Ask;
  readonly files: ChunkFiles;
  readonly getChunk: GetChunk;
  readonly references: References;
  readonly judges: Judges;
  readonly queue: RepairQueue;
  readonly pace: Pace;
  readonly buffers: BufferPool;
  /** Hosts whose shares together are a good copy. Default 1. */
  needed?(id: ChunkId): number;
}

export const repair = (parts: RepairParts): Repair => {
  const { clock, log, ring, files, buffers, getChunk, references, queue } = parts;
  let [repairedBytes, repairedChunks] = [0, 0];
  const rate = recentRate(clock);
  const inFlightMax = repairInFlightMax(files.directories.length);
  /** Shared by the queue and the sync of a layout. */
  const places = gate(inFlightMax);
  let logged = { atMs: Number.NEGATIVE_INFINITY, chunks: 0, bytes: 0 };
  let stuckSinceMs: number | undefined;

  /** The bytes that it copied, if it is here. It is read and not looked up, so that a damaged copy counts as none. */
  const keepOwn = async (id: ChunkId, signal: AbortSignal): Promise<number | undefined> => {
    const here = await files
      .read(id, buffers)
      .catch(reportUnexpected({ log }, 'read a chunk before its repair', 'DAMAGED'));
    if (!here) return undefined;
    try {
      if (await files.has(id)) return 0;
      // Only a retired directory has it: into another one, while it can still be read.
      await putRepaired(parts, id, here, signal);
      return here.length;
    } finally {
      buffers.give(here);
    }
  };

  /** Stripes that were dropped as unfinished. Asking for their fragments again would make the other owners queue them again. */
  const dropped = boundedMap<ChunkId, true>(idsPerMessageMax);

  /** True if it has references, and no row names any of them. Those of an upload that broke off stay for ten minutes or more. */
  const isUnfinishedStripe = async (id: ChunkId): Promise<boolean> => {
    if ((parts.needed?.(id) ?? 1) === 1) return false;
    let hasUser = false;
    for await (const [user, { claim }] of references.of(id)) {
      const judge = claim && parts.judges.get(claim.of);
      if (!claim || !judge || (await judge(claim, user, null))) return false;
      hasUser = true;
    }
    return hasUser;
  };

  const waitingBytes = new Map<ChunkId, number>();

  /** A host without a disk has no chunks of its own to tell how large they are. */
  const noteLength = async (id: ChunkId): Promise<void> => {
    const hasDisk = files.directories.some(({ retired }) => retired === undefined);
    if (hasDisk || waitingBytes.has(id) || waitingBytes.size >= repairBatchMax) return;
    for await (const [, { length }] of references.of(id)) {
      waitingBytes.set(id, length / (parts.needed?.(id) ?? 1));
      return;
    }
  };

  /** A number means `have`, and is the bytes that it took. */
  const attempt = async (id: ChunkId, signal: AbortSignal): Promise<RepairOutcome | number> => {
    if (!ring.owners(ring.partitionOf(id)).includes(ring.self)) return 'foreign';
    try {
      const copied = await keepOwn(id, signal);
      if (copied !== undefined) return copied;
      // References without a quorum must not cost a chunk its copies. If it is garbage, it is collected later.
      if (
        (await references.any(id).catch(reportUnexpected({ log }, 'read the references of a chunk'))) ===
        false
      )
        return 'unused';
      if (dropped.has(id) && (await isUnfinishedStripe(id))) return 'unused';
      return await getChunk.restore(id, signal);
    } catch (thrown) {
      if (hasCode(thrown, 'DAMAGED')) {
        if (
          !(await isUnfinishedStripe(id).catch(
            reportUnexpected({ log }, 'tell whether a stripe is unfinished'),
          ))
        )
          return 'lost';
        dropped.set(id, true);
        return 'unused';
      }
      log.debug('a chunk could not be repaired yet', { chunk: id, thrown });
      await noteLength(id).catch(reportUnexpected({ log }, 'read the length of a chunk'));
      return 'later';
    }
  };

  const mend = async (
    ids: readonly ChunkId[],
    signal: AbortSignal,
    settled?: (bytes: number) => void,
    fetched?: (id: ChunkId) => Promise<void>,
  ): Promise<ReadonlyMap<ChunkId, RepairOutcome>> => {
    const outcomes = new Map<ChunkId, RepairOutcome>();
    const mendOne = async (id: ChunkId): Promise<void> => {
      const outcome = await places.run(() => attempt(id, signal), signal);
      const bytes = typeof outcome === 'number' ? outcome : 0;
      outcomes.set(id, typeof outcome === 'number' ? 'have' : outcome);
      if (outcome !== 'later') settled?.(bytes);
      if (bytes === 0) return;
      rate.add(bytes);
      repairedBytes += bytes;
      repairedChunks += 1;
      await fetched?.(id);
    };
    rate.add(0);
    await mapLimit(ids, inFlightMax, mendOne, signal);
    if (repairedChunks > logged.chunks && clock.monotonicMs() - logged.atMs >= minuteMs) {
      log.info('chunks were repaired', {
        chunks: repairedChunks - logged.chunks,
        bytes: repairedBytes - logged.bytes,
      });
      logged = { atMs: clock.monotonicMs(), chunks: repairedChunks, bytes: repairedBytes };
    }
    return outcomes;
  };

  return {
    mend,
    get repairedBytes() {
      return repairedBytes;
    },
    get repairedChunks() {
      return repairedChunks;
    },
    get waitingChunkBytes() {
      const { size } = waitingBytes;
      return size > 0 ? waitingBytes.values().reduce((sum, bytes) => sum + bytes) / size : undefined;
    },
    get bytesPerSecond() {
      return rate.perSecond();
    },
    get stuckMs() {
      const { missing, damaged } = queue.counts;
      return stuckSinceMs === undefined || missing + damaged === 0 ? 0 : clock.monotonicMs() - stuckSinceMs;
    },
    async work(signal) {
      const survey = async (ids: readonly ChunkId[]): Promise<void> =>
        queue.mark(await copiesElsewhere(parts, ids, signal));
      for (;;) {
        const unknown = queue.due(idsPerMessageMax, 'unknown');
        if (unknown.length > 0) {
          await survey(unknown);
          continue;
        }
        const ids = queue.due(repairBatchMax);
        // A read can also repair a chunk, and so empty the queue.
        if (queue.counts.missing + queue.counts.damaged === 0) stuckSinceMs = undefined;
        if (ids.length === 0) return;
        const arrived: ChunkId[] = [];
        let [countedAtMs, counted] = [clock.monotonicMs(), 0];
        const outcomes = await mend(ids, signal, undefined, async (id) => {
          arrived.push(id);
          if (clock.monotonicMs() - countedAtMs < repairCountEveryMs) return;
          const fresh = arrived.slice(counted);
          [countedAtMs, counted] = [clock.monotonicMs(), arrived.length];
          await queue.done(fresh);
        });
        const done: ChunkId[] = [];
        for (const [id, outcome] of outcomes)
          if (outcome === 'later' || outcome === 'lost') queue.rest(id);
          else done.push(id);
        stuckSinceMs = done.length > 0 ? undefined : (stuckSinceMs ?? clock.monotonicMs());
        // One that has left the queue may be in it again, for new damage.
        const gone = new Set(arrived.slice(0, counted));
        await queue.done(done.filter((id) => !gone.has(id)));
        // What failed is looked at anew before its next turn: copies come and go.
        await survey(ids.filter((id) => !done.includes(id)));
        if (ids.length < repairBatchMax) return;
      }
    },
  };
};

/** Asks all other owners that can be reached; who does not answer has none. */
const copiesElsewhere = async (
  {
    log,
    ring,
    members,
    ask,
    needed = () => 1,
  }: Pick<RepairParts, 'log' | 'ring' | 'members' | 'ask' | 'needed'>,
  ids: readonly ChunkId[],
  signal: AbortSignal,
): Promise<ReadonlyMap<ChunkId, Danger>> => {
  const byOwner = new Map<HostId, ChunkId[]>();
  for (const id of ids)
    for (const host of ring.owners(ring.partitionOf(id)))
      if (host !== ring.self && members.isReachable(host)) {
        const asked = byOwner.get(host) ?? [];
        byOwner.set(host, asked);
        asked.push(id);
      }
  const copies = new Map<ChunkId, number>(ids.map((id) => [id, 0]));
  await Promise.all(
    Array.from(byOwner, async ([host, asked]) => {
      const answer = await ask(host, 'have', { ids: asked }, signal).catch(
        reportUnexpected({ log }, 'ask an owner for its chunks'),
      );
      asked.forEach((id, index) => {
        if (answer?.have[index]) copies.set(id, (copies.get(id) ?? 0) + 1);
      });
    }),
  );
  return new Map(
    Array.from(copies, ([id, count]) => {
      const spare = count - needed(id);
      return [id, spare < 0 ? 'none' : spare === 0 ? 'one' : 'several'];
    }),
  );
};
