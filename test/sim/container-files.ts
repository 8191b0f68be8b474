/**
 * Containers on a virtual disk. Each block is a file of its own, `SHELF/CONTAINER/BLOCK`, so a crash keeps, loses or tears
 * each block of a write on its own. A block without a file is a hole. `SHELF/CONTAINER` is the container's name.
 */

import type { ContainerFiles } from '../../agent/chunk/disk/container-files.ts';
import { blockBytes } from '../../agent/chunk/limits.ts';
import { ShoalError } from '../../proto/error.ts';
import { flush } from './key-value.ts';
import type { Host } from './node.ts';

export const blockFile = (path: string, at: number): string => `${path}/${Math.floor(at / blockBytes)}`;

export const readBlocks = (
  read: (name: string) => Uint8Array | undefined,
  path: string,
  at: number,
  into: Uint8Array,
): Uint8Array => {
  into.fill(0);
  for (let done = 0; done < into.length;) {
    const start = (at + done) % blockBytes;
    const block = read(blockFile(path, at + done));
    if (block) into.set(block.subarray(start, start + into.length - done), done);
    done += blockBytes - start;
  }
  return into;
};

export const simContainerFiles = (host: Host, shelf: string): ContainerFiles => {
  const { disk } = host;
  const pathOf = (container: string): string => `${shelf}/${container}`;
  const sizes = new Map<string, number>();
  const pattern = new RegExp(`^${shelf}/([0-9a-f]{12})(?:/(\\d+))?$`);
  for (const name of disk.names()) {
    const [, container, block = -1] = pattern.exec(name) ?? [];
    if (!container) continue;
    if (!disk.read(pathOf(container))) disk.write(name, undefined);
    else sizes.set(container, Math.max(sizes.get(container) ?? 0, (Number(block) + 1) * blockBytes));
  }

  const punch = (container: string, at: number, length: number): void => {
    if (at % blockBytes !== 0 || length % blockBytes !== 0)
      host.world.fail(new Error(`a hole of ${length} bytes at ${at} is not whole blocks`));
    for (let offset = at; offset < at + length; offset += blockBytes) {
      const name = blockFile(pathOf(container), offset);
      if (disk.read(name)) disk.write(name, undefined);
    }
  };
  const readPart = (container: string, at: number, into: Uint8Array): boolean => {
    if (at + into.length > (sizes.get(container) ?? -1)) return false;
    readBlocks(disk.read, pathOf(container), at, into);
    return true;
  };

  return {
    pathOf,
    list: async () => [...sizes.keys()],
    async append(container, from, pieces) {
      if (disk.full) throw new ShoalError('DISK_FULL', 'Cannot store chunks: the disk is full');
      if (from === 0) {
        disk.write(pathOf(container), new Uint8Array());
        sizes.set(container, 0);
        await flush(host);
      }
      let at = from;
      for (const piece of pieces)
        for (let done = 0; done < piece.length; done += blockBytes, at += blockBytes)
          disk.write(blockFile(pathOf(container), at), piece.subarray(done, done + blockBytes));
      sizes.set(container, at);
      await flush(host);
    },
    async read(container, at, length) {
      const bytes = new Uint8Array(length);
      return readPart(container, at, bytes) ? bytes : undefined;
    },
    readPart: async (container, at, into) => readPart(container, at, into),
    sizeOf: async (container) => sizes.get(container),
    sync: () => flush(host),
    punch: async (container, at, length) => punch(container, at, length),
    holesFreeSpace: true,
    async remove(container) {
      disk.write(pathOf(container), undefined);
      punch(container, 0, sizes.get(container) ?? 0);
      sizes.delete(container);
    },
  };
};
