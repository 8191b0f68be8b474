/** A walk over the chunk names in all data directories, in ascending order. `ChunkFiles.list` says what it yields. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { ChunkId } from '../../../proto/ids.ts';
import { namesPerTurnMax } from '../limits.ts';
import type { DataDirectory } from './data-directory.ts';

export const inUse = (directory: DataDirectory): boolean => directory.retired === undefined;

/** `failed` is called when a directory cannot be listed, which may have retired it. */
export const chunkWalk = (directories: readonly DataDirectory[], failed: () => void) => {
  /** Throws for a directory that is still in use, because a partial list would make a comparison wrong. */
  const namesIn = async (directory: DataDirectory, prefix: string): Promise<string[]> => {
    try {
      return await directory.list(prefix);
    } catch (thrown) {
      failed();
      if (inUse(directory)) throw thrown;
      return [];
    }
  };

  return async function* list(after?: ChunkId, which?: 'retired'): AsyncGenerator<ChunkId, void> {
    const from = after?.slice(0, 2) ?? '';
    const prefixes = new Set(directories.flatMap(({ folders }) => folders));
    for (const prefix of [...prefixes].sort()) {
      if (prefix < from) continue;
      const walked = directories.filter((directory) => inUse(directory) === (which === undefined));
      const names = await Promise.all(walked.map((directory) => namesIn(directory, prefix)));
      const merged = names.length === 1 ? (names[0] ?? []) : [...new Set(names.flat())].sort();
      for (const [at, name] of merged.filter((each) => each > (after ?? '')).entries()) {
        if ((at + 1) % namesPerTurnMax === 0) await nextTurn();
        yield name as ChunkId;
      }
    }
  };
};
