/**
 * Reads keys of the store from another process, whether its agent runs, hangs or is dead. It takes no lock and writes nothing.
 *
 * An answer is only a hint, and the caller must verify what it leads to: a page can change while it is read, and a group in the
 * log is seen before it is on disk. Whatever cannot be read counts as absent.
 */
import { closeSync, openSync, readSync } from 'node:fs';
import { join } from 'node:path';
import { appliedKey, hashOf } from './key.ts';
import { logBytesMax } from './limits.ts';
import { snapshotOf } from './lmdb-file.ts';
import { followSegment } from './segment.ts';
import { logNames } from './write-ahead-log.ts';

export interface StorePeek {
  /** For values that fit in a page of LMDB. */
  get(key: Uint8Array): Uint8Array | undefined;
  /** The next `get` opens the files again, and so finds a store that has replaced this one. */
  close(): void;
}

/** A lookup fails if two commits pass during it, which does not happen twice in a row. */
const attemptsMax = 2;

export const peekAtStore = (directory: string): StorePeek => {
  const files = new Map<string, number>();
  const fileOf = (name: string): number => {
    const fd = files.get(name) ?? openSync(join(directory, name), 'r');
    files.set(name, fd);
    return fd;
  };
  const logs = logNames.map((name) =>
    followSegment(logBytesMax, (into, at) => readSync(fileOf(name), into, 0, into.length, at)),
  );
  /** The last group that LMDB had in that transaction. */
  let applied: { readonly transaction: number; readonly group: number } | undefined;

  const get = (key: Uint8Array): Uint8Array | undefined => {
    // The log first: the agent writes over a file of it only when the tree has all its groups.
    const segments = logs.flatMap((latest) => latest() ?? []).sort((a, b) => b.first - a.first);
    const tree = snapshotOf(fileOf('data.mdb'));
    if (applied?.transaction !== tree.transaction) {
      const stored = tree.get(appliedKey);
      applied = { transaction: tree.transaction, group: stored ? Buffer.from(stored).readDoubleLE() : 0 };
    }
    for (const segment of segments) {
      if (segment.first + segment.groups - 1 <= applied.group) break;
      const found = segment.find(key, hashOf(key));
      if (found !== undefined) return found ? Buffer.from(found) : undefined;
    }
    return tree.get(key);
  };

  const close = (): void => {
    for (const fd of files.values()) closeSync(fd);
    files.clear();
    applied = undefined;
  };

  return {
    get(key) {
      for (let attempt = 0; attempt < attemptsMax; attempt++)
        try {
          return get(key);
        } catch {
          // A compact copy may have replaced the file. The caller has other ways to what it wants.
          close();
        }
      return undefined;
    },
    close,
  };
};
