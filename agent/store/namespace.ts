/** One store, many parts of the agent: each sees only the keys under its own prefix, and commits with the others. */
import type { KeyRange, KeyValue, KeyValueReader, KeyValueWriter } from './key-value.ts';

const afterSlash = '/'.charCodeAt(0) + 1;

class Reader<Below extends KeyValueReader> implements KeyValueReader {
  protected readonly below: Below;
  private readonly prefix: Uint8Array;

  constructor(below: Below, prefix: Uint8Array) {
    this.below = below;
    this.prefix = prefix;
  }

  get(key: Uint8Array): Uint8Array | undefined {
    return this.below.get(this.inside(key));
  }

  range({ from, to, ...rest }: KeyRange): ReturnType<KeyValueReader['range']> {
    const { prefix } = this;
    const end = to ? this.inside(to) : prefix.with(-1, afterSlash);
    return this.outside(this.below.range({ ...rest, from: from ? this.inside(from) : prefix, to: end }));
  }

  protected inside(key: Uint8Array): Uint8Array {
    const { prefix } = this;
    const whole = new Uint8Array(prefix.length + key.length);
    whole.set(prefix);
    whole.set(key, prefix.length);
    return whole;
  }

  private *outside(entries: ReturnType<KeyValueReader['range']>) {
    for (const { key, value } of entries) yield { key: key.subarray(this.prefix.length), value };
  }
}

/** A class, as each transaction has one of its own. */
class Writer extends Reader<KeyValueWriter> implements KeyValueWriter {
  put(key: Uint8Array, value: Uint8Array): void {
    this.below.put(this.inside(key), value);
  }

  delete(key: Uint8Array): void {
    this.below.delete(this.inside(key));
  }
}

/** `name` without "/"; it costs its length and one byte of every key. `close` is the owner's: here it does nothing. */
export const sub = (store: KeyValue, name: string): KeyValue => {
  if (!/^[a-z0-9-]+$/.test(name)) throw new Error(`a namespace has a-z 0-9 -, "${name}" has others`);
  const prefix = new TextEncoder().encode(`${name}/`);
  const reader = new Reader(store, prefix);
  return {
    get: (key) => reader.get(key),
    range: (range) => reader.range(range),
    transact: (work) => store.transact((writer) => work(new Writer(writer, prefix))),
    close: async () => {},
  };
};
