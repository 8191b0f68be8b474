/**
 * The chunks on this host, over one or several directories. An index in the local store says where each one lies.
 *
 * One lock per chunk orders put, remove, compaction and quarantine. A put that finds the chunk present and good still counts
 * as a put: it tells `onPut` under the lock, which is how the collector learns that an old chunk is wanted again.
 */
import { hasCode, ShoalError } from '../../../proto/error.ts';
import type { ChunkId } from '../../../proto/ids.ts';
import { boundedMap } from '../../base/bounded-map.ts';
import { coalesce } from '../../base/coalesce.ts';
import { sumByPool } from '../../base/mounts.ts';
import { keyedSerial } from '../../base/serial.ts';
import { type Formats, fixedFormats } from '../../membership/formats.ts';
import type { Runtime } from '../../runtime/ports.ts';
import type { KeyValue } from '../../store/key-value.ts';
import { sub } from '../../store/namespace.ts';
import { auditIndex } from '../container/audit.ts';
import { isSameLocation, openChunkIndex } from '../container/chunk-index.ts';
import { type Copy, type Home, isSingle, openCopies } from '../container/copies.ts';
import { inspectHome, verifyPacked } from '../container/inspect.ts';
import { dropDeletedContainers } from '../container/lost-containers.ts';
import { dropLostContainers } from '../container/recover.ts';
import { startRecovery } from '../container/recovery.ts';
import { compactableBytes, compactHome, moveSingles, type TidyParts } from '../container/tidy.ts';
import { inUse, openDataDirectory } from '../disk/data-directory.ts';
import { type DirectorySettings, openDirectories } from '../disk/directories.ts';
import { chunkShelf } from '../disk/shelf.ts';
import { chunkLockWaitersMax, recentlyGoodMax, recheckInFlightMax } from '../limits.ts';
import { type BufferPool, bufferPool } from '../pacing/buffer-pool.ts';
import { gate } from '../pacing/gate.ts';
import { directoryOrder } from './choose-directory.ts';
import type { ChunkFiles, EnterDirectory, Held } from './port.ts';

export type { ChunkFiles } from './port.ts';

export interface ChunkFilesParts extends Pick<Runtime, 'clock' | 'log' | 'timers' | 'chance'> {
  /** The index takes its keys `SHELF-index`. */
  readonly store: KeyValue;
  /** Default: the newest level. */
  readonly formats?: Pick<Formats, 'has'>;
  readonly buffers?: BufferPool;
  readonly openDirectory?: typeof openDataDirectory;
}

