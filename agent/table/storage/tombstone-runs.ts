/**
 * The step from one live row to the next. A page has one entry for a long run of tombstones: the last of them, with the XOR
 * of all their marks. So owners still compare every tombstone, but send and decode none.
 *
 * A run is read once. It is remembered in spans, which later walks jump along, and a write drops the spans around its key.
 *
 *   rows    L t t t t t t t t t t t t t t L
 *   spans         |-------|-------|---|        each knows the XOR from its first tombstone up to the first of the next
 *
 * Rejected: an index of live rows on disk. Every write would pay for it, and every store would need a migration.
 */
import { boundedMap } from '../../base/bounded-map.ts';
import type { KeyRange, KeyValue, KeyValueWriter } from '../../store/key-value.ts';
import { pageScanRowsMax, runRowsMin, spanRowsMax, spansBytesMax } from '../limits.ts';
import { isRowKey, justAfter, type Place, rowKeyHeadBytes, rowsOfGroup } from './keys.ts';
import { checkRow, markOfBytes, noMark, presence, presenceOfBytes } from './row.ts';
import { readGroup, type ScanEntry } from './row-store.ts';
import { xor } from './tree.ts';

/** Keys are Latin-1 text, which sorts as their bytes do. Both are of tombstones, and `low` is below `high`. */
interface Span {
  readonly low: string;
  readonly high: string;
  /** Of the rows from `low` to `high`, without the one at which a walk leaves it. */
  readonly mark: Uint8Array;
}
/** Of one group, in the order of their keys. A walk uses only those of its direction. */
type Spans = Readonly<Record<'forward' | 'reverse', readonly Span[]>>;

const noSpans: Spans = { forward: [], reverse: [] };
const spanBytes = 250;
const textOf = (key: Uint8Array, end = key.length): string =>
  Buffer.from(key.buffer, key.byteOffset, end).toString('latin1');
const markOfAll = (entries: readonly ScanEntry[], mark = noMark): Uint8Array =>
  entries.reduce((sum, { value }) => xor(sum, markOfBytes(value)), mark);

/** The position of the first span for which `isReached` holds, as it does for all later ones. */
const search = (spans: readonly Span[], isReached: (span: Span) => boolean): number => {
  let [low, high] = [0, spans.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isReached(spans[middle] as Span)) high = middle;
    else low = middle + 1;
  }
  return low;
};

/** What is left of a range from `key` on, and behind it. */
const startingAt = (range: KeyRange, key: Uint8Array): KeyRange =>
  range.reverse ? { ...range, to: justAfter(key) } : { ...range, from: key };
const behind = (range: KeyRange, key: Uint8Array): KeyRange =>
  range.reverse ? { ...range, to: key } : { ...range, from: justAfter(key) };

/** Cuts tombstones that a walk has read into spans of equal length. */
const spansOf = (read: readonly ScanEntry[], reverse: boolean): Span[] => {
  const steps = read.length - 1;
  const length = Math.ceil(steps / Math.ceil(steps / spanRowsMax));
  const spans: Span[] = [];
  for (let at = 0; at < steps; at += length) {
    const end = Math.min(at + length, steps);
    const [low = '', high = ''] = [at, end].map((each) => textOf((read[each] as ScanEntry).key)).sort();
    spans.push({ low, high, mark: Uint8Array.from(markOfAll(read.slice(at, end))) });
  }
  return reverse ? spans.reverse() : spans;
};

export interface TombstoneRuns {
  /** Every write of a row must go through it. */
  readonly keyValue: KeyValue;
  /** The rows of one group in a range. Throws DAMAGED. */
  walk(place: Place, range: KeyRange): Iterable<ScanEntry>;
}

export interface RunSettings {
  /** Lower in the simulator, whose groups are small. At least 2. */
  readonly runRowsMin?: number;
}

