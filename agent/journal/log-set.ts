/**
 * The logs held by this host: its own and copies of others', in one RocksDB. `logs.json` names them, own first;
 * it is written before a log is opened, so none is forgotten.
 *
 * The own log is only ever continued, never begun again under the same name: copies elsewhere would contradict it
 * and stop for good. Where its data is gone, torn beyond reading, shorter than it was (`own-length.ts`), or contradicted
 * by a copy, a new one begins under a new epoch. So it does in a copy of the directory, which may be
 * older than the copies that other hosts hold. All its logs stay, and those hosts fill in what they lack.
 */
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import Hypercore, { type CoreStorage } from 'hypercore';
import { ShoalError } from '../../proto/error.ts';
import type { ClusterId } from '../../proto/ids.ts';
import { LogCopies, type LogName, LogNames, logsMax } from '../../proto/message/journal.ts';
import { readFileIfExists, writeFileAtomic } from '../base/atomic-file.ts';
import { isDiskFull } from '../base/disk-full.ts';
import { makeFolder, movePath, syncPath } from '../base/durable-path.ts';
import { serial } from '../base/serial.ts';
import { checker } from '../peer/check.ts';
import type { HostKey } from '../peer/host-key.ts';
import { latestMs } from '../runtime/deletion.ts';
import type { Clock, Log } from '../runtime/ports.ts';
import { acceptCopy, coreSyncer, isRefusedAsCopy } from './core-files.ts';
import { deadShareMax, logsPerHostMax, restoreBlocksMax, writeBufferBytes } from './limits.ts';
import { type HostLog, isLogName, logId, openLog, signLogName } from './log.ts';
import { readNewest } from './merge.ts';
import { mayHaveLostBlocks, writeOwnLength } from './own-length.ts';
import { isDueForRotation, isExpired, isPushedOut, type Retention } from './retention.ts';

export interface LogSet {
  list(): readonly HostLog[];
  get(id: string): HostLog | undefined;
  /** Where this host's events go. */
  own(): HostLog;
  /** To the own log, one call at a time. */
  append(blocks: readonly Uint8Array[]): Promise<unknown>;
  /** Where those beyond their budget go. A full one is replaced, and none is continued after a restart. */
  overflow(): Promise<HostLog>;
  /** Opens those that are not held yet and that their hosts have signed, up to `logsMax`, `logsPerHostMax` of each. */
  adopt(names: readonly LogName[]): Promise<void>;
  /** Starts a new own log when it is time, deletes the logs past their retention and frees their space. */
  expire(isOnRoster: (host: string) => boolean): Promise<void>;
  /** Is the log past its retention, by what this host knows? */
  hasExpired(name: LogName): boolean;
  /** Deletes copies that other hosts hold now. */
  drop(surplus: readonly HostLog[]): Promise<void>;
  /** Copies the blocks of `source` to an own log of an earlier epoch. Durable when it resolves, and idempotent. */
  restore(epoch: number, source: Hypercore): Promise<void>;
  /** Makes all that has been appended or received durable. */
  sync(): Promise<void>;
  close(): Promise<void>;
}

/** Makes RocksDB rewrite all its files, those of large values included. Otherwise deleted data may stay for long. */
const fullCompaction = {
  blobGarbageCollectionPolicy: 1,
  blobGarbageCollectionAgeCutoff: 1,
  bottommostLevelCompaction: 2,
};

export const checkLogNames = checker('journal logs', LogNames);
export const checkLogCopies = checker('copies of journal logs', LogCopies);

/** Their signatures show damage. A log whose name is lost comes back from the hosts that have a copy. */
export const readLogNames = async (log: Log, path: string, clusterId: ClusterId): Promise<LogName[]> => {
  const stored = await readFileIfExists(path);
  try {
    const names = stored ? checkLogNames(JSON.parse(Buffer.from(stored).toString())) : [];
    const signed = names.filter((name) => isLogName(clusterId, name));
    if (signed.length < names.length)
      log.error('ignoring damaged names in the list of journal logs', { path });
    return signed;
  } catch (thrown) {
    log.error('ignoring the damaged list of journal logs', { path, error: thrown });
    return [];
  }
};

