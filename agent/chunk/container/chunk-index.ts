/**
 * Where each chunk of one shelf lies, in the local store. One transaction changes a chunk's entry, the digest of its ring
 * position and the usage of its container, so the three agree after any crash.
 */
import type { ChunkId } from '../../../proto/ids.ts';
import { concatBytes, toHex } from '../../base/bytes.ts';
import type { Timers } from '../../runtime/ports.ts';
import type { KeyValue, KeyValueReader, KeyValueWriter } from '../../store/key-value.ts';
import { indexPageKeys } from '../limits.ts';
import * as keys from './index-keys.ts';
import { type Location, noUsage, type Usage } from './index-keys.ts';
import { type Span, wholeRing } from './position.ts';

export interface Entry {
  readonly name: ChunkId;
  readonly location: Location;
}

export interface IndexWriter {
  get(name: ChunkId): Location | undefined;
  /** Undefined deletes the entry. A former location counts as dead, apart from the bytes that the caller will punch out. */
  set(name: ChunkId, location: Location | undefined, punchedBytes?: number): void;
  /** A usage of undefined forgets the container. */
  update(container: string, change: (usage: Usage) => Usage | undefined): void;
}

type UsageListener = (container: string, before: Usage | undefined, after: Usage | undefined) => void;

export interface ChunkIndex {
  get(name: ChunkId): Location | undefined;
  /** On disk when it resolves. */
  transact<T>(work: (writer: IndexWriter) => T): Promise<T>;
  /** In ring order. A stripe's id as `after` skips all its fragments. */
  entries(span?: Span, after?: ChunkId): AsyncIterable<Entry>;
  /** The XOR of the ids in a span, by group (`groupIn`). Its cost is bounded by the span's width. */
  sums(span: Span): Promise<ReadonlyMap<string, Uint8Array>>;
  /** Computes the digests anew from the entries, and resolves with the number of ring positions that it corrected. */
  audit(signal: AbortSignal): Promise<number>;
  /** By container. A change replaces the object. */
  readonly usages: ReadonlyMap<string, Usage>;
  /** Called with each change of `usages`. */
  onUsage(listener: UsageListener): void;
}

export const isSameLocation = (a: Location | undefined, b: Location): boolean =>
  a?.container === b.container && a.at === b.at;

const locationIn = (reader: KeyValueReader, key: Uint8Array): Location | undefined => {
  const value = reader.get(key);
  return value && keys.decodeLocation(value);
};

const indexWriter = (writer: KeyValueWriter, changed: Map<string, Usage | undefined>): IndexWriter => {
  const update: IndexWriter['update'] = (container, change) => {
    const isChanged = changed.has(container);
    const before = isChanged
      ? changed.get(container)
      : keys.decodeUsage(writer.get(keys.usageKey(container)));
    changed.set(container, change(before ?? noUsage));
  };
  const count = ({ container, length }: Location, by: 1 | -1, deadBytes: number): void =>
    update(container, (usage) => ({
      ...usage,
      chunks: usage.chunks + by,
      bytes: usage.bytes + by * length,
      deadBytes: usage.deadBytes + deadBytes,
    }));
  const toggleSum = (entry: Uint8Array): void => {
    const key = keys.sumKeyOf(entry);
    const sum = keys.xorInto(Uint8Array.from(keys.idIn(entry)), writer.get(key) ?? new Uint8Array());
    if (keys.isZero(sum)) writer.delete(key);
    else writer.put(key, sum);
  };
  return {
    update,
    get: (name) => locationIn(writer, keys.entryKey(name)),
    set(name, location, punchedBytes = 0) {
      const key = keys.entryKey(name);
      const former = locationIn(writer, key);
      if (former) count(former, -1, former.at === 0 ? 0 : former.length - punchedBytes);
      if (location) count(location, 1, 0);
      if (location) writer.put(key, keys.encodeLocation(location));
      else if (former) writer.delete(key);
      if (!former !== !location) toggleSum(key);
    },
  };
};

const rangeOf = (kind: number, { from, to }: Span): { from: Uint8Array; to: Uint8Array } => ({
  from: keys.keyAt(kind, from),
  to: keys.keyAt(kind, to),
});

