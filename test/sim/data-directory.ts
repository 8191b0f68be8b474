/** A chunk directory on a virtual disk. Only the system calls are replaced: the index and the containers' logic are the agent's. */
import type { openDataDirectory } from '../../agent/chunk/disk/data-directory.ts';
import type { SingleFiles } from '../../agent/chunk/disk/single-files.ts';
import { ShoalError } from '../../proto/error.ts';
import type { ChunkId } from '../../proto/ids.ts';
import { GiB } from '../../proto/units.ts';
import { simContainerFiles } from './container-files.ts';
import { flush } from './key-value.ts';
import type { Host } from './node.ts';

/** Far more than any run stores. */
const diskBytes = 4 * GiB;

const full = (id: ChunkId): ShoalError =>
  new ShoalError('DISK_FULL', `Cannot store chunk ${id}: the disk is full`);

export const singleFile = (shelf: string, id: string): string => `single-${shelf}/${id}`;

/** With the real order of steps: temporary file, sync, rename, sync. */
const simSingleFiles = (host: Host, shelf: string): SingleFiles => {
  const { disk } = host;
  const temp = `temp-${shelf}/`;
  const pathOf = (id: string): string => singleFile(shelf, id);
  let count = 0;
  /** By their first two digits, as the real folders. */
  const folders = new Map<string, Set<string>>();
  const add = (id: string): void =>
    void folders.set(id.slice(0, 2), (folders.get(id.slice(0, 2)) ?? new Set()).add(id));
  for (const name of disk.names())
    if (name.startsWith(temp)) disk.write(name, undefined);
    else if (name.startsWith(pathOf(''))) add(name.slice(pathOf('').length));
  return {
    pathOf,
    async write(id, bytes) {
      if (disk.full) throw full(id);
      const temporary = `${temp}${id}.${count++}`;
      disk.write(temporary, bytes);
      await flush(host);
      disk.rename(temporary, pathOf(id));
      add(id);
      await flush(host);
    },
    read: async (id) => disk.read(pathOf(id))?.slice(),
    async readPart(id, at, into) {
      const bytes = disk.read(pathOf(id))?.subarray(at, at + into.length);
      if (bytes?.length === into.length) into.set(bytes);
      return bytes?.length === into.length;
    },
    sizeOf: async (id) => disk.read(pathOf(id))?.length,
    async remove(id) {
      if (folders.get(id.slice(0, 2))?.delete(id)) disk.write(pathOf(id), undefined);
    },
    get folders() {
      return [...folders.keys()].sort();
    },
    list: async (prefix) => [...(folders.get(prefix) ?? [])].sort(),
    removeFolder: async (prefix) => !folders.get(prefix)?.size && folders.delete(prefix),
  };
};

export const simDataDirectory =
  (host: Host): typeof openDataDirectory =>
  async (path, { shelf = 'chunk' }) => {
    const { disk } = host;
    const [containers, singles] = [simContainerFiles(host, shelf), simSingleFiles(host, shelf)];
    await flush(host);
    return {
      ...{ path, containers, singles },
      retired: undefined,
      retire: (why) => host.world.fail(new Error(`a sound directory was retired: ${why}`)),
      isStalled: false,
      kind: 'folder',
      quarantine: async () => {},
      freeBytes: async () => (disk.full ? 0 : diskBytes),
      lastFreeBytes: diskBytes,
      async take(id) {
        if (disk.full) throw full(id);
      },
    };
  };
