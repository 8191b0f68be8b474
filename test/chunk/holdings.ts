/** Puts, removes and checks many chunks at once. */
import { someChunk } from './open-files.ts';
import { namesIn, untrueIndex } from './stored.ts';

/** At the same moment, so that they share batches. */
export const putSome = async (files, count: number, size: number) => {
  const chunks = Array.from({ length: count }, () => someChunk(size));
  await Promise.all(chunks.map(({ id, bytes }) => files.put(id, bytes)));
  return chunks.map(({ id }) => id);
};
export const removeAll = (files, ids) => Promise.all(ids.map((id) => files.remove(id, () => true)));

/** Exactly these are listed, each of them can be read, and the digests and counts agree. */
export const holds = async (t, files, ids, what?: string): Promise<void> => {
  t.deepEqual(await namesIn(files), ids.toSorted(), what);
  t.false((await Promise.all(ids.map((id) => files.read(id)))).includes(undefined), what);
  t.is(await untrueIndex(files), undefined, what);
};
