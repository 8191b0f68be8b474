/**
 * Uploads: one pass over the bytes, in bounded memory.
 *
 *     source --> cut (4 MiB) --> on a thread: digests, compress?, encrypt?, name --> 3 on their way: owners, debt + reference
 *
 * The debt is on disk before the reference, so an upload that dies anywhere is given back, with a claim up to its row
 * (`debt.ts`). Reference and bytes are written side by side; an owner counts when it has the bytes after the reference stands
 * (`put-chunk.ts`).
 */
import { asShoalError, ShoalError } from '../../../proto/error.ts';
import type { ChunkId } from '../../../proto/ids.ts';
import { assert } from '../../base/assert.ts';
import { mapLimit } from '../../base/map-limit.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { abortReason } from '../abort-reason.ts';
import { type DigestTexts, openDigests } from '../digest/digest.ts';
import type { HashStream } from '../digest/hash-stream.ts';
import type { Kept } from '../keepers.ts';
import {
  bufferBytesMin,
  chunkBytesMax,
  chunksInFlightMax,
  stripeBytesMin,
  uploadBuffersMax,
  uploadChunksInFlightMax,
} from '../limits.ts';
import type { BufferPool } from '../pacing/buffer-pool.ts';
import { gate } from '../pacing/gate.ts';
import { type Content, contentLength, type Piece, type WriteOptions, type Written } from '../port.ts';
import { codeOf, stripeIdOfHash } from '../stripe/name.ts';
import { cut } from './cut.ts';
import { toStoredForm } from './stored-form.ts';
import { uploadBuffers } from './upload-buffers.ts';

interface Cut {
  readonly bytes: Uint8Array;
  readonly hashed: Promise<void>;
  readonly leave: () => void;
}

/** Counts before it hands on: what is too long is refused before it is cut, hashed or sent. */
async function* bounded(
  source: AsyncIterable<Uint8Array>,
  bytesMax: number,
): AsyncGenerator<Uint8Array, void> {
  let length = 0;
  for await (const piece of source) {
    length += piece.length;
    if (length > bytesMax)
      throw new ShoalError('TOO_LARGE', `Cannot store more than ${bytesMax} bytes here`, {
        details: { bytesMax },
      });
    yield piece;
  }
}

