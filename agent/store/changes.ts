/**
 * Changes that stand over a store which does not have them yet: what is read here has them, what is below has not.
 *
 * Most are asked by key alone, so they are put in order only when someone reads a range.
 */

import { checkKey, compareKeys, hashOf } from './key.ts';
import type { KeyRange, KeyValueReader, KeyValueWriter } from './key-value.ts';

export interface Change {
  readonly key: Uint8Array;
  /** Undefined: deleted. */
  readonly value: Uint8Array | undefined;
}

export class Changes implements KeyValueWriter {
  private readonly below: KeyValueReader;
  /** By the hash of their key; where another key has that, by the next number that none has. */
  private readonly slots = new Map<number, Change>();
  /** What stood in each slot that the running attempt has written, in the order of writing. */
  private replaced: { readonly slot: number; readonly change: Change | undefined }[] | undefined;

  constructor(below: KeyValueReader) {
    this.below = below;
  }

  get(key: Uint8Array): Uint8Array | undefined {
    const found = this.slots.get(this.slotOf(key));
    return found ? found.value : this.below.get(key);
  }

  range(range: KeyRange): ReturnType<KeyValueReader['range']> {
    const { from, to, reverse } = range;
    const within = this.latest()
      .filter(({ key }) => (!from || compareKeys(key, from) >= 0) && (!to || compareKeys(key, to) < 0))
      .sort((a, b) => compareKeys(a.key, b.key));
    if (within.length === 0) return this.below.range(range);
    return merge(reverse ? within.reverse() : within, this.below, range);
  }

  put(key: Uint8Array, value: Uint8Array | undefined): void {
    const slot = this.slotOf(checkKey(key));
    this.replaced?.push({ slot, change: this.slots.get(slot) });
    this.slots.set(slot, { key, value });
  }

  delete(key: Uint8Array): void {
    this.put(key, undefined);
  }

  /** The last one of each key. */
  latest(): Change[] {
    return [...this.slots.values()];
  }

  /** Where `work` throws, what it has changed is taken back. */
  attempt<T>(work: (writer: KeyValueWriter) => T): T {
    this.replaced = [];
    try {
      return work(this);
    } catch (thrown) {
      for (const { slot, change } of this.replaced.reverse())
        if (change) this.slots.set(slot, change);
        else this.slots.delete(slot);
      throw thrown;
    } finally {
      this.replaced = undefined;
    }
  }

  private slotOf(key: Uint8Array): number {
    for (let slot = hashOf(key); ; slot++) {
      const found = this.slots.get(slot);
      if (!found || compareKeys(found.key, key) === 0) return slot;
    }
  }
}

/** Changes, in the order of the range, among what is below them. */
export function* merge(changes: Iterable<Change>, below: KeyValueReader, range: KeyRange) {
  const { limit = Infinity, ...whole } = range;
  const isBefore = (a: Uint8Array, b: Uint8Array): boolean =>
    Math.sign(compareKeys(a, b)) === (range.reverse ? 1 : -1);
  let left = limit;
  if (left <= 0) return;
  const own = changes[Symbol.iterator]();
  let next = own.next().value as Change | undefined;
  for (const entry of below.range(whole)) {
    for (; next && isBefore(next.key, entry.key); next = own.next().value) {
      const { key, value } = next;
      if (!value) continue;
      yield { key, value };
      if (--left === 0) return;
    }
    if (next && compareKeys(next.key, entry.key) === 0) continue;
    yield entry;
    if (--left === 0) return;
  }
  for (; next; next = own.next().value) {
    const { key, value } = next;
    if (!value) continue;
    yield { key, value };
    if (--left === 0) return;
  }
}
