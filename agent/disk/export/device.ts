/** A disk as NBD clients see it: any byte range, on top of whole blocks. */

import { hasCode, ShoalError } from '../../../proto/error.ts';
import { takeBuffer } from '../buffers.ts';
import { lentBlocksMin } from '../limits.ts';
import type { Device } from '../nbd/port.ts';
import { blockBytes } from '../port.ts';
import type { DiskWriter } from '../writer.ts';
import { allocationOf } from './allocation.ts';

export interface DeviceSource {
  /** The size as last seen, and after another look at the register. */
  sizeBytes(): number;
  freshSizeBytes(): Promise<number>;
  /** Undefined until the disk is taken over. */
  writer(): DiskWriter | undefined;
  /** Resolves when it is. */
  ready(): Promise<DiskWriter>;
  read(block: number, into: Uint8Array): Promise<void>;
  /** Notes that a request is waiting for this. */
  waitFor<T>(work: Promise<T>): Promise<T>;
}

/** Splits a range into a partial first block, whole blocks, and a partial last block. Any of them may be empty. */
const boundsOf = (offset: number, length: number) => {
  const end = offset + length;
  const from = Math.min(end, Math.ceil(offset / blockBytes) * blockBytes);
  return { end, from, to: Math.max(from, end - (end % blockBytes)) };
};

export const openDevice = (source: DeviceSource): Device => {
  const { waitFor } = source;
  /** Blocks that are being read to change a part of them. */
  const patches = new Set<{ readonly block: number; isStale: boolean }>();

  const checkRange = async (offset: number, length: number): Promise<void> => {
    if (offset + length > (await source.freshSizeBytes()))
      throw new ShoalError('RANGE_NOT_SATISFIABLE', `Byte ${offset + length} is past the end of the disk`);
  };
  const isInside = (offset: number, length: number): boolean => offset + length <= source.sizeBytes();
  /** `apply` runs without a pause after the check for room, and says whether it wrote. */
  const change = async (
    kind: 'write' | 'zero',
    block: number,
    count: number,
    apply: (writer: DiskWriter) => boolean,
  ): Promise<boolean> => {
    const writer = source.writer() ?? (await source.ready());
    for (let room = writer.room(kind); room; room = writer.room(kind)) await waitFor(room);
    try {
      return apply(writer);
    } finally {
      for (const patch of patches) patch.isStale ||= patch.block >= block && patch.block < block + count;
    }
  };
  const writePart = async (offset: number, bytes: Uint8Array): Promise<void> => {
    const block = Math.floor(offset / blockBytes);
    const whole = Buffer.allocUnsafe(blockBytes);
    const writer = source.writer() ?? (await source.ready());
    for (let isWritten = bytes.length === 0; !isWritten;) {
      const patch = { block, isStale: false };
      patches.add(patch);
      try {
        await waitFor(writer.read(block, whole));
        whole.set(bytes, offset % blockBytes);
        if (patch.isStale) continue;
        isWritten = await change('write', block, 1, () => {
          if (!patch.isStale) writer.write(block, whole);
          return !patch.isStale;
        });
      } finally {
        patches.delete(patch);
      }
    }
  };
  /** Without bytes it writes zeros. */
  const write = async (offset: number, length: number, bytes?: Uint8Array): Promise<void> => {
    if (!isInside(offset, length)) await checkRange(offset, length);
    const { end, from, to } = boundsOf(offset, length);
    const part = (start: number, stop: number): Uint8Array =>
      bytes?.subarray(start - offset, stop - offset) ?? new Uint8Array(stop - start);
    const [block, count] = [from / blockBytes, (to - from) / blockBytes];
    if (offset < from) await writePart(offset, part(offset, from));
    if (count > 0)
      await change(bytes ? 'write' : 'zero', block, count, (writer) => {
        if (bytes) writer.write(block, part(from, to));
        else writer.zero(block, count);
        return true;
      });
    if (to < end) await writePart(to, part(to, end));
  };

  return {
    sizeBytes: source.freshSizeBytes,
    write: (offset, bytes) => write(offset, bytes.length, bytes),
    zero: (offset, length) => write(offset, length),
    trim: (offset, length) =>
      write(offset, length).catch((error: unknown) => {
        const { from, to } = boundsOf(offset, length);
        if (!hasCode(error, 'DISK_FULL') || to - from === length) throw error;
        return write(from, to - from);
      }),
    async read(offset, length) {
      if (!isInside(offset, length)) await checkRange(offset, length);
      const skip = offset % blockBytes;
      const [block, count] = [(offset - skip) / blockBytes, Math.ceil((skip + length) / blockBytes)];
      const lending = count >= lentBlocksMin && source.writer()?.lend(block, count);
      const lent = lending && (await waitFor(lending));
      const bytes = lent || takeBuffer(count * blockBytes);
      if (!lent) await waitFor(source.read(block, bytes));
      return bytes.subarray(skip, skip + length);
    },
    flush: async () => waitFor((source.writer() ?? (await source.ready())).flush()),
    async allocation(offset, length, extentsMax) {
      if (!isInside(offset, length)) await checkRange(offset, length);
      const writer = source.writer();
      return writer ? allocationOf(writer, offset, length, extentsMax) : [{ length, isHole: false }];
    },
  };
};
