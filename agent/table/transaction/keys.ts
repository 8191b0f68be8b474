import type { Key } from './port.ts';

/** Part of the stored format. More shards spread rows over more hosts, and make listing all of them slower. */
const shardCount = 16;

export const shards: readonly string[] = Array.from({ length: shardCount }, (_, index) => String(index));

export const shardOf = (id: string): string =>
  String(Buffer.from(id).reduce((sum, byte) => sum + byte, 0) % shardCount);

/** For use in a Map. */
export const keyText = (key: readonly string[]): string => JSON.stringify(key);

export const uniqueKeys = (keys: readonly Key[]): Key[] => [
  ...new Map(keys.map((key) => [keyText(key), key])).values(),
];

/** Calls `load` once for each distinct key. */
export const memoize = <K extends readonly string[], Value>(load: (key: K) => Value): ((key: K) => Value) => {
  const loaded = new Map<string, Value>();
  return (key) => {
    const value = loaded.get(keyText(key)) ?? load(key);
    loaded.set(keyText(key), value);
    return value;
  };
};
