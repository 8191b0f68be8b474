/**
 * How large an image may be for each use that a server makes of it. Pure. The API checks what it knows, and the host checks
 * again, because the size of a packed image is known only once it is unpacked.
 */
import { ShoalError } from '../../../proto/error.ts';
import { mebibytesText } from '../../../proto/size-text.ts';
import { GiB, MiB } from '../../../proto/units.ts';
import { fileBytesMaxFor } from '../../image/limits.ts';
import type { ImageDisk } from '../../image/port.ts';
import { rescueGiBAllowed, unsizedRootGiBMax } from '../limits.ts';
import { disksOf } from '../record/disks.ts';
import type { Flavor, Server } from '../record/server.ts';

export interface Bound {
  readonly what: string;
  readonly bytesMax: number;
}

/** A flavor without a disk takes the image's size, up to a limit. */
export const rootBound = ({ diskGiB }: Pick<Flavor, 'diskGiB'>): Bound => ({
  what: 'disk',
  bytesMax: (diskGiB || unsizedRootGiBMax) * GiB,
});

/** For a rescue disk or a CD, which may be larger than a very small root disk. */
export const mediumBound = (root: Bound): Bound => ({
  what: 'allowance for a rescue disk or CD',
  bytesMax: Math.max(root.bytesMax, rescueGiBAllowed * GiB),
});

/** For a kernel or a ramdisk. */
export const memoryBound = ({ memoryMiB }: Flavor): Bound => ({ what: 'memory', bytesMax: memoryMiB * MiB });

export const rootBoundOf = (server: Server): Bound => {
  const root = disksOf(server).find(({ role, storage }) => role === 'root' && storage === 'volume');
  return rootBound(root ? { diskGiB: root.sizeBytes / GiB } : server.flavor);
};

/** Throws BAD_REQUEST. `bytes` is the length of the file, which in a qcow2 can be far more than the disk that it describes. */
export const checkBound = (
  { what, bytesMax }: Bound,
  { bytes, virtualBytes }: Pick<ImageDisk, 'bytes' | 'virtualBytes'>,
): void => {
  if (virtualBytes <= bytesMax && bytes <= fileBytesMaxFor(bytesMax)) return;
  const needed = virtualBytes > bytesMax ? virtualBytes : bytes;
  const inUnit = (count: number): string =>
    what === 'memory' ? mebibytesText(Math.ceil(count / MiB)) : `${Math.ceil(count / GiB)} GiB`;
  throw new ShoalError(
    'BAD_REQUEST',
    `Flavor's ${what} is too small for requested image. Flavor ${what} is ${bytesMax} bytes, image is ${needed} bytes. It has ${inUnit(bytesMax)}, and the image needs ${inUnit(needed)}.`,
  );
};
