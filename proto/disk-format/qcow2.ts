/**
 * Reads the disk inside a qcow2 image, by QEMU's docs/interop/qcow2.txt. It touches only the tables and clusters that
 * a read needs, and it has no way to open another file. A malformed image yields DAMAGED, whatever it holds.
 */
import { dataView } from '../bytes.ts';
import { ShoalError } from '../error.ts';
import { bytesView } from './bytes-view.ts';
import { inspectQcow2 } from './inspect-qcow2.ts';

export interface DataRange {
  readonly start: number;
  readonly end: number;
}

/** Bytes of a file or a disk. Past the end they read as zeros. */
export interface ImageBytes {
  readonly sizeBytes: number;
  read(offset: number, into: Uint8Array): Promise<void>;
  /**
   * The next part of a range that may hold data. All between `offset` and it is zeros. It ends after `offset`, and may be
   * empty or only the beginning of the data, so ask again from its end. Without further data it starts at `end`.
   */
  nextData(offset: number, end: number): Promise<DataRange>;
}

/** `nextData` of a file in which no hole is known. */
export const withoutHoles =
  (sizeBytes: number): ImageBytes['nextData'] =>
  async (offset, end) =>
    offset < sizeBytes ? { start: offset, end: Math.min(end, sizeBytes) } : { start: end, end };

/** `length` bytes that begin `at` bytes into a range of the disk, and at byte `from` of the file. */
export interface StoredRun {
  readonly at: number;
  readonly from: number;
  length: number;
}

export interface Qcow2Image extends ImageBytes {
  readonly clusterBytes: number;
  /** Where the file has a range. The rest of it is zeros. Undefined if one of its clusters is compressed. */
  storedRuns(offset: number, length: number): Promise<StoredRun[] | undefined>;
}

export interface Qcow2Parts {
  /** Throws if the result would be larger than `bytesMax`. A deflate stream may be followed by other bytes. */
  inflate(packed: Uint8Array, method: 'deflate' | 'zstd', bytesMax: number): Uint8Array | Promise<Uint8Array>;
  readonly cache: { get(key: string, load: () => Promise<Uint8Array>): Uint8Array | Promise<Uint8Array> };
}

const offsetMask = 0x00fffffffffffe00n;
const compressedBit = 1n << 62n;
const zeroBit = 1n;
const subclusters = 32;
/** Tables are read in pieces of this size. */
const pageBytes = 4096;
/** Bounds the search for the end of a range with data. */
const rangeClustersMax = 512;

const damaged = (why: string, cause?: unknown): ShoalError =>
  new ShoalError('DAMAGED', `Cannot read the qcow2 image: ${why}`, { cause });

/** The next cluster's frame follows in the same sector, and zlib would go on with it. RFC 8878, 3.1.1. */
const firstZstdFrame = (bytes: Uint8Array): Uint8Array => {
  const view = dataView(bytes);
  const flags = view.getUint8(4);
  const isSingleSegment = (flags & 32) !== 0;
  const sizeFieldBytes = flags >> 6 === 0 ? Number(isSingleSegment) : 1 << (flags >> 6);
  let at = 5 + Number(!isSingleSegment) + ((1 << (flags & 3)) >> 1) + sizeFieldBytes;
  for (let isLast = false; !isLast;) {
    const head = view.getUint16(at, true) | (view.getUint8(at + 2) << 16);
    const isRunOfOneByte = (head & 6) === 2;
    isLast = (head & 1) === 1;
    at += 3 + (isRunOfOneByte ? 1 : head >> 3);
  }
  const checksumBytes = flags & 4;
  return bytes.subarray(0, at + checksumBytes);
};

const readHeader = async (file: ImageBytes) => {
  const bytes = new Uint8Array(112);
  await file.read(0, bytes);
  const head = dataView(bytes);
  const finding = inspectQcow2(bytesView(bytes));
  if (!finding) throw damaged('it has no qcow2 header');
  if (finding.fault || finding.virtualBytes === null) throw damaged(finding.fault ?? 'it is too large');
  if (head.getUint32(32) !== 0) throw damaged('it is encrypted');
  const features = head.getUint32(4) === 3 ? head.getUint8(79) : 0;
  return {
    sizeBytes: finding.virtualBytes,
    clusterBits: head.getUint32(20),
    l1Entries: head.getUint32(36),
    l1Offset: Number(head.getBigUint64(40) & offsetMask),
    isZstd: (features & 8) !== 0 && head.getUint8(104) === 1,
    isExtended: (features & 16) !== 0,
  };
};