/** `stop` ends it from without, and is aborted where it fails. Throws TOO_LARGE, ABORTED, what its source throws and what puts throw. */
export const contentWriter = ({
  clock,
  timers,
  buffers,
  copies,
  stripes,
  giveBack,
}: {
  readonly clock: Runtime['clock'];
  readonly timers: Runtime['timers'];
  readonly buffers: BufferPool;
  readonly copies: Kept;
  readonly stripes: Kept;
  giveBack(kept: Kept, user: string): Promise<void>;
}): ((
  source: AsyncIterable<Uint8Array>,
  options: WriteOptions,
  stop: AbortController,
) => Promise<Written>) => {
  const kinds = [copies, stripes];
  const long = uploadBuffers(buffers, gate(uploadBuffersMax));
  const places = gate(chunksInFlightMax);
  return async (
    source: AsyncIterable<Uint8Array>,
    options: WriteOptions,
    stop: AbortController,
  ): Promise<Written> => {
    const { user, bytesMax, vault, code, claim, diskClass, tenant } = options;
    let digests: HashStream<DigestTexts> | undefined;
    // Equal chunks of one upload (a disk image is full of zeros) travel once.
    const stored = new Map(kinds.map((kept) => [kept, new Map<ChunkId, Promise<void>>()]));
    const used = (): Kept[] => kinds.filter((kept) => stored.get(kept)?.size);
    const pending = new Set<Promise<void>>();
    const store = (kept: Kept, id: ChunkId, bytes: Uint8Array, letGo: () => void): Promise<void> => {
      const before = stored.get(kept)?.get(id);
      if (before) {
        letGo();
        return before;
      }
      const refer = async (): Promise<void> => {
        await kept.debts.add(user, [id], claim);
        await kept.references.add([{ id, length: bytes.length }], user, claim, diskClass);
      };
      const referring = refer();
      pending.add(referring);
      // A stripe at its quorum survives the loss of one host, but needs all its fragments for that of a zone.
      const wantsEveryCopy = options.wantsEveryCopy || codeOf(id) !== undefined;
      const putNow = (): Promise<void> =>
        kept.put(id, bytes, stop.signal, referring, letGo, wantsEveryCopy, diskClass ?? 'hdd');
      // Bytes that follow their reference save a request to each owner. On a busy host that is worth more than the wait.
      const isBusy = chunksInFlightMax - places.free > uploadChunksInFlightMax;
      const put = isBusy ? referring.then(putNow) : putNow();
      const done = Promise.all([put, referring]).then(() => {
        pending.delete(referring);
      });
      stored.get(kept)?.set(id, done);
      return done;
    };
    const inside = new Set<() => void>();
    const held = new Set<Uint8Array>();
    async function* pieces(): AsyncGenerator<Cut, void> {
      const world = { buffers: long, clock, timers };
      const cuts = cut(
        bounded(source, bytesMax),
        chunkBytesMax,
        stop.signal,
        world,
        options.wholeChunks,
        tenant,
      );
      for await (const bytes of cuts) {
        held.add(bytes);
        // A first piece that does not fill its buffer is also the last, as a rule.
        const mayGoOn = bytes.length === chunkBytesMax || bytes.length === bufferBytesMin;
        digests ??= openDigests(options.digests, mayGoOn ? undefined : bytes.length);
        const hashed = digests.lend(bytes);
        hashed.catch(() => {});
        // One cut piece waits here; what is on its way is bounded over all uploads.
        const leave = await places
          .enter(stop.signal, tenant)
          .catch(() => Promise.reject(abortReason(stop.signal)));
        inside.add(leave);
        yield { bytes, hashed, leave };
      }
    }
    const encodeAndStore = async ({ bytes, hashed }: Cut): Promise<Piece> => {
      // The stored form overwrites the bytes.
      await hashed;
      const { hash, storedBytes, ...form } = await toStoredForm(bytes, { vaultKey: vault?.key });
      assert(storedBytes <= bytes.length, 'the stored form of a chunk is never longer');
      const isStripe = code !== undefined && storedBytes >= stripeBytesMin;
      const id = isStripe ? stripeIdOfHash(hash, code) : hash;
      await store(isStripe ? stripes : copies, id, bytes.subarray(0, storedBytes), () => {
        held.delete(bytes);
        long.give(bytes);
      });
      return { id, length: bytes.length, ...form, ...(isStripe && { isStripe }) };
    };
    const send = async (piece: Cut): Promise<Piece> => {
      const sent = await encodeAndStore(piece).catch((thrown: unknown) => {
        // The source may hang; it must not hold up the news.
        stop.abort(asShoalError(thrown));
        throw thrown;
      });
      piece.leave();
      inside.delete(piece.leave);
      return sent;
    };
    try {
      const chunks = await mapLimit(pieces(), uploadChunksInFlightMax, send);
      assert(pending.size === 0, 'every chunk has its reference before its upload is acknowledged');
      const content: Content = { kind: 'chunks', chunks };
      const texts = await (digests ?? openDigests(options.digests, 0)).finish();
      if (!claim) for (const { debts } of used()) await debts.forgive(user);
      return { content, length: contentLength(content), digests: texts };
    } catch (thrown) {
      stop.abort(asShoalError(thrown));
      // A reference that is still being written would outlive its own deletion.
      await Promise.allSettled(pending);
      for (const kept of used()) await giveBack(kept, user);
      for (const bytes of held) long.drop(bytes);
      throw thrown;
    } finally {
      digests?.[Symbol.dispose]();
      for (const leave of inside) leave();
    }
  };
};
