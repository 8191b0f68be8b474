/**
 * Gets a whole chunk from any k fragments of its stripe: those here, and as many others at once as are wanting. One that
 * fails, or is slow, is replaced by another; parity only where a host with data is slow or gone, for it must be computed.
 *
 *     here ──> k - here under way ──(one fails, or takes too long)──> one more ──> k are here ──> decode, verify
 *
 * Where too few of those who should have one have a good one, all others are asked for any, as for whole chunks (`get-chunk.ts`):
 * who held it before keeps its fragments until the holders of now have read theirs.
 */

import { hasCode, ShoalError } from '../../../proto/error.ts';
import type { ChunkId, HostId } from '../../../proto/ids.ts';
import { boundedMap } from '../../base/bounded-map.ts';
import type { Members } from '../../membership/port.ts';
import { type RetryRuntime, retry } from '../../runtime/retry.ts';
import { abortReason } from '../abort-reason.ts';
import { hintsMax, paritySlowdown, repairHedgeTimes, strangersAskedMax } from '../limits.ts';
import type { ChunkFiles } from '../local/chunk-files.ts';
import { putRepaired } from '../local/paced-files.ts';
import { type BufferPool, unpooled } from '../pacing/buffer-pool.ts';
import type { Pace } from '../pacing/pace.ts';
import { type GetChunk, nowhere } from '../replica/get-chunk.ts';
import { latency } from '../replica/latency.ts';
import type { Purpose, Transfer } from '../replica/transfer.ts';
import { whileLayoutIsStale } from '../stale-layout.ts';
import { decodeStripe, eachFragmentFile } from './coding.ts';
import { type Fragment, fragmentIn } from './fragment.ts';
import { fragmentName, knownCode } from './name.ts';
import type { StripeRing } from './place.ts';

interface Source {
  readonly index: number;
  readonly host: HostId;
}

/** Takes over a pooled buffer, and gives it back once the chunk is decoded. */
type Hold = (file: Uint8Array) => Uint8Array;

