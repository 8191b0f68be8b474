/** What hypercore's storage does not offer for its own directory: syncing it, and accepting a copy of it. */
import { open, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { syncPath } from '../base/durable-path.ts';

/** hypercore records this file's inode and time in it, and refuses a directory where they differ. */
export const isRefusedAsCopy = (thrown: unknown): boolean =>
  (thrown as { code?: unknown } | undefined)?.code === 'DEVICE_FILE';

/** The next open writes the file anew. */
export const acceptCopy = (coresPath: string): Promise<void> =>
  rm(join(coresPath, 'CORESTORE'), { force: true });

/**
 * Returns a function that makes all writes so far durable. RocksDB hands each write to the kernel, in a write-ahead log,
 * and its binding has no way to sync that. It may have just begun another log, so all are synced. One that has gone
 * meanwhile is in a table file, which RocksDB syncs itself.
 */
export const coreSyncer = (coresPath: string): (() => Promise<void>) => {
  const folder = join(coresPath, 'db');
  let known = '';
  return async () => {
    const names = (await readdir(folder)).filter((name) => name.endsWith('.log'));
    for (const name of names) {
      await using file = await open(join(folder, name), 'r').catch((error: NodeJS.ErrnoException) => {
        if (error.code !== 'ENOENT') throw error;
        return undefined;
      });
      await file?.datasync();
    }
    if (names.join() === known) return;
    // Without its bytes, `CORESTORE` would make the journal look like a copy.
    for (const path of [join(coresPath, 'CORESTORE'), folder, coresPath, join(coresPath, '..')])
      await syncPath(path);
    known = names.join();
  };
};
