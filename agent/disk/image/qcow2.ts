/**
 * Reads the disk inside a qcow2 image, by QEMU's docs/interop/qcow2.txt. It touches only the tables and clusters that
 * a read needs, and it has no way to open another file. A malformed image yields DAMAGED, whatever it holds.
 */
import { constants, inflateRawSync, zstdDecompressSync } from 'node:zlib';
import { ShoalError } from '../../../proto/error.ts';
import { bytesView } from '../../image/bytes-view.ts';
import { inspectQcow2 } from '../../image/inspect-qcow2.ts';
import { openLru } from '../lru.ts';

/** Bytes of a file or a disk. Past the end they read as zeros. */
export interface ImageBytes {
  readonly sizeBytes: number;
  read(offset: number, into: Uint8Array): Promise<void>;
  /** False only if the whole range is known to be zeros. */
  hasData(offset: number, length: number): Promise<boolean>;
}

const offsetMask = 0x00fffffffffffe00n;
const compressedBit = 1n << 62n;
const zeroBit = 1n;
const subclusters = 32;
/** Tables are read in pieces of this size. */
const pageBytes = 4096;
const cacheBytesMax = 1024 * 1024;

const damaged = (why: string, cause?: unknown): ShoalError =>
  new ShoalError('DAMAGED', `Cannot read the qcow2 image: ${why}`, { cause });

/** The next cluster's frame follows in the same sector, and zlib would go on with it. RFC 8878, 3.1.1. */
const firstZstdFrame = (bytes: Buffer): Buffer => {
  const flags = bytes.readUInt8(4);
  const isSingleSegment = (flags & 32) !== 0;
  const sizeFieldBytes = flags >> 6 === 0 ? Number(isSingleSegment) : 1 << (flags >> 6);
  let at = 5 + Number(!isSingleSegment) + ((1 << (flags & 3)) >> 1) + sizeFieldBytes;
  for (let isLast = false; !isLast; ) {
    const head = bytes.readUIntLE(at, 3);
    const isRunOfOneByte = (head & 6) === 2;
    isLast = (head & 1) === 1;
    at += 3 + (isRunOfOneByte ? 1 : head >> 3);
  }
  const checksumBytes = flags & 4;
  return bytes.subarray(0, at + checksumBytes);
};

const readHeader = async (file: ImageBytes) => {
  const head = Buffer.alloc(112);
  await file.read(0, head);
  const finding = inspectQcow2(bytesView(head));
  if (!finding) throw damaged('it has no qcow2 header');
  if (finding.fault || finding.virtualBytes === null) throw damaged(finding.fault ?? 'it is too large');
  if (head.readUInt32BE(32) !== 0) throw damaged('it is encrypted');
  const features = head.readUInt32BE(4) === 3 ? head.readUInt8(79) : 0;
  return {
    sizeBytes: finding.virtualBytes,
    clusterBits: head.readUInt32BE(20),
    l1Entries: head.readUInt32BE(36),
    l1Offset: Number(head.readBigUInt64BE(40) & offsetMask),
    isZstd: (features & 8) !== 0 && head.readUInt8(104) === 1,
    isExtended: (features & 16) !== 0,
  };
};

export const openQcow2 = async (file: ImageBytes): Promise<ImageBytes> => {
  const { sizeBytes, clusterBits, l1Entries, l1Offset, isZstd, isExtended } = await readHeader(file);
  const clusterBytes = 2 ** clusterBits;
  const entryBytes = isExtended ? 16 : 8;
  const l2Entries = clusterBytes / entryBytes;
  const unitBytes = isExtended ? clusterBytes / subclusters : clusterBytes;
  const cache = openLru<Buffer>(cacheBytesMax, (bytes) => bytes.length);

  const load = async (offset: number, length: number): Promise<Buffer> => {
    if (offset >= file.sizeBytes) throw damaged(`it points to byte ${offset}, past its end`);
    const bytes = Buffer.allocUnsafe(length);
    await file.read(offset, bytes);
    return bytes;
  };
  const wordAt = async (offset: number): Promise<bigint> => {
    const start = offset - (offset % pageBytes);
    return (await cache.get(`table ${start}`, () => load(start, pageBytes))).readBigUInt64BE(offset - start);
  };
  /** 0 if the cluster has none. */
  const tableOf = async (cluster: number): Promise<number> => {
    const index = Math.floor(cluster / l2Entries);
    return index < l1Entries ? Number((await wordAt(l1Offset + index * 8)) & offsetMask) : 0;
  };
  const inflate = async (entry: bigint): Promise<Buffer> => {
    const offsetBits = BigInt(70 - clusterBits);
    const offset = Number(entry & ((1n << offsetBits) - 1n));
    const sectors = Number((entry & (compressedBit - 1n)) >> offsetBits) + 1;
    const packed = await load(offset, sectors * 512 - (offset % 512));
    const bound = { maxOutputLength: clusterBytes };
    try {
      const bytes = isZstd
        ? zstdDecompressSync(firstZstdFrame(packed), bound)
        : inflateRawSync(packed, { ...bound, finishFlush: constants.Z_SYNC_FLUSH });
      if (bytes.length === clusterBytes) return bytes;
    } catch (cause) {
      throw damaged(`the cluster at byte ${offset} cannot be decompressed`, cause);
    }
    throw damaged(`the cluster at byte ${offset} is too short`);
  };
  /** The range lies within one cluster or subcluster. */
  const readUnit = async (offset: number, into: Uint8Array): Promise<unknown> => {
    const cluster = Math.floor(offset / clusterBytes);
    const within = offset % clusterBytes;
    const table = await tableOf(cluster);
    if (table === 0) return into.fill(0);
    const entryOffset = table + (cluster % l2Entries) * entryBytes;
    const entry = await wordAt(entryOffset);
    if (entry & compressedBit) {
      const bytes = await cache.get(`cluster ${cluster}`, () => inflate(entry));
      return into.set(bytes.subarray(within, within + into.length));
    }
    const isAllocated = isExtended
      ? ((await wordAt(entryOffset + 8)) >> BigInt(Math.floor(within / unitBytes))) & 1n
      : !(entry & zeroBit);
    const start = Number(entry & offsetMask);
    return isAllocated && start !== 0 ? file.read(start + within, into) : into.fill(0);
  };

  return {
    sizeBytes,
    async read(offset, into) {
      const length = Math.max(0, Math.min(into.length, sizeBytes - offset));
      into.fill(0, length);
      for (let at = 0; at < length; ) {
        const end = Math.min(length, at + unitBytes - ((offset + at) % unitBytes));
        await readUnit(offset + at, into.subarray(at, end));
        at = end;
      }
    },
    async hasData(offset, length) {
      const end = Math.min(offset + length, sizeBytes) / clusterBytes;
      for (
        let cluster = Math.floor(offset / clusterBytes);
        cluster < end;
        cluster += l2Entries - (cluster % l2Entries)
      )
        if ((await tableOf(cluster)) !== 0) return true;
      return false;
    },
  };
};
