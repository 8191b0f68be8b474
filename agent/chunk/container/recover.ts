/**
 * Brings the index in line with the disks at a start. After a clean stop or a crash that is the end of the open containers.
 * It is more when the index was lost, a disk is gone or came from another host, or there are single files.
 */
import { hasCode } from '../../../proto/error.ts';
import type { ChunkId } from '../../../proto/ids.ts';
import { mapLimit } from '../../base/map-limit.ts';
import type { Log } from '../../runtime/ports.ts';
import type { Shelf } from '../disk/shelf.ts';
import { blockBytes, directoryCallsMax, indexPageKeys } from '../limits.ts';
import { type Batch, type BatchRecord, firstBlockCrc, isAligned } from './batch.ts';
import { type ChunkIndex, type Entry, isSameLocation } from './chunk-index.ts';
import type { Copies, Copy, Home } from './copies.ts';
import { batchesIn } from './scan.ts';

export interface RecoveryParts {
  readonly index: ChunkIndex;
  readonly copies: Copies;
  readonly shelf: Shelf;
  readonly log: Log;
  lock<T>(name: ChunkId, work: () => Promise<T>): Promise<T>;
}

/** Only a container's last batch can be torn. Of a long record in another it is enough to see that it was not punched out. */
const isIntact = async (
  { shelf }: RecoveryParts,
  { directory }: Home,
  container: string,
  record: BatchRecord,
  mayBeTorn: boolean,
): Promise<boolean> => {
  const isReadWhole = mayBeTorn || !isAligned(record.length);
  const bytes = await directory.containers
    .read(container, record.at, isReadWhole ? record.length : blockBytes)
    .catch((thrown: unknown) => (hasCode(thrown, 'DAMAGED') ? undefined : Promise.reject(thrown)));
  if (!bytes) return false;
  return isReadWhole ? shelf.isWhole(record.name, bytes) : firstBlockCrc(bytes) === record.firstBlockCrc;
};

/** Gives intact records their entry back if the index has none for them, or one that leads to other bytes. */
export const reindex = async (
  parts: RecoveryParts,
  home: Home,
  container: string,
  records: readonly BatchRecord[],
): Promise<void> => {
  const { index, copies, shelf } = parts;
  const isGood = async (name: ChunkId, copy: Copy | undefined): Promise<boolean> => {
    const bytes =
      copy &&
      (await copies
        .read(name, copy)
        .catch((thrown: unknown) => (hasCode(thrown, 'DAMAGED') ? undefined : Promise.reject(thrown))));
    return bytes !== undefined && shelf.isWhole(name, bytes);
  };
  await Promise.all(
    records.map(({ name, at, length }) =>
      parts.lock(name, async () => {
        const [here, known] = [{ container, at, length }, copies.find(name)];
        if (isSameLocation(known, here) || !(await isGood(name, { ...here, home }))) return;
        if (!(await isGood(name, known))) await index.transact((writer) => writer.set(name, here));
      }),
    ),
  );
};

/** For a write that only saves a later start some work. Without the index, nothing could be deleted to make room for it. */
const unlessFull = (thrown: unknown): void => {
  if (!hasCode(thrown, 'DISK_FULL')) throw thrown;
};

/** Indexes the batches after the container's recorded end, and seals it. `unknown` are the containers that the index lacked. */
const indexContainer = async (
  parts: RecoveryParts,
  home: Home,
  container: string,
  unknown: ReadonlySet<string>,
): Promise<void> => {
  const { index, copies } = parts;
  const { containers } = home.directory;
  const batches = await Array.fromAsync(batchesIn(containers, container, index.usages.get(container)?.end));
  // A process that was killed may have left its last write in the page cache.
  if (batches.length > 0) await containers.sync(container);
  const add = async (some: readonly Batch[]): Promise<void> => {
    const records = some.flatMap((batch) => batch.records.map((record) => ({ record, batch })));
    const intact = await mapLimit(records, directoryCallsMax, ({ record, batch }) =>
      isIntact(parts, home, container, record, batch === batches.at(-1)),
    );
    const found = records.flatMap(({ record }, place) => (intact[place] ? [record] : []));
    const isIndexed = (record: BatchRecord): boolean =>
      isSameLocation(index.get(record.name), { ...record, container });
    if (found.length > 0)
      await index.transact((writer) => {
        for (const { name, at, length } of found)
          if (!copies.homeOf.has(writer.get(name)?.container ?? ''))
            writer.set(name, { container, at, length });
      });
    // Of two copies the first may be a damaged one, and the second its repair. A disk that comes back is all second copies,
    // which are not worth reading.
    for (const record of found) {
      const known = copies.find(record.name);
      if (known && !isIndexed(record) && (known.home === home || unknown.has(known.container)))
        await reindex(parts, home, container, [record]);
    }
    const dead = records.filter(({ record }) => !isIndexed(record));
    await index
      .transact((writer) =>
        writer.update(container, (usage) => ({
          ...usage,
          end: some.at(-1)?.end ?? usage.end,
          isSealed: some.at(-1) === batches.at(-1),
          deadBytes: dead.reduce((sum, { record }) => sum + record.length, usage.deadBytes),
        })),
      )
      .catch((thrown: unknown) =>
        dead.length === records.length ? unlessFull(thrown) : Promise.reject(thrown),
      );
  };
  let [from, records] = [0, 0];
  for (const [place, batch] of batches.slice(0, -1).entries()) {
    records += batch.records.length;
    if (records < indexPageKeys) continue;
    await add(batches.slice(from, place + 1));
    [from, records] = [place + 1, 0];
  }
  await add(batches.slice(from));
  if (index.usages.has(container)) return;
  // It holds only dead records, and the disk was too full to note that. Compaction would never find it.
  await containers.remove(container);
  copies.forget(container);
};

