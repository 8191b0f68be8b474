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
import { type Batch, type BatchRecord, firstBlockCrc } from './batch.ts';
import { type ChunkIndex, type Entry, isSameLocation } from './chunk-index.ts';
import type { Copies, Home } from './copies.ts';
import { batchesIn } from './scan.ts';

export interface RecoveryParts {
  readonly index: ChunkIndex;
  readonly copies: Copies;
  readonly shelf: Shelf;
  readonly log: Log;
}

/** Only a container's last batch can be torn. Of the others it is enough to see that a record was not punched out. */
const isIntact = async (
  { shelf }: RecoveryParts,
  { directory }: Home,
  container: string,
  record: BatchRecord,
  mayBeTorn: boolean,
): Promise<boolean> => {
  const bytes = await directory.containers
    .read(container, record.at, mayBeTorn ? record.length : Math.min(record.length, blockBytes))
    .catch((thrown: unknown) => (hasCode(thrown, 'DAMAGED') ? undefined : Promise.reject(thrown)));
  if (!bytes) return false;
  return mayBeTorn ? shelf.isWhole(record.name, bytes) : firstBlockCrc(bytes) === record.firstBlockCrc;
};

/** Indexes the batches after the container's recorded end, and seals it. */
const indexContainer = async (parts: RecoveryParts, home: Home, container: string): Promise<void> => {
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
    await index.transact((writer) => {
      let deadBytes = 0;
      for (const [place, { record }] of records.entries()) {
        const { name, at, length } = record;
        const isKnown = copies.homeOf.has(writer.get(name)?.container ?? '');
        if (intact[place] && !isKnown) writer.set(name, { container, at, length });
        else deadBytes += length;
      }
      writer.update(container, (usage) => ({
        ...usage,
        end: some.at(-1)?.end ?? usage.end,
        isSealed: some.at(-1) === batches.at(-1),
        deadBytes: usage.deadBytes + deadBytes,
      }));
    });
  };
  let [from, records] = [0, 0];
  for (const [place, batch] of batches.slice(0, -1).entries()) {
    records += batch.records.length;
    if (records < indexPageKeys) continue;
    await add(batches.slice(from, place + 1));
    [from, records] = [place + 1, 0];
  }
  await add(batches.slice(from));
};

/** Walks the whole index, so it is for faults only. */
const dropEntries = async (
  index: ChunkIndex,
  isGone: (entry: Entry) => boolean | Promise<boolean>,
): Promise<void> => {
  const page: Entry[] = [];
  const flush = (): Promise<void> =>
    index.transact((writer) => {
      for (const { name, location } of page.splice(0))
        if (isSameLocation(writer.get(name), location)) writer.set(name, undefined);
    });
  for await (const entry of index.entries())
    if ((await isGone(entry)) && page.push(entry) === indexPageKeys) await flush();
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

/** `found` are the containers that were on the disks at the start. It may be repeated. */
export const recoverContainers = async (parts: RecoveryParts, found: readonly string[]): Promise<void> => {
  const { index, copies, log } = parts;
  const missing = [...index.usages].filter(([container]) => !copies.homeOf.has(container));
  if (missing.some(([, { chunks }]) => chunks !== 0)) {
    log.warn('containers are missing, and their chunks will be repaired', { containers: missing.length });
    await dropEntries(index, ({ location }) => !copies.homeOf.has(location.container));
  }
  if (missing.length > 0)
    await index.transact((writer) => {
      for (const [container] of missing) writer.update(container, () => undefined);
    });
  const unknown = found.filter((container) => !index.usages.has(container));
  if (unknown.length > 0) log.info('indexing containers', { containers: unknown.length });
  await eachHome(parts, async (home) => {
    for (const container of found)
      if (copies.homeOf.get(container) === home && !index.usages.get(container)?.isSealed)
        await indexContainer(parts, home, container);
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

/** An earlier release may have run in between and added or deleted files, so each start looks until all have moved. */
export const recoverSingles = (parts: RecoveryParts, rest: () => Promise<void>): Promise<void> =>
  eachHome(parts, async (home) => {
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
    if (unseen > 0)
      await dropEntries(
        index,
        async ({ name, location }) =>
          location.container === home.singles && (await singles.sizeOf(name)) === undefined,
      );
  });
