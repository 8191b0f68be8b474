import type { KeyValueWriter } from '../../../agent/store/key-value.ts';

/** For a bug that replaces one method: a store's writer is a class, whose methods no spread copies. */
export const boundWriter = (writer: KeyValueWriter): KeyValueWriter => ({
  get: (key) => writer.get(key),
  range: (range) => writer.range(range),
  put: (key, value) => writer.put(key, value),
  delete: (key) => writer.delete(key),
});