/** Walks the whole index, so it is for faults only. */
export const dropLostEntries = async ({ index, copies }: RecoveryParts): Promise<void> => {
  const page: Entry[] = [];
  const flush = (): Promise<void> =>
    index.transact((writer) => {
      for (const { name, location } of page.splice(0))
        if (isSameLocation(writer.get(name), location)) writer.set(name, undefined);
    });
  for await (const entry of index.entries())
    if (!copies.homeOf.has(entry.location.container) && page.push(entry) === indexPageKeys) await flush();
  await flush();
};

/** A directory that fails here is retired, so that it does not hold up the others. A failure of the store is thrown. */
const eachHome = async (
  { copies, log }: RecoveryParts,
  work: (home: Home) => Promise<void>,
): Promise<void> => {
  const results = await Promise.allSettled(
    copies.homes.map(async (home) => {
      const { directory } = home;
      try {
        if (directory.retired === undefined) await work(home);
      } catch (thrown) {
        if (directory.retired === undefined && !directory.isStalled) throw thrown;
        log.error('cannot index a chunk directory', { directory: directory.path, thrown });
        directory.retire('it did not answer while it was indexed');
      }
    }),
  );
  for (const result of results) if (result.status === 'rejected') throw result.reason;
};

/** Takes the containers that lie in none of the directories out of the index. */
export const dropLostContainers = async (parts: RecoveryParts): Promise<void> => {
  const { index, copies, log } = parts;
  const missing = [...index.usages].filter(([container]) => !copies.homeOf.has(container));
  if (missing.some(([, { chunks }]) => chunks !== 0)) {
    log.warn('containers are missing, and their chunks will be repaired', { containers: missing.length });
    await dropLostEntries(parts);
  }
  if (missing.length > 0)
    await index
      .transact((writer) => {
        for (const [container] of missing) writer.update(container, () => undefined);
      })
      .catch(unlessFull);
};

/** `found` are the containers that were on the disks at the start. It may be repeated. */
export const recoverContainers = async (parts: RecoveryParts, found: readonly string[]): Promise<void> => {
  const { index, copies, log } = parts;
  await dropLostContainers(parts);
  const unknown = new Set(found.filter((container) => !index.usages.has(container)));
  if (unknown.size > 0) log.info('indexing containers', { containers: unknown.size });
  await eachHome(parts, async (home) => {
    for (const container of found)
      if (copies.homeOf.get(container) === home && !index.usages.get(container)?.isSealed)
        await indexContainer(parts, home, container, unknown);
  });
};

/** Adds entries for those of these files that have none. */
export const indexSingles = async (
  { index, copies }: Pick<RecoveryParts, 'index' | 'copies'>,
  home: Home,
  names: readonly ChunkId[],
): Promise<void> => {
  const sizes = await mapLimit(names, directoryCallsMax, home.directory.singles.sizeOf);
  if (sizes.every((size) => size === undefined)) return;
  await index.transact((writer) => {
    for (const [place, name] of names.entries()) {
      const length = sizes[place];
      if (length !== undefined && !copies.homeOf.has(writer.get(name)?.container ?? ''))
        writer.set(name, { container: home.singles, at: 0, length });
    }
  });
};

const dropLostSingles = async ({ index, lock }: RecoveryParts, home: Home): Promise<void> => {
  const { directory } = home;
  const isLost = async (name: ChunkId): Promise<boolean> =>
    index.get(name)?.container === home.singles &&
    (await directory.singles.sizeOf(name)) === undefined &&
    !directory.isStalled;
  const page: ChunkId[] = [];
  // Under the lock, or it could take the entry of a file that a put has just written again.
  const drop = (name: ChunkId): Promise<void> =>
    lock(name, async () => {
      if (await isLost(name)) await index.transact((writer) => writer.set(name, undefined));
    });
  for await (const { name, location } of index.entries())
    if (location.container === home.singles && page.push(name) === indexPageKeys)
      await Promise.all(page.splice(0).map(drop));
  await Promise.all(page.map(drop));
};

/** Adds the entries that files lack. Resolves with the number of entries whose files it did not see. */
const listSingles = async (parts: RecoveryParts, home: Home, rest: () => Promise<void>): Promise<number> => {
  const { index } = parts;
  const { singles } = home.directory;
  let unseen = index.usages.get(home.singles)?.chunks ?? 0;
  for (const folder of singles.folders) {
    const names = (await singles.list(folder)) as ChunkId[];
    for (let at = 0; at < names.length; at += indexPageKeys) {
      const page = names.slice(at, at + indexPageKeys).map((name) => ({ name, known: index.get(name) }));
      unseen -= page.filter(({ known }) => known?.container === home.singles).length;
      await indexSingles(
        parts,
        home,
        page.flatMap(({ name, known }) => (known ? [] : name)),
      );
      await rest();
    }
  }
  return unseen;
};

/** An earlier release may have run in between and added or deleted files, so each start looks until all have moved. */
export const recoverSingles = async (parts: RecoveryParts, rest: () => Promise<void>): Promise<void> => {
  let hasLost = false;
  await eachHome(parts, async (home) => {
    if ((await listSingles(parts, home, rest)) <= 0) return;
    hasLost = true;
    await dropLostSingles(parts, home);
  });
  // They may be in another directory, as when two disks have swapped their mount points.
  if (hasLost && parts.copies.homes.length > 1)
    await eachHome(parts, async (home) => void (await listSingles(parts, home, rest)));
};