export const openChunkFiles = async (
  world: ChunkFilesParts,
  settings: DirectorySettings,
): Promise<ChunkFiles> => {
  const { log, timers, chance, buffers = bufferPool(), formats = fixedFormats() } = world;
  const { shelf = chunkShelf } = settings;
  const { directories, noticeRetired, onRetire, attach, detach } = await openDirectories(
    { ...world, openDirectory: world.openDirectory ?? openDataDirectory },
    { ...settings, shelf },
  );
  const index = openChunkIndex(sub(world.store, `${shelf.name}-index`), timers);
  const copies = await openCopies({ directories, index, formats, chance });
  const locks = keyedSerial('chunk', chunkLockWaitersMax);
  const lock: TidyParts['lock'] = (id, work) => locks.run(id, work);
  const recovery = await startRecovery({ index, copies, shelf, log, timers, lock });
  const putListeners: ((id: ChunkId) => void)[] = [];
  const damageListeners: ((id: ChunkId) => void)[] = [];
  const recentlyGood = boundedMap<ChunkId, true>(recentlyGoodMax);
  const removals = new Set<Promise<void>>();

  /** A record stays in its container until compaction, so a rebuild of the index can still find it. */
  const setAside = async (id: ChunkId, copy: Copy, bytes: Uint8Array | undefined): Promise<void> => {
    const { directory } = copy.home;
    log.warn('a damaged chunk was set aside', { chunk: id, directory: directory.path });
    recentlyGood.delete(id);
    if (bytes) await directory.quarantine(id, bytes);
    // If a disk refuses this, the copy is read again, found damaged and passed over.
    if (bytes && isSingle(copy)) await directory.singles.remove(id).catch(() => {});
    await index.transact((writer) => writer.set(id, undefined)).catch(() => {});
    for (const listener of damageListeners) listener(id);
  };

  /** Under the lock. Throws DAMAGED. Undefined: a single file was deleted, or the directory is gone. */
  const readLocked = async (id: ChunkId, copy: Copy, into?: BufferPool): Promise<Uint8Array | undefined> => {
    const { directory } = copy.home;
    let cause: unknown;
    const bytes = await copies.read(id, copy, into).catch((thrown: unknown) => {
      if (!hasCode(thrown, 'DAMAGED')) throw thrown;
      cause = thrown;
      return undefined;
    });
    if (bytes && (await shelf.isWhole(id, bytes))) return bytes;
    noticeRetired();
    if (!bytes && !cause && !inUse(directory)) return undefined;
    if (!bytes && !cause && isSingle(copy)) return copies.drop(id, copy).then(() => undefined);
    await setAside(id, copy, bytes);
    if (bytes) into?.give(bytes);
    throw new ShoalError('DAMAGED', `Cannot read chunk ${id}: its copy in ${directory.path} is damaged`, {
      cause,
    });
  };

  const findInUse = async (id: ChunkId): Promise<Copy | undefined> => {
    const copy = await recovery.find(id);
    return copy && inUse(copy.home.directory) ? copy : undefined;
  };

  /** Its file was neither deleted nor cut short. */
  const isInFile = async (id: ChunkId): Promise<boolean> => {
    const copy = await findInUse(id);
    if (!copy) return false;
    const { singles, containers } = copy.home.directory;
    const sizing = isSingle(copy) ? singles.sizeOf(id) : containers.sizeOf(copy.container);
    return ((await sizing.catch(() => undefined)) ?? -1) >= copy.at + copy.length;
  };

  const rechecks = new Map(copies.homes.map((home) => [home, gate(recheckInFlightMax)]));
  /** Is a good copy here? Under the lock. */
  const isGoodLocked = async (id: ChunkId): Promise<boolean> => {
    const copy = await findInUse(id);
    const check = (found: Copy): Promise<Uint8Array | undefined> =>
      readLocked(id, found, buffers).catch(() => undefined);
    const bytes = copy && (await rechecks.get(copy.home)?.run(() => check(copy)));
    if (!bytes) return false;
    buffers.give(bytes);
    recentlyGood.set(id, true);
    return true;
  };

  const writeLocked = async (
    id: ChunkId,
    bytes: Uint8Array,
    homes: readonly Home[],
    signal?: AbortSignal,
    enter?: EnterDirectory,
    reserveShare?: number,
  ): Promise<void> => {
    let failure: unknown;
    for (const home of homes) {
      signal?.throwIfAborted();
      // A write that waits for its turn counts too, so that the next ones choose other directories.
      home.writes += 1;
      let leave: (() => void) | undefined;
      try {
        if (enter) leave = await enter(home.directory.path);
        await home.directory.take(id, bytes.length, reserveShare);
        await copies.write(id, bytes, home);
        recentlyGood.set(id, true);
        return;
      } catch (thrown) {
        failure = thrown;
        noticeRetired();
      } finally {
        home.writes -= 1;
        leave?.();
      }
    }
    throw failure ?? new ShoalError('BUSY', `Cannot store chunk ${id}: all chunk directories have failed`);
  };

  const parts: TidyParts = {
    ...{ index, copies, shelf, log, timers, buffers },
    lock,
    readVerified: (id, copy) =>
      readLocked(id, copy, buffers).catch((thrown: unknown) =>
        hasCode(thrown, 'DAMAGED') ? undefined : Promise.reject(thrown),
      ),
  };
  const homeAt = (path: string): Home | undefined =>
    copies.homes.find(({ directory }) => directory.path === path && inUse(directory));
  const held = (path?: string): Held => {
    let [chunks, usedBytes, singleFiles] = [0, 0, 0];
    for (const { directory, tally, singles } of copies.homes) {
      if (!inUse(directory) || (path !== undefined && directory.path !== path)) continue;
      chunks += tally.chunks;
      usedBytes += tally.bytes;
      if (copies.homeOf.has(singles)) singleFiles += index.usages.get(singles)?.chunks ?? 0;
    }
    return { chunks, usedBytes, singleFiles };
  };

  return {
    put: (id, bytes, signal, prefer, enter, reserveShare) =>
      locks.run(
        id,
        async () => {
          if (!(await isGoodLocked(id)))
            await writeLocked(
              id,
              bytes,
              directoryOrder(copies.homes, chance, prefer, settings.isAvoided),
              signal,
              enter,
              reserveShare,
            );
          for (const listener of putListeners) listener(id);
        },
        signal,
      ),
    async read(id, into) {
      // Without the lock first: readers of one chunk do not wait for each other. Anything odd is looked at again
      // under the lock, where no put, remove or compaction is half-way.
      const seen = copies.find(id);
      const bytes = seen && (await copies.read(id, seen, into).catch(() => undefined));
      if (bytes && (await shelf.isWhole(id, bytes))) return bytes;
      if (bytes) into?.give(bytes);
      return locks.run(id, async () => {
        const copy = await recovery.find(id);
        if (!copy) recovery.checkAbsence(id);
        return copy && readLocked(id, copy, into);
      });
    },
    async readPart(id, at, into) {
      const copy = await recovery.find(id);
      if (!copy || at + into.length > copy.length) return false;
      const { singles, containers } = copy.home.directory;
      if (isSingle(copy)) return singles.readPart(id, at, into);
      // A record is punched out only after its entry has changed.
      return (
        (await containers.readPart(copy.container, copy.at + at, into)) && isSameLocation(index.get(id), copy)
      );
    },
    has: (id) =>
      locks.run(id, async () => {
        const copy = await findInUse(id);
        if (!copy || !isSingle(copy)) return copy !== undefined;
        return (await copy.home.directory.singles.sizeOf(id)) !== undefined;
      }),
    check: coalesce((id) => locks.run(id, () => isGoodLocked(id))),
    keep: (id) =>
      locks.run(id, async () => {
        // An entry alone is no proof: on a full disk a record is punched out before its entry goes.
        const isHere = (recentlyGood.has(id) && (await isInFile(id))) || (await isGoodLocked(id));
        if (isHere) for (const listener of putListeners) listener(id);
        return isHere;
      }),
    remove: (id, allowed) =>
      locks.run(id, async () => {
        const copy = await findInUse(id);
        if (!copy || !allowed()) return false;
        recentlyGood.delete(id);
        const removal = copies.drop(id, copy);
        removals.add(removal);
        await removal.finally(() => removals.delete(removal));
        return true;
      }),
    removalsDone: async () => void (await Promise.allSettled(removals)),
    move: (id, to) =>
      locks.run(id, async () => {
        const copy = await findInUse(id);
        const homes = directoryOrder(copies.homes, chance).filter(
          ({ directory }) => to(directory.path) && !directory.isStalled,
        );
        if (!copy || to(copy.home.directory.path) || homes.length === 0) return;
        const bytes = await readLocked(id, copy, buffers);
        if (!bytes) return;
        await writeLocked(id, bytes, homes).finally(() => buffers.give(bytes));
        await copies.release(id, copy);
      }),
    locate(id) {
      const copy = copies.find(id);
      if (!copy) return undefined;
      const { path: directory, singles, containers } = copy.home.directory;
      const path = isSingle(copy) ? singles.pathOf(id) : containers.pathOf(copy.container);
      return { directory, path, at: copy.at, length: copy.length };
    },
    async *list(after, which, span) {
      await recovery.done();
      for await (const { name, location } of index.entries(span, after)) {
        const home = copies.homeOf.get(location.container);
        if (home && inUse(home.directory) === (which === undefined)) yield name;
      }
    },
    sums: (span) => recovery.done().then(() => index.sums(span)),
    indexed: recovery.done,
    verifyPacked: (ids) => verifyPacked(parts, ids),
    async *inspect(path, after) {
      await recovery.done();
      const home = homeAt(path);
      if (home) yield* inspectHome(parts, home, after);
    },
    audit: (signal) => recovery.done().then(() => auditIndex(parts, signal)),
    async tidy(path, signal, pace, isUrgent = false) {
      const home = homeAt(path);
      if (!home || home.directory.isStalled || !formats.has('chunkContainers')) return false;
      await recovery.done();
      for (const id of await dropDeletedContainers(parts, home)) {
        recentlyGood.delete(id);
        for (const listener of damageListeners) listener(id);
      }
      await compactHome(parts, home, signal, pace, isUrgent);
      return moveSingles(parts, home, pace);
    },
    directories,
    async attach(path) {
      rechecks.set(copies.addHome(await attach(path)), gate(recheckInFlightMax));
    },
    async detach(path) {
      const home = copies.homes.find(({ directory }) => directory.path === path);
      if (!home) return;
      detach(home.directory);
      copies.removeHome(home);
      await dropLostContainers(parts);
    },
    isEmpty: (path) => homeAt(path)?.writes === 0 && held(path).chunks === 0,
    compactableBytes: () => compactableBytes(parts),
    onRetire,
    onPut: (listener) => void putListeners.push(listener),
    onDamage: (listener) => void damageListeners.push(listener),
    held,
    async space() {
      const free = await Promise.all(
        directories
          .filter(inUse)
          .map(async ({ path, pool = path, freeBytes }) => [pool, await freeBytes().catch(() => 0)] as const),
      );
      noticeRetired();
      return { ...held(), freeBytes: sumByPool(free) };
    },
  };
};
