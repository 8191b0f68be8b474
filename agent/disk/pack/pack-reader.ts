/**
 * A pack is a chunk of slots, followed by its salt. A slot is one block and a CRC-32 that is seeded with the salt and
 * the slot's number, so a block is verified without loading the rest. On a mismatch the whole chunk is read, which
 * checks its BLAKE3 name, takes a good copy and starts the repair.
 */

import { ShoalError } from '../../../proto/error.ts';
import type { SingleChunks } from '../../chunk/port.ts';
import { asBuffer } from '../blocks.ts';
import { giveBuffer, takeBuffer } from '../buffers.ts';
import { type Cipher, checksum, checksumSeed, saltBytes } from '../cipher.ts';
import { openLru } from '../lru.ts';
import { blockBytes } from '../port.ts';
import type { BlobRef, PackRef } from '../record.ts';

export const slotBytes = blockBytes + 4;
export const packBytes = (slots: number): number => slots * slotBytes + saltBytes;
/** In the cipher's units. */
export const slotPosition = (slot: number): number => (slot * blockBytes) / 16;
/** A blob starts with its length. */
export const blobHeadBytes = 4;

/** `into` is filled with the blocks from `slot` on. */
export interface PackPart {
  readonly slot: number;
  readonly into: Uint8Array;
}

export interface PackReader {
  /** With one request, which also fetches the slots between the parts. These ascend. */
  readParts(pack: PackRef, parts: readonly PackPart[]): Promise<void>;
  /** Fills `into` with the blocks from `slot` on. */
  read(pack: PackRef, slot: number, into: Uint8Array): Promise<void>;
  blob(ref: BlobRef): Promise<Uint8Array>;
}

export const openPackReader = (chunks: SingleChunks, cipher: Cipher, signal: AbortSignal): PackReader => {
  // Reads that meet the same bad copy share one fetch.
  const wholes = openLru<Uint8Array>(1);

  const unpack = (pack: PackRef, slot: number, stored: Buffer, into: Uint8Array): boolean => {
    const seed = checksumSeed(pack) + slot;
    for (let index = 0; index * blockBytes < into.length; index++) {
      const at = index * slotBytes;
      const block = stored.subarray(at, at + blockBytes);
      if (checksum(block, seed + index) !== stored.readUInt32LE(at + blockBytes)) return false;
      into.set(block, index * blockBytes);
    }
    if (pack.key !== null) into.set(cipher.apply(pack, slotPosition(slot), into));
    return true;
  };

  const readParts: PackReader['readParts'] = async (pack, parts) => {
    const first = parts[0]?.slot ?? 0;
    const end = Math.max(...parts.map(({ slot, into }) => slot + into.length / blockBytes));
    const unpackAll = (bytes: Buffer): boolean =>
      parts.every(({ slot, into }) => unpack(pack, slot, bytes.subarray((slot - first) * slotBytes), into));
    const at = first * slotBytes;
    const stored = takeBuffer((end - first) * slotBytes);
    if ((await chunks.readPart(pack.id, at, stored, signal)) && unpackAll(stored)) return giveBuffer(stored);
    const whole = await wholes.get(pack.id, () => chunks.read(pack.id, signal));
    if (whole.length < at + stored.length || !unpackAll(asBuffer(whole).subarray(at)))
      throw new ShoalError('DAMAGED', `Cannot read slot ${first} of pack ${pack.id}: its checksum is wrong`);
  };
  const read: PackReader['read'] = (pack, slot, into) => readParts(pack, [{ slot, into }]);

  return {
    read,
    readParts,
    async blob({ pack, slot, count }) {
      const bytes = Buffer.allocUnsafe(count * blockBytes);
      await read(pack, slot, bytes);
      return bytes.subarray(blobHeadBytes, blobHeadBytes + bytes.readUInt32LE());
    },
  };
};
