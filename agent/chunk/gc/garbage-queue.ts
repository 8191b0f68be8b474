/**
 * Chunks on this host that were seen without a reference, oldest first. An entry is only a reason to look again:
 * the collector reads the references anew before it deletes, so a wrong or lost entry costs no data.
 *
 *     0               chunks and bytes of all entries
 *     1 | id          time and bytes
 *     2 | time | id   the same
 */
import { codec } from '../../../proto/codec.ts';
import type { ChunkId } from '../../../proto/ids.ts';
import { fromHex, toHex } from '../../base/bytes.ts';
import type { KeyValue, KeyValueReader, KeyValueWriter } from '../../store/key-value.ts';
import { idsPerMessageMax } from '../limits.ts';

export interface Garbage {
  readonly id: ChunkId;
  /** In the collector's running time. */
  readonly sinceMs: number;
  readonly bytes: number;
}

interface Totals {
  readonly chunks: number;
  readonly bytes: number;
}

export interface GarbageQueue {
  get(id: ChunkId): Garbage | undefined;
  /** Replaces earlier entries of the same chunks. */
  add(entries: readonly Garbage[]): Promise<void>;
  /** An entry that was replaced meanwhile stays. */
  remove(entries: readonly Garbage[]): Promise<void>;
  /** The entries up to that time. */
  pages(untilMs: number): Iterable<Garbage[]>;
  /** 0 if it is empty. */
  newestMs(): number;
  totals(): Totals;
}

const entryCodec = codec<[sinceMs: number, bytes: number]>('garbage entry');
const totalsCodec = codec<Totals>('garbage totals');
const idBytes = 32;
const totalsKey = Uint8Array.of(0);
const idKey = (id: ChunkId): Uint8Array => fromHex(`01${id}`);
const timeKey = (ms: number, rest = ''): Uint8Array =>
  fromHex(`02${ms.toString(16).padStart(12, '0')}${rest}`);

const entryOf = ({ key, value }: { readonly key: Uint8Array; readonly value: Uint8Array }): Garbage => {
  const [sinceMs, bytes] = entryCodec.decode(value);
  return { id: toHex(key.subarray(-idBytes)) as ChunkId, sinceMs, bytes };
};

const entryIn = (reader: KeyValueReader, id: ChunkId): Garbage | undefined => {
  const key = idKey(id);
  const value = reader.get(key);
  return value && entryOf({ key, value });
};

const totalsIn = (reader: KeyValueReader): Totals => {
  const value = reader.get(totalsKey);
  return value ? totalsCodec.decode(value) : { chunks: 0, bytes: 0 };
};

const write = (writer: KeyValueWriter, { id, sinceMs, bytes }: Garbage, by: 1 | -1): void => {
  for (const key of [idKey(id), timeKey(sinceMs, id)])
    if (by > 0) writer.put(key, entryCodec.encode([sinceMs, bytes]));
    else writer.delete(key);
  const before = totalsIn(writer);
  writer.put(totalsKey, totalsCodec.encode({ chunks: before.chunks + by, bytes: before.bytes + by * bytes }));
};

export const garbageQueue = (store: KeyValue): GarbageQueue => ({
  get: (id) => entryIn(store, id),
  totals: () => totalsIn(store),
  add: (entries) =>
    store.transact((writer) => {
      for (const entry of entries) {
        const known = entryIn(writer, entry.id);
        if (known) write(writer, known, -1);
        write(writer, entry, 1);
      }
    }),
  remove: (entries) =>
    store.transact((writer) => {
      for (const { id, sinceMs } of entries) {
        const known = entryIn(writer, id);
        if (known?.sinceMs === sinceMs) write(writer, known, -1);
      }
    }),
  *pages(untilMs) {
    if (untilMs < 0) return;
    const to = timeKey(Math.floor(untilMs) + 1);
    for (let from = timeKey(0); ;) {
      const page = Array.from(store.range({ from, to, limit: idsPerMessageMax }), entryOf);
      const last = page.at(-1);
      if (!last) return;
      yield page;
      from = timeKey(last.sinceMs, `${last.id}00`);
    }
  },
  newestMs: () =>
    Array.from(store.range({ from: timeKey(0), reverse: true, limit: 1 }), entryOf)[0]?.sinceMs ?? 0,
});