/** The digests in a span that differ from what its entries give, with their right values. */
const wrongSums = (reader: KeyValueReader, span: Span): [key: Uint8Array, sum: Uint8Array][] => {
  const sums = new Map<string, { readonly right: Uint8Array; stored: Uint8Array }>();
  const sumAt = (key: Uint8Array): { readonly right: Uint8Array; stored: Uint8Array } => {
    const hex = toHex(key);
    const found = sums.get(hex) ?? {
      right: new Uint8Array(keys.idBytes),
      stored: new Uint8Array(keys.idBytes),
    };
    sums.set(hex, found);
    return found;
  };
  for (const { key } of reader.range(rangeOf(keys.entryKind, span)))
    keys.xorInto(sumAt(keys.sumKeyOf(key)).right, keys.idIn(key));
  for (const { key, value } of reader.range(rangeOf(keys.sumKind, span)))
    sumAt(key).stored = Uint8Array.from(value);
  return [...sums].flatMap(([hex, { right, stored }]) =>
    Buffer.compare(right, stored) === 0 ? [] : [[Buffer.from(hex, 'hex'), right]],
  );
};

export const openChunkIndex = (store: KeyValue, timers: Pick<Timers, 'sleep'>): ChunkIndex => {
  const usages = new Map<string, Usage>();
  for (const { key, value } of store.range(rangeOf(keys.usageKind, wholeRing)))
    usages.set(keys.containerIn(key), keys.decodeUsage(value));
  const usageListeners: UsageListener[] = [];

  let keysSinceRest = 0;
  /** Pages of decoded keys. Lets other work run between them, also when many short spans are read in a row. */
  async function* pages<T>(
    range: { from: Uint8Array; to: Uint8Array },
    decode: (key: Uint8Array, value: Uint8Array) => T,
  ): AsyncGenerator<T[]> {
    for (let { from } = range; ;) {
      const page: T[] = [];
      for (const { key, value } of store.range({ from, to: range.to, limit: indexPageKeys })) {
        if (page.push(decode(key, value)) === indexPageKeys) from = concatBytes(key, Uint8Array.of(0));
      }
      if (page.length > 0) yield page;
      keysSinceRest += page.length + 4;
      if (keysSinceRest >= indexPageKeys) {
        keysSinceRest = 0;
        await timers.sleep(0);
      }
      if (page.length < indexPageKeys) return;
    }
  }

  /** The span from `from` that has about a page of keys of each kind. */
  const auditSpan = (from: number): Span => {
    const ends = [keys.entryKind, keys.sumKind].map((kind) => {
      const page = [...store.range({ ...rangeOf(kind, { ...wholeRing, from }), limit: indexPageKeys })];
      const last = page[indexPageKeys - 1];
      return last ? keys.positionIn(last.key) + 1 : wholeRing.to;
    });
    return { from, to: Math.min(...ends) };
  };

  return {
    usages,
    onUsage: (listener) => void usageListeners.push(listener),
    get: (name) => locationIn(store, keys.entryKey(name)),
    async transact(work) {
      const changed = new Map<string, Usage | undefined>();
      const result = await store.transact((writer) => {
        const done = work(indexWriter(writer, changed));
        for (const [container, usage] of changed)
          if (usage) writer.put(keys.usageKey(container), keys.encodeUsage(usage));
          else writer.delete(keys.usageKey(container));
        return done;
      });
      for (const [container, usage] of changed) {
        for (const listener of usageListeners) listener(container, usages.get(container), usage);
        if (usage) usages.set(container, usage);
        else usages.delete(container);
      }
      return result;
    },
    async *entries(span = wholeRing, after) {
      if (usages.size === 0) return;
      const range = rangeOf(keys.entryKind, span);
      const next = after && concatBytes(keys.entryKey(after), Uint8Array.of(0xff));
      if (next && Buffer.compare(next, range.to) >= 0) return;
      if (next && Buffer.compare(next, range.from) > 0) range.from = next;
      const decode = (key: Uint8Array, value: Uint8Array): Entry => ({
        name: keys.nameIn(key),
        location: keys.decodeLocation(value),
      });
      for await (const page of pages(range, decode)) yield* page;
    },
    async sums(span) {
      const sums = new Map<string, Uint8Array>();
      const add = (key: Uint8Array, value: Uint8Array): void => {
        const group = keys.groupIn(key);
        sums.set(group, keys.xorInto(sums.get(group) ?? new Uint8Array(keys.idBytes), value));
      };
      if (usages.size > 0) await Array.fromAsync(pages(rangeOf(keys.sumKind, span), add));
      return sums;
    },
    async audit(signal) {
      let corrected = 0;
      for (let from = 0; from < wholeRing.to; await timers.sleep(1, signal)) {
        const span = auditSpan(from);
        from = span.to;
        if (wrongSums(store, span).length === 0) continue;
        corrected += await store.transact((writer) => {
          const wrong = wrongSums(writer, span);
          for (const [key, sum] of wrong)
            if (keys.isZero(sum)) writer.delete(key);
            else writer.put(key, sum);
          return wrong.length;
        });
      }
      return corrected;
    },
  };
};