export const getStripe = ({
  runtime,
  ring,
  members,
  fragments,
  transfer,
  buffers,
  pace,
  missing,
  bad,
}: {
  readonly runtime: RetryRuntime;
  readonly ring: StripeRing;
  readonly members: Members;
  readonly fragments: ChunkFiles;
  readonly transfer: Transfer;
  readonly buffers: BufferPool;
  readonly pace: Pace;
  /** This host's share is not whole, and here are the bytes. */
  missing(stripe: ChunkId, bytes: Uint8Array): void;
  /** That host's fragment did not arrive whole. */
  bad(host: HostId, stripe: ChunkId): void;
}): GetChunk => {
  const speeds = { read: latency(runtime.clock), repair: latency(runtime.clock) };
  const hints = boundedMap<ChunkId, HostId>(hintsMax);

  const indexesOf = (stripe: ChunkId): number[] => {
    const { data, parity } = knownCode(stripe);
    return Array.from({ length: data + parity }, (_, index) => index);
  };
  const sourcesOf = (stripe: ChunkId, index: number): Source[] => {
    const hinted = hints.get(stripe);
    const hosts = new Set([...ring.holders(stripe, index), ...(hinted ? [hinted] : [])]);
    return [...hosts].filter((host) => host !== ring.self).map((host) => ({ index, host }));
  };
  /** Those who should have one, the likely fast first; the unreachable last, not never, for gossip may be behind. */
  const ranked = (stripe: ChunkId, what: Purpose): Source[] => {
    const { data } = knownCode(stripe);
    const cost = ({ index, host }: Source): number =>
      speeds[what].meanMs(host) * (index < data ? 1 : paritySlowdown);
    const rank = (a: Source, b: Source): number =>
      Number(members.isReachable(b.host)) - Number(members.isReachable(a.host)) || cost(a) - cost(b);
    return indexesOf(stripe)
      .flatMap((index) => sourcesOf(stripe, index))
      .sort(rank);
  };
  /** Whoever may have held it before. */
  const strangers = (stripe: ChunkId): Source[] =>
    members
      .list()
      .filter(({ hostId }) => hostId !== ring.self && members.isReachable(hostId))
      .slice(0, strangersAskedMax)
      .flatMap(({ hostId }) => indexesOf(stripe).map((index) => ({ index, host: hostId })));

  const from = async (
    stripe: ChunkId,
    { index, host }: Source,
    signal: AbortSignal,
    what: Purpose,
    hold: Hold,
  ): Promise<Fragment> => {
    const startMs = runtime.clock.monotonicMs();
    const name = fragmentName(stripe, index);
    try {
      const fragment = fragmentIn(name, hold(await transfer.get(host, name, signal, buffers, what)));
      if (!fragment) throw new ShoalError('DAMAGED', `Cannot read fragment ${name}: it came damaged`);
      speeds[what].note(host, runtime.clock.monotonicMs() - startMs);
      return fragment;
    } catch (thrown) {
      if (signal.aborted) speeds[what].noteOvertaken(host, runtime.clock.monotonicMs() - startMs);
      else if (hasCode(thrown, 'DAMAGED')) bad(host, stripe);
      throw thrown;
    }
  };

  /** What is here; a damaged one was set aside and queued by the files' own listener. */
  const here = async (
    stripe: ChunkId,
    hold: Hold,
    failures: unknown[],
    indexes: readonly number[] = ring.dueOf(stripe, ring.self),
  ): Promise<Map<number, Fragment>> => {
    const found = new Map<number, Fragment>();
    for (const index of indexes) {
      const name = fragmentName(stripe, index);
      const file = await fragments.read(name, buffers).catch((thrown: unknown) => void failures.push(thrown));
      const fragment = file && fragmentIn(name, hold(file));
      if (fragment) found.set(index, fragment);
    }
    return found;
  };

  /** Any k. Asks each source once, and those that become one meanwhile. */
  const gather = async (
    stripe: ChunkId,
    signal: AbortSignal,
    what: Purpose,
    hold: Hold,
  ): Promise<Map<number, Fragment>> => {
    const { data } = knownCode(stripe);
    const localFailures: unknown[] = [];
    const found = await here(stripe, hold, localFailures);
    const asked = new Set<string>();
    const failures: unknown[] = [];
    const stop = new AbortController();
    const outcome = Promise.withResolvers<void>();
    const hedges = new Set<() => void>();
    let running = 0;
    let over = false;
    /** Those who should have it have too little. */
    let isWide = false;
    const abort = (): void => outcome.reject(abortReason(signal));

    const start = (source: Source): void => {
      asked.add(`${source.index} ${source.host}`);
      running += 1;
      const isStranger = isWide;
      const hedgeMs = speeds[what].hedgeMs(source.host) * (what === 'repair' ? repairHedgeTimes : 1);
      const cancel = runtime.timers.after(hedgeMs, () => void startNext());
      hedges.add(cancel);
      const settle = (): void => {
        cancel();
        hedges.delete(cancel);
        running -= 1;
        if (!over) look();
      };
      from(stripe, source, stop.signal, what, hold).then(
        (fragment) => {
          found.set(source.index, fragment);
          settle();
        },
        (thrown: unknown) => {
          // A reader is not told that it is lost while one who may have it is silent; a repair waits for none of those.
          if (!isStranger || what === 'read') failures.push(thrown);
          settle();
        },
      );
    };
    const startNext = (): boolean => {
      const next = over
        ? undefined
        : (isWide ? strangers(stripe) : ranked(stripe, what)).find(
            ({ index, host }) => !found.has(index) && !asked.has(`${index} ${host}`),
          );
      if (next) start(next);
      return next !== undefined;
    };
    const look = (): void => {
      if (found.size >= data) {
        outcome.resolve();
        return;
      }
      while (found.size + running < data && startNext());
      if (running > 0) return;
      // A local disk that does not answer may hold a fragment, but must not end the search early.
      if (isWide) failures.push(...localFailures);
      const verdict = nowhere(stripe, failures, ring.owners(ring.partitionOf(stripe)).length);
      if (isWide || !hasCode(verdict, 'DAMAGED')) outcome.reject(verdict);
      else widen().catch(outcome.reject);
    };
    const widen = async (): Promise<void> => {
      isWide = true;
      for (const [index, fragment] of await here(stripe, hold, localFailures, indexesOf(stripe)))
        found.set(index, fragment);
      if (!over) look();
    };
    signal.addEventListener('abort', abort, { once: true });
    if (signal.aborted) abort();
    else look();
    try {
      await outcome.promise;
      return found;
    } finally {
      over = true;
      signal.removeEventListener('abort', abort);
      for (const cancel of hedges) cancel();
      stop.abort();
    }
  };

  /** In a buffer that the caller gives back. */
  const whole = async (stripe: ChunkId, signal: AbortSignal, what: Purpose): Promise<Uint8Array> => {
    using held = new DisposableStack();
    const found = await gather(stripe, signal, what, (file) => {
      // A fragment may come after the others have been decoded.
      if (held.disposed) buffers.give(file);
      else held.adopt(file, buffers.give);
      return file;
    });
    const [{ length } = { length: 0 }] = found.values();
    const parts = new Map([...found].map(([index, part]) => [index, part.bytes]));
    const bytes = await decodeStripe(buffers, stripe, parts, length);
    if (bytes) return bytes;
    throw new ShoalError(
      'DAMAGED',
      `Cannot read stripe ${stripe}: its fragments are intact but do not match its hash`,
    );
  };

  const elsewhere = (...which: Parameters<typeof whole>): Promise<Uint8Array> =>
    retry(runtime, whileLayoutIsStale(which[1]), () => whole(...which));

  const lacking = async (stripe: ChunkId): Promise<number[]> => {
    const due = ring.dueOf(stripe, ring.self);
    const has = await Promise.all(due.map((index) => fragments.has(fragmentName(stripe, index))));
    return due.filter((_, at) => !has[at]);
  };

  return {
    // A part lies in several fragments.
    part: async () => false,
    /** After a layout change another host still has the very fragment: that is one to fetch in place of k. */
    async restore(stripe, signal) {
      const put = (name: ChunkId, file: Uint8Array): Promise<void> =>
        putRepaired({ files: fragments, pace }, name, file, signal);
      let fetched = 0;
      const computed: number[] = [];
      for (const index of await lacking(stripe)) {
        const name = fragmentName(stripe, index);
        const sources = sourcesOf(stripe, index).filter(({ host }) => members.isReachable(host));
        let file: Uint8Array | undefined;
        for (const { host } of sources)
          file ??= await transfer.get(host, name, signal, buffers, 'repair').catch(() => undefined);
        if (file) await put(name, file).finally(() => buffers.give(file));
        else computed.push(index);
        fetched += file?.length ?? 0;
      }
      if (computed.length === 0) return fetched;
      const bytes = await elsewhere(stripe, signal, 'repair');
      await eachFragmentFile(buffers, { stripe, bytes }, computed, put).finally(() => buffers.give(bytes));
      return fetched + bytes.length;
    },
    hint(stripe, host) {
      hints.set(stripe, host);
    },
    async anywhere(stripe, signal, callersBuffers) {
      const bytes = await elsewhere(stripe, signal, 'read');
      if ((await lacking(stripe)).length > 0) missing(stripe, Buffer.from(bytes));
      return callersBuffers ? bytes : unpooled(buffers, bytes);
    },
  };
};