export const readQcow2 = async (parts: Qcow2Parts, file: ImageBytes): Promise<Qcow2Image> => {
  const { sizeBytes, clusterBits, l1Entries, l1Offset, isZstd, isExtended } = await readHeader(file);
  const clusterBytes = 2 ** clusterBits;
  const entryBytes = isExtended ? 16 : 8;
  const l2Entries = clusterBytes / entryBytes;
  const unitBytes = isExtended ? clusterBytes / subclusters : clusterBytes;
  const { cache } = parts;

  const load = async (offset: number, length: number): Promise<Uint8Array> => {
    if (offset >= file.sizeBytes) throw damaged(`it points to byte ${offset}, past its end`);
    const bytes = new Uint8Array(length);
    await file.read(offset, bytes);
    return bytes;
  };
  const pageAt = (start: number): Uint8Array | Promise<Uint8Array> =>
    cache.get(`table ${start}`, () => load(start, pageBytes));
  const wordAt = async (offset: number): Promise<bigint> =>
    dataView(await pageAt(offset - (offset % pageBytes))).getBigUint64(offset % pageBytes);
  /** The first entry of a table from `from` on whose first word matches, or else `to`. */
  const findEntry = async (
    table: { readonly offset: number; readonly entryBytes: number },
    from: number,
    to: number,
    matches: (word: bigint) => boolean,
  ): Promise<number> => {
    for (let index = from; index < to;) {
      const offset = table.offset + index * table.entryBytes;
      const page = dataView(await pageAt(offset - (offset % pageBytes)));
      for (let at = offset % pageBytes; at < pageBytes && index < to; at += table.entryBytes, index++)
        if (matches(page.getBigUint64(at))) return index;
    }
    return to;
  };
  const mayHoldData = (entry: bigint): boolean =>
    (entry & compressedBit) !== 0n || ((entry & offsetMask) !== 0n && (isExtended || !(entry & zeroBit)));
  /** 0 if the cluster has none. */
  const tableOf = async (cluster: number): Promise<number> => {
    const index = Math.floor(cluster / l2Entries);
    return index < l1Entries ? Number((await wordAt(l1Offset + index * 8)) & offsetMask) : 0;
  };
  const inflate = async (entry: bigint): Promise<Uint8Array> => {
    const offsetBits = BigInt(70 - clusterBits);
    const offset = Number(entry & ((1n << offsetBits) - 1n));
    const sectors = Number((entry & (compressedBit - 1n)) >> offsetBits) + 1;
    const packed = await load(offset, sectors * 512 - (offset % 512));
    try {
      const bytes = isZstd
        ? await parts.inflate(firstZstdFrame(packed), 'zstd', clusterBytes)
        : await parts.inflate(packed, 'deflate', clusterBytes);
      if (bytes.length === clusterBytes) return bytes;
    } catch (cause) {
      if (cause instanceof ShoalError) throw cause;
      throw damaged(`the cluster at byte ${offset} cannot be decompressed`, cause);
    }
    throw damaged(`the cluster at byte ${offset} is too short`);
  };
  /** The place of a byte in the file, or 0 if it is a zero. A bigint is the entry of its compressed cluster. */
  const locate = async (offset: number): Promise<number | bigint> => {
    const cluster = Math.floor(offset / clusterBytes);
    const within = offset % clusterBytes;
    const table = await tableOf(cluster);
    if (table === 0) return 0;
    const entryOffset = table + (cluster % l2Entries) * entryBytes;
    const entry = await wordAt(entryOffset);
    if (entry & compressedBit) return entry;
    const isAllocated = isExtended
      ? ((await wordAt(entryOffset + 8)) >> BigInt(Math.floor(within / unitBytes))) & 1n
      : !(entry & zeroBit);
    const start = Number(entry & offsetMask);
    return isAllocated && start !== 0 ? start + within : 0;
  };
  /** The range lies within one cluster or subcluster. */
  const readUnit = async (offset: number, into: Uint8Array): Promise<unknown> => {
    const place = await locate(offset);
    if (typeof place === 'number') return place === 0 ? into.fill(0) : file.read(place, into);
    const within = offset % clusterBytes;
    const bytes = await (into.length === clusterBytes
      ? inflate(place)
      : cache.get(`cluster ${offset - within}`, () => inflate(place)));
    return into.set(bytes.subarray(within, within + into.length));
  };

  return {
    sizeBytes,
    clusterBytes,
    async storedRuns(offset, length) {
      const runs: StoredRun[] = [];
      const inside = Math.min(length, sizeBytes - offset);
      for (let at = 0; at < inside;) {
        const end = Math.min(inside, at + unitBytes - ((offset + at) % unitBytes));
        const [from, last] = [await locate(offset + at), runs.at(-1)];
        if (typeof from === 'bigint') return undefined;
        if (last && last.at + last.length === at && last.from + last.length === from) last.length += end - at;
        else if (from !== 0) runs.push({ at, from, length: end - at });
        at = end;
      }
      return runs;
    },
    async read(offset, into) {
      const length = Math.max(0, Math.min(into.length, sizeBytes - offset));
      into.fill(0, length);
      for (let at = 0; at < length;) {
        const end = Math.min(length, at + unitBytes - ((offset + at) % unitBytes));
        await readUnit(offset + at, into.subarray(at, end));
        at = end;
      }
    },
    async nextData(offset, end) {
      const [first, last] = [
        Math.floor(offset / clusterBytes),
        Math.ceil(Math.min(end, sizeBytes) / clusterBytes),
      ];
      const tables = offset < sizeBytes ? Math.min(l1Entries, Math.ceil(last / l2Entries)) : 0;
      const l1 = { offset: l1Offset, entryBytes: 8 };
      const index = await findEntry(
        l1,
        Math.floor(first / l2Entries),
        tables,
        (word) => (word & offsetMask) !== 0n,
      );
      if (index === tables) return { start: end, end };
      // One table at a time, so that the caller can pause between the many empty ones that a file may name.
      const origin = index * l2Entries;
      const l2 = { offset: await tableOf(origin), entryBytes };
      const limit = Math.min(l2Entries, last - origin);
      const from = await findEntry(l2, Math.max(0, first - origin), limit, mayHoldData);
      const to = await findEntry(
        l2,
        from,
        Math.min(limit, from + rangeClustersMax),
        (word) => !mayHoldData(word),
      );
      const byteOf = (entry: number): number =>
        Math.max(offset, Math.min(end, sizeBytes, (origin + entry) * clusterBytes));
      return { start: byteOf(from), end: byteOf(to) };
    },
  };
};