export const openTombstoneRuns = (store: KeyValue, settings: RunSettings = {}): TombstoneRuns => {
  const rowsMin = settings.runRowsMin ?? runRowsMin;
  const groups = boundedMap<string, Spans>(spansBytesMax, ({ forward, reverse }) =>
    [forward, reverse].reduce((sum, all) => sum + all.length * (spanBytes + (all[0]?.low.length ?? 0)), 0),
  );
  /** The row keys of each transaction that has not ended. A walk may still see what they replace. */
  const writing = new Set<readonly Uint8Array[]>();

  const forget = (key: Uint8Array): void => {
    const group = groups.size > 0 ? textOf(key, rowKeyHeadBytes) : '';
    for (const direction of ['forward', 'reverse'] as const) {
      const known = groups.peek(group);
      if (!known) return;
      const [spans, text] = [known[direction], textOf(key)];
      const first = search(spans, ({ high }) => high >= text);
      const count = search(spans, ({ low }) => low > text) - first;
      if (count > 0) groups.set(group, { ...known, [direction]: spans.toSpliced(first, count) });
    }
  };

  const remember = (read: readonly ScanEntry[], reverse: boolean): void => {
    if (read.length < rowsMin) return;
    const added = spansOf(read, reverse);
    const [{ low }, { high }] = [added[0] as Span, added.at(-1) as Span];
    const [group, direction] = [low.slice(0, rowKeyHeadBytes), reverse ? 'reverse' : 'forward'] as const;
    const known = groups.get(group) ?? noSpans;
    const spans = known[direction];
    const first = search(spans, (span) => span.high > low);
    const count = search(spans, (span) => span.low >= high) - first;
    groups.set(group, { ...known, [direction]: spans.toSpliced(first, count, ...added) });
    for (const keys of writing) keys.forEach(forget);
  };

  /** Follows the spans from a tombstone on, within the range. The mark leaves out the tombstone at `key`, where they end. */
  const jump = (start: Uint8Array, { from, to, reverse }: KeyRange) => {
    const spans = groups.get(textOf(start, rowKeyHeadBytes))?.[reverse ? 'reverse' : 'forward'];
    if (!spans) return undefined;
    const [near, far] = reverse ? (['high', 'low'] as const) : (['low', 'high'] as const);
    const [lowest, end] = [from && textOf(from), to && textOf(to)];
    let [text, mark] = [textOf(start), noMark];
    for (let at = search(spans, (span) => span[near] >= text); ; at += reverse ? -1 : 1) {
      const span = spans[at];
      if (span?.[near] !== text || (lowest && span.low < lowest) || (end && span.high >= end)) break;
      [text, mark] = [span[far], xor(mark, span.mark)];
    }
    return mark === noMark ? undefined : { key: Buffer.from(text, 'latin1'), mark };
  };

  /** The run with which the range begins, if it still does. It ends early when it has read as much as one page may. */
  const pass = (whole: KeyRange): ScanEntry | undefined => {
    let [range, mark, rowsRead] = [whole, noMark, 0];
    for (;;) {
      const read: ScanEntry[] = [];
      let landing: ReturnType<typeof jump>;
      for (const entry of store.range(range)) {
        // One wrong bit could make a live row look like anything else.
        checkRow(entry.value);
        const present = presenceOfBytes(entry.value);
        if (present === presence.live) break;
        if (present === presence.promise) continue;
        read.push(entry);
        landing = jump(entry.key, range);
        if (landing || ++rowsRead >= pageScanRowsMax) break;
      }
      remember(read, whole.reverse ?? false);
      const last = read.at(-1);
      if (!landing) return last && { ...last, run: { mark: markOfAll(read, mark), rowsRead } };
      mark = markOfAll(read.slice(0, -1), xor(mark, landing.mark));
      range = startingAt(range, landing.key);
    }
  };

  /** A group without a live row is one run, whose mark is the group's digest. */
  const passGroup = (place: Place, range: KeyRange): ScanEntry | undefined => {
    const { from, to } = rowsOfGroup(place.partition, place.group);
    const isSame = (a?: Uint8Array, b?: Uint8Array): boolean => (a && textOf(a)) === (b && textOf(b));
    if (!isSame(range.from, from) || !isSame(range.to, to)) return undefined;
    const { rows, digest, isPartial } = readGroup(store, place);
    if (rows > 0 || isPartial) return undefined;
    const [last] = store.range({ ...range, reverse: !range.reverse, limit: 1 });
    if (!last || presenceOfBytes(last.value) !== presence.tombstone) return undefined;
    return { ...last, run: { mark: digest, rowsRead: 1 } };
  };

  function* walk(place: Place, whole: KeyRange): Generator<ScanEntry, void> {
    for (let range = whole; ;) {
      const held: ScanEntry[] = [];
      for (const entry of store.range(range)) {
        const present = presenceOfBytes(entry.value);
        if (present === presence.tombstone) {
          if (held.push(entry) === rowsMin) break;
        } else {
          if (present === presence.live && held.length > 0) yield* held.splice(0);
          yield entry;
        }
      }
      const [first] = held;
      if (!first || held.length < rowsMin) return yield* held;
      const entry = passGroup(place, range) ?? pass(startingAt(range, first.key));
      if (entry) yield entry;
      range = entry ? behind(range, entry.key) : startingAt(range, first.key);
    }
  }

  const watched = (writer: KeyValueWriter, keys: Uint8Array[]): KeyValueWriter => {
    const note = (key: Uint8Array): Uint8Array => {
      if (!isRowKey(key)) return key;
      keys.push(key);
      forget(key);
      return key;
    };
    return {
      get: (key) => writer.get(key),
      range: (range) => writer.range(range),
      put: (key, value) => writer.put(note(key), value),
      delete: (key) => writer.delete(note(key)),
    };
  };

  return {
    walk,
    keyValue: {
      get: (key) => store.get(key),
      range: (range) => store.range(range),
      transact(work) {
        const keys: Uint8Array[] = [];
        writing.add(keys);
        return store.transact((writer) => work(watched(writer, keys))).finally(() => writing.delete(keys));
      },
      close: () => store.close(),
    },
  };
};