export const openLogSet = async (
  world: {
    readonly clock: Clock;
    readonly log: Log;
    readonly key: HostKey;
    /** A log was opened: replicate it. */
    readonly opened: (log: HostLog) => void;
    /** Others should hear which logs there are now. */
    readonly changed: () => void;
    readonly deleted: (name: LogName, why: 'age' | 'size') => void;
  },
  settings: {
    readonly directory: string;
    readonly clusterId: ClusterId;
    readonly overflowLogBytes: number;
    retention(): Retention;
  },
): Promise<LogSet> => {
  const { clock, key, log } = world;
  const { clusterId, directory } = settings;
  const self = key.hostId;
  const namesPath = join(directory, 'logs.json');
  const coresPath = join(directory, 'cores');
  const lengthPath = join(directory, 'length');
  const changes = serial('journal logs', logsMax);
  const logs = new Map<string, HostLog>();
  /** Deleted logs of removed hosts. Their names do not show that they have expired, so they would be fetched again. */
  const abandoned = new Set<string>();
  const sync = coreSyncer(coresPath);
  let storage: CoreStorage;
  let own: HostLog;
  let overflow: HostLog | undefined;
  let deadBytes = 0;
  let closed = false;
  const closeStorage = (): Promise<void> => storage.close();

  const newName = (isOverflow = false): LogName => {
    // Overflow logs go in the order of their epochs, so those rise whatever the clock does.
    const earlier = [...logs.values()].filter(
      ({ name }) => isOverflow && name.isOverflow && name.host === self,
    );
    let epoch = Math.max(Math.floor(latestMs(clock)), ...earlier.map(({ name }) => name.epoch));
    while (logs.has(logId({ host: self, epoch }))) epoch += 1;
    return signLogName(key, clusterId, epoch, isOverflow);
  };
  const isTrue = (name: LogName): boolean => isLogName(clusterId, name);
  const names = (): LogName[] =>
    [own, ...logs.values().filter(({ id }) => id !== own.id)].map(({ name }) => name);
  const writeNames = (all: readonly LogName[]): Promise<void> =>
    writeFileAtomic(namesPath, JSON.stringify(all));

  const open = async (name: LogName, isOwn: boolean, isContradicted = false): Promise<HostLog> => {
    const opened = await openLog(
      { log, storage, conflict: () => void contradicted(name, isOwn) },
      { clusterId, name, contradicted: isContradicted, ...(isOwn ? { key } : {}) },
    );
    logs.set(opened.id, opened);
    world.opened(opened);
    return opened;
  };

  const rotate = async (): Promise<void> => {
    const next = newName();
    await writeNames([next, ...names()]);
    own = await open(next, true);
    overflow = undefined;
    world.changed();
  };

  /** The caller rewrites `logs.json` afterwards. After a crash the name opens an empty log, which expires again. */
  const remove = async ({ id, core }: HostLog): Promise<void> => {
    const { core: pointer } = core.core.storage;
    // `deleteCore` only deletes the blocks of named sessions, so the log's own blocks get a name first.
    const naming = core.core.storage.write();
    naming.setSessions([{ name: 'expired', dataPointer: pointer.dataPointer }]);
    await naming.flush();
    logs.delete(id);
    if (overflow?.id === id) overflow = undefined;
    await core.close();
    await storage.deleteCore(pointer);
  };

  const bytesOf = (some: readonly HostLog[]): number => some.reduce((sum, one) => sum + one.bytes(), 0);
  const removeAll = async (unwanted: readonly HostLog[], why?: 'age' | 'size'): Promise<void> => {
    if (unwanted.length === 0) return;
    deadBytes += bytesOf(unwanted);
    for (const one of unwanted) {
      await remove(one);
      if (why) world.deleted(one.name, why);
    }
    await writeNames(names());
    if (why === 'size' && deadBytes < deadShareMax * bytesOf([...logs.values()])) return;
    deadBytes = 0;
    await storage.compact(fullCompaction);
  };

  const removePushedOut = (): Promise<void> => {
    const all = names();
    return removeAll(
      [...logs.values()].filter(({ name }) => isPushedOut(name, all)),
      'size',
    );
  };

  const beginOverflow = async (): Promise<HostLog> => {
    const name = newName(true);
    await writeNames([...names(), name]);
    const begun = await open(name, true);
    overflow = begun;
    world.changed();
    await removePushedOut();
    return begun;
  };

  /** A removed host starts no further log, so its logs go by the time of their last event. */
  const isAbandoned = async (one: HostLog, { nowMs, keepMs }: Retention): Promise<boolean> => {
    const [last] = (await readNewest([one], 1)).records;
    const isOld = nowMs - (last?.atMs ?? one.name.epoch) > keepMs;
    if (isOld && last && one.blocks() === one.core.length) abandoned.add(one.id);
    return isOld;
  };

  /** hypercore closes a log with two versions; what is held stays readable, and our own goes on under a new name. */
  const contradicted = (name: LogName, isOwn: boolean): Promise<void> =>
    changes
      .run(async () => {
        if (closed || !logs.has(logId(name))) return;
        await logs.get(logId(name))?.core.close();
        await open(name, false, true);
        if (isOwn) await rotate();
      })
      .catch((thrown) =>
        log.error('cannot reopen a journal log after a conflict', { host: name.host, error: thrown }),
      );

  const start = async (known: readonly LogName[]): Promise<HostLog> => {
    const ownName = known.find((name) => name.host === self && !name.isOverflow) ?? newName();
    const others = known.filter((name) => name !== ownName);
    storage = Hypercore.defaultStorage(coresPath, { writeBufferSize: writeBufferBytes });
    await writeNames([ownName, ...others]);
    const opened = await open(ownName, true);
    for (const name of others) await open(name, false);
    return opened;
  };

  const startOrAcceptCopy = (known: readonly LogName[]): Promise<HostLog> =>
    start(known).catch(async (thrown: unknown) => {
      if (!isRefusedAsCopy(thrown)) throw thrown;
      log.info('the journal was copied or moved: its events are kept, and new ones go to a new log');
      await closeStorage().catch(() => {});
      const renewed = [newName(), ...known];
      // First, so that no crash leads to continuing the old log.
      await writeNames(renewed);
      await acceptCopy(coresPath);
      return start(renewed);
    });

  await makeFolder(directory);
  const hasCores = await stat(coresPath).then(
    () => true,
    () => false,
  );
  const known = await readLogNames(log, namesPath, clusterId);
  try {
    own = await startOrAcceptCopy(hasCores ? known : known.filter((name) => name.host !== self));
    if (await mayHaveLostBlocks(lengthPath, own)) {
      log.warn('the end of the journal was lost: other hosts give back what they have, and a new log begins');
      await rotate();
    }
    await writeOwnLength(lengthPath, own, own.core.length);
    await syncPath(directory);
  } catch (thrown) {
    // Nothing is wrong with it.
    if (isDiskFull(thrown)) {
      await closeStorage().catch(() => {});
      throw new ShoalError('DISK_FULL', `Cannot open the journal in ${directory}: the disk is full`, {
        cause: thrown,
      });
    }
    const aside = `${coresPath}.${clock.wallMs()}.broken`;
    log.error('journal cannot be read: it is set aside, a new one begins', { path: aside, error: thrown });
    logs.clear();
    await movePath(coresPath, aside);
    own = await start(known.filter((name) => name.host !== self));
  }

  return {
    list: () => [...logs.values()],
    get: (id) => logs.get(id),
    own: () => own,
    async append(blocks) {
      for (;;) {
        const noted = own;
        await writeOwnLength(lengthPath, noted, noted.core.length + blocks.length);
        if (noted === own) return noted.core.append(blocks);
      }
    },
    overflow: async () =>
      overflow && overflow.bytes() < settings.overflowLogBytes ? overflow : changes.run(beginOverflow),
    adopt: (wanted) =>
      changes.run(async () => {
        const held = new Map<string, number>();
        for (const { name } of logs.values()) held.set(name.host, (held.get(name.host) ?? 0) + 1);
        const unknown = wanted.filter(
          (name) => !logs.has(logId(name)) && !abandoned.has(logId(name)) && isTrue(name),
        );
        const all = [...names(), ...unknown];
        const fresh = unknown
          .filter((name) => !isExpired(name, all, settings.retention()))
          .filter(({ host }) => {
            const count = (held.get(host) ?? 0) + 1;
            held.set(host, count);
            return count <= logsPerHostMax;
          })
          .slice(0, logsMax - logs.size);
        if (fresh.length === 0 || closed) return;
        await writeNames([...names(), ...fresh]);
        for (const name of fresh) await open(name, false);
        await removePushedOut();
      }),
    expire: (isOnRoster) =>
      changes.run(async () => {
        if (closed) return;
        const retention = settings.retention();
        if (own.length() > 0 && isDueForRotation(own.name, retention)) await rotate();
        const all = names();
        const expired: HostLog[] = [];
        for (const one of [...logs.values()].filter(({ id }) => id !== own.id))
          if (
            isExpired(one.name, all, retention) ||
            (!isOnRoster(one.name.host) && (await isAbandoned(one, retention)))
          )
            expired.push(one);
        await removeAll(expired, 'age');
      }),
    hasExpired: (name) => abandoned.has(logId(name)) || isExpired(name, names(), settings.retention()),
    drop: (surplus) =>
      changes.run(async () => {
        if (!closed) await removeAll(surplus.filter((one) => logs.get(one.id) === one));
      }),
    restore: (epoch, source) =>
      changes.run(async () => {
        const name = signLogName(key, clusterId, epoch);
        const partial = logs.get(logId(name));
        if (partial === own) throw new Error(`Cannot restore journal log ${epoch}: it is in use`);
        if (partial) await partial.core.close();
        else await writeNames([...names(), name]);
        const { core } = await open(name, true);
        while (core.length < source.contiguousLength) {
          const length = Math.min(restoreBlocksMax, source.contiguousLength - core.length);
          const blocks = Array.from({ length }, (_, index) =>
            source.get(core.length + index, { wait: false }),
          );
          await core.append((await Promise.all(blocks)) as Uint8Array[]);
        }
        await sync();
      }),
    sync,
    close: () =>
      changes.run(async () => {
        closed = true;
        for (const { core } of logs.values()) await core.close();
        await closeStorage();
        await sync().catch((error: unknown) => log.error('journal not synced', { error }));
      }),
  };
};
