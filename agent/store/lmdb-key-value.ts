/**
 * The real key-value store: one lmdb environment a host, and a log before it.
 *
 *   group of changes ── log, flushed ── seen and acknowledged ── memory ── lmdb, once some MiB have come together
 *
 * A commit of lmdb writes each page on the way to each row, flushes them, then flushes the page that names them. The log
 * (`write-ahead-log.ts`) takes the changes alone with one flush; a row that changes often, or lies beside others, costs its pages once for
 * all of them. After a crash what lmdb lacks is read from the log. Where the disk has little room, and for large
 * groups, lmdb is written at once: it says whether there is room, which a log that is written over cannot know.
 *
 * lmdb-js by default makes a transaction visible when it is committed, and flushes it afterwards (`overlappingSync`): the log would
 * be written over too early. So it is off: a commit is data pages, fdatasync, then the meta page through an O_DSYNC descriptor
 * (seen with strace). `eventTurnBatching` is off as well: with it on a failed commit leaves a rejected
 * promise that nobody holds, which ends the process just when the disk is full.
 */

import { statfsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { open } from 'lmdb';
import { ShoalError } from '../../proto/error.ts';
import { assert } from '../base/assert.ts';
import { makeFolderSync, syncPathsSync } from '../base/durable-path.ts';
import { serial } from '../base/serial.ts';
import { type Change, Changes } from './changes.ts';
import { allocatedBytes, cannotFit, type PageCounts, silenceCommitErrors } from './full-disk.ts';
import { groupCommit } from './group-commit.ts';
import { appliedKey, checkKey } from './key.ts';
import type { KeyRange, KeyValue, KeyValueReader } from './key-value.ts';
import {
  deletedBytesMax,
  freeListLimits,
  fullDiskBytes,
  mapBytes,
  roomBytesMin,
  smallStoreBytesMax,
} from './limits.ts';
import { type Difference, type HeldSnapshot, movingSnapshot } from './moving-snapshot.ts';
import { openReadCache } from './read-cache.ts';
import { storeFault } from './store-fault.ts';
import { decodeApplied, encodeApplied, entrySum } from './store-sum.ts';
import { openTrim } from './trim.ts';
import { logNames, openLog, type WriteAheadLog } from './write-ahead-log.ts';

export interface LocalStore extends KeyValue {
  /** Groups of transactions on disk since the store was made. It never goes back, unless the disk does. */
  readonly commits: number;
  /** Reads the whole file, and resolves with what is wrong with it. Call it one at a time. */
  findDamage?(signal: AbortSignal): Promise<string | undefined>;
  /** Throws DAMAGED if one of its open files has lost its name. Writes to that succeed, and are gone at the next start. */
  checkFiles?(): void;
  /** Gives unused pages back to the file system. It must have ended before `close`. */
  trim?(signal: AbortSignal): Promise<void>;
  /** The space that it takes on its disk. */
  diskBytes?(): number;
}

type Database = ReturnType<typeof openDatabase>;

/** A store of an earlier build has no sum, or no such key: its commits were lmdb's. */
const appliedIn = (database: Database): ReturnType<typeof decodeApplied> => {
  const stored = database.getBinary(appliedKey);
  return stored ? decodeApplied(stored) : { group: (database.getStats() as { lastTxnId: number }).lastTxnId };
};

const sumOf = (database: Database): number => {
  let sum = 0;
  for (const { key, value } of database.getRange({ end: appliedKey }))
    sum = (sum + entrySum(key, value)) >>> 0;
  return sum;
};

const inodeOf = (path: string): bigint | undefined =>
  statSync(path, { bigint: true, throwIfNoEntry: false })?.ino;

/** Takes the entries of a closed store as they are, from now on. */
export const dropSum = async (directory: string): Promise<void> => {
  const database = openDatabase(directory);
  await database
    .put(appliedKey, encodeApplied(appliedIn(database).group))
    .finally(() => closeDatabase(database));
};

/** The folder is made when it is not there. Throws DISK_FULL, DAMAGED or INTERNAL. */
export const openKeyValue = (options: { readonly directory: string }): LocalStore => {
  const { directory } = options;
  const database = openDatabase(directory);
  silenceCommitErrors();
  let isClosing = false;
  const checkOpen = (): void => {
    if (isClosing) throw new ShoalError('BUSY', `The store in ${JSON.stringify(directory)} is closed`);
  };

  const cache = openReadCache((key) => {
    // In memory that lmdb uses again, and that says of itself that it is as long as the value.
    const lent = database.getBinaryFast(checkKey(key));
    return lent && Buffer.from(lent.subarray(0, lent.length));
  });
  const tree: KeyValueReader = {
    get(key) {
      checkOpen();
      return cache.get(key);
    },
    *range({ from, to = appliedKey, reverse = false, limit }: KeyRange) {
      checkOpen();
      const bounds = reverse
        ? { start: to, end: from, exclusiveStart: true, inclusiveEnd: true }
        : { start: from, end: to };
      const given = Object.fromEntries(Object.entries(bounds).filter(([, bound]) => bound !== undefined));
      for (const { key, value } of database.getRange({
        ...given,
        reverse,
        ...(limit === undefined ? {} : { limit }),
      }))
        yield { key: key as Uint8Array, value: value as Uint8Array };
    },
  };
  const { group: applied, sum: storedSum } = appliedIn(database);
  const isSmall = statSync(join(directory, 'data.mdb')).size <= smallStoreBytesMax;
  /** For the next commit, if the tree has no sum. A large tree gets it from its first check. */
  let firstSum = storedSum ?? (isSmall ? sumOf(database) : undefined);
  let hasCommitFailed = false;
  const log = ((): WriteAheadLog => {
    try {
      // LMDB does not sync a new file before its first commit, which comes long after the log's first acknowledgement.
      syncPathsSync(join(directory, 'data.mdb'));
      return openLog(directory, tree, applied);
    } catch (thrown) {
      void database.close();
      throw thrown;
    }
  })();

  const paths = ['data.mdb', ...logNames].map((name) => join(directory, name));
  const inodes = paths.map(inodeOf);

  let settled = applied;
  /** Only a trim and a check wait for these, besides the commits. */
  const [treeLock, logLock] = [serial('the tree of the store', 2), serial('the log of the store', 2)];
  /** Of the tree's values that the log has deleted. */
  let deletedBytes = 0;
  /** Of the check that is running. */
  let checked: HeldSnapshot | undefined;
  /** Puts them into lmdb, which has all groups up to `last` then. */
  const writeTree = (changes: readonly Change[], last: number): Promise<void> =>
    cache.around(async () => {
      assert(last >= settled, 'the last group of the tree never goes back');
      if (cannotFit(directory, () => database.getStats() as PageCounts, changes))
        throw new ShoalError(
          'DISK_FULL',
          `Cannot write to the store in ${JSON.stringify(directory)}: the disk is full`,
        );
      const differences: Difference[] = [];
      try {
        await database.transaction(() => {
          let { sum = firstSum } = appliedIn(database);
          for (const { key, value } of changes) {
            const old = database.getBinaryFast(key);
            const added = entrySum(key, value) - entrySum(key, old);
            if (sum !== undefined) sum = (sum + added) >>> 0;
            if (checked)
              differences.push({
                key: Buffer.from(key),
                sum: added,
                entries: (value ? 1 : 0) - (old ? 1 : 0),
              });
            if (value) void database.put(key, value);
            else void database.remove(key);
          }
          void database.put(appliedKey, encodeApplied(last, sum));
        });
        settled = last;
        checked?.noteCommit(differences);
      } catch (thrown) {
        hasCommitFailed = true;
        throw await commitError(directory, thrown);
      } finally {
        database.resetReadTxn();
      }
    });
  const settle = (changes: readonly Change[], last: number): Promise<void> => {
    deletedBytes = 0;
    return treeLock.run(() => writeTree(changes, last));
  };
  const hasRoom = (): boolean => {
    const { bavail, bsize } = statfsSync(directory);
    return bavail * bsize >= roomBytesMin;
  };
  let isRoomy = hasRoom();
  let settling: Promise<void> | undefined;

  const settleInBackground = (): void => {
    const changes = [...log.changes()];
    const last = log.last;
    log.turn();
    settling = settle(changes, last)
      .then(() => {
        log.drop();
        isRoomy = hasRoom();
      })
      .catch(() => {
        // The next commit tries again with all of them, and hears what is wrong.
        isRoomy = false;
      });
  };
  const settleAtOnce = async (changes: readonly Change[]): Promise<void> => {
    const all = new Changes(tree);
    for (const { key, value } of [...log.changes(), ...changes]) all.put(key, value);
    const last = log.last + 1;
    await settle(all.latest(), last);
    log.restart(last);
    isRoomy = hasRoom();
  };

  const commit = async (changes: readonly Change[]): Promise<void> => {
    if (!log.hasRoom(changes) || deletedBytes > deletedBytesMax) {
      await settling;
      if (isRoomy && log.isWritable) settleInBackground();
    }
    for (const { key, value } of changes)
      if (!value) deletedBytes += database.getBinaryFast(key)?.length ?? 0;
    if (isRoomy && log.hasRoom(changes))
      try {
        return await log.append(changes);
      } catch {
        // lmdb says what is wrong, or has room left.
      }
    await settling;
    await settleAtOnce(changes);
  };
  const group = groupCommit(log, (changes) =>
    logLock.run(async () => {
      const before = log.last;
      await commit(changes);
      assert(log.last === before + 1, 'a group is on disk, under the next number, before it is acknowledged');
    }),
  );
  const flush = (): Promise<void> =>
    logLock.run(async () => {
      await settling;
      checkOpen();
      await settleAtOnce([]);
    });
  return {
    get: log.get,
    range: log.range,
    transact: group.transact,
    get commits() {
      return log.last;
    },
    trim: openTrim({ directory, database, flush, betweenCommits: treeLock.run }),
    diskBytes: () => allocatedBytes(directory),
    checkFiles() {
      const lost = paths.find((path, at) => inodeOf(path) !== inodes[at]);
      if (lost)
        throw new ShoalError(
          'DAMAGED',
          `${JSON.stringify(lost)} was deleted or replaced. Restart the agent, but make a backup first unless the other hosts are intact`,
        );
    },
    async findDamage(signal) {
      checkOpen();
      assert(!checked, 'one check of the store runs at a time');
      using snapshot = movingSnapshot({ database, betweenCommits: treeLock.run });
      checked = snapshot;
      const check = (): Promise<string | undefined> =>
        storeFault(directory, signal, snapshot, (sum) => {
          if (!hasCommitFailed) firstSum ??= sum;
        });
      try {
        // A commit that fails may have reached the disk all the same, and then looks like damage to one pass.
        return (await check()) && (await check());
      } finally {
        checked = undefined;
      }
    },
    async close() {
      await group.close();
      await settling;
      if (isClosing) return;
      // What finds no room stays in the log.
      if (log.last > applied) await settleAtOnce([]).catch(() => {});
      isClosing = true;
      await closeDatabase(database);
      log.close();
    },
  };
};

const format = { keyEncoding: 'binary', encoding: 'binary', maxDbs: 1 } as const;

export const openReadOnly = (path: string) =>
  open<Uint8Array, Uint8Array>({ ...format, path, readOnly: true });

export const closeDatabase = async (database: { close(): Promise<void> }): Promise<void> => {
  // lmdb-js gives a reader's snapshot back with a timer, which throws when the store was closed meanwhile.
  await new Promise((resolve) => setTimeout(resolve));
  await database.close();
};

export const openDatabase = (directory: string) => {
  try {
    makeFolderSync(directory);
    return open<Uint8Array, Uint8Array>({
      ...format,
      ...freeListLimits,
      path: directory,
      overlappingSync: false,
      eventTurnBatching: false,
      mapSize: mapBytes,
    });
  } catch (cause) {
    throw new ShoalError(
      isFull(cause, directory) ? 'DISK_FULL' : 'INTERNAL',
      `Cannot open the store in ${JSON.stringify(directory)}`,
      { cause },
    );
  }
};

/** lmdb-js rejects with a general error whose `commitError` is a promise that rejects with the true one. */
const commitError = async (directory: string, thrown: unknown): Promise<ShoalError> => {
  let cause = thrown;
  if (thrown instanceof Error && 'commitError' in thrown)
    try {
      await thrown.commitError;
    } catch (inner) {
      cause = inner;
    }
  return new ShoalError(
    isFull(cause, directory) ? 'DISK_FULL' : 'INTERNAL',
    `Cannot write to the store in ${JSON.stringify(directory)}: ${cause instanceof Error ? cause.message : cause}`,
    { cause },
  );
};

const [eio, enospc, edquot, mapFull] = [5, 28, 122, -30_792];

/** A write that was cut short by a full disk is an I/O error to lmdb; the free space tells the two apart. */
const isFull = (cause: unknown, directory: string): boolean => {
  if (!(cause instanceof Error && 'code' in cause)) return false;
  if (cause.code === eio) {
    const { bavail, bsize } = statfsSync(directory);
    return bavail * bsize < fullDiskBytes;
  }
  return ([enospc, edquot, mapFull, 'ENOSPC', 'EDQUOT'] as unknown[]).includes(cause.code);
};
