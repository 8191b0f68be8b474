/** Bounds of replicated disks. */
import { GiB, KiB, MiB, minuteMs, secondMs } from '../../proto/units.ts';

/** Blocks that one leaf of the block map covers: 16 MiB. */
export const leafBlocks = 4096;
/** Children of each of the two inner levels of the block map. */
export const nodeChildren = 2048;
/** What the three levels of the block map can address. */
export const diskBytesMax = 64 * 1024 * GiB;
/** Snapshots are kept in the disk's register, which every checkpoint rewrites: about 100 KiB. */
export const snapshotsMax = 256;
/** Clones of one disk that have not taken their own references yet, which takes seconds. */
export const pinsMax = 256;

/** Blocks with their checksums, and a salt, that fit in a chunk. */
export const packSlotsMax = 1022;
/** Unwanted slots that a read fetches to save a request. */
export const gapSlotsMax = 16;
/** Packs of one compaction on their way to their owners. */
export const packsInFlightMax = 3;
/** Compactions on a host at once, 16 MiB each. Recoveries have as many places of their own, and also hold a segment. */
export const compactionsMax = 2;
/** Chunk references added or removed at once. */
export const referencesInFlightMax = 16;
/** Decoded nodes of block maps, over all disks. */
export const nodeCacheBytesMax = 48 * MiB;
/** Packs with fewer slots are merged once a disk has `smallPacksMax` of them. An idle guest makes two a minute. */
export const smallPackSlots = 64;
export const smallPacksMax = 64;
/** Live blocks that one round of cleaning moves, 32 MiB. Compaction waits meanwhile. */
export const cleanSlotsMax = 8192;

/** Blocks in one log record, 1 MiB. Longer writes are split. */
export const recordBlocksMax = 256;
/** Segments of one disk. More pile up only while compaction fails. */
export const segmentsMax = 8;
/** Log bytes in one message. */
export const logMessageBytesMax = MiB;
/** Without a flush, writes wait this long to share a message, unless `sendSoonBytes` have gathered. */
export const sendDelayMs = 5;
export const sendSoonBytes = 512 * KiB;
/** This far beyond the last flush, writes wait longer. A long stream is compacted first, and so is sent only as packs. */
export const sendAheadBytesMax = 2 * MiB;
export const streamDelayMs = 5 * secondMs;
/** Longest wait for a host to create or seal a copy, which takes milliseconds. */
export const logCallMs = 2 * secondMs;
/** The same for a host that gossip calls unreachable. */
export const unreachableCallMs = 250;
/** A damaged end of a log is taken for a torn write only after the missing copies had this long to answer. */
export const tornTailWaitMs = 5 * secondMs;
/** Logs stop growing below this much free space. Chunks stop at twice as much, so the backlog can still be flushed. */
export const logReserveBytes = 512 * MiB;
/** A request that waits this long marks its export as stalled. */
export const stalledAfterMs = 3 * secondMs;
/** Longest wait of `export`, `snapshot` and `release` for hosts that do not answer. */
export const callWaitMs = 30 * secondMs;

/** Chunks of images that a host keeps unpacked on its own disk, 2 GiB. */
export const imageCacheChunksMax = 512;
/** Chunks of images that are fetched at once. */
export const imageFetchesMax = 4;

/** Longest NBD request: the protocol's default. */
export const nbdPayloadBytesMax = 32 * MiB;
/** A connection is not read while this many requests or bytes are unanswered. */
export const nbdRequestsMax = 128;
export const nbdBytesInFlightMax = 4 * MiB;
export const nbdConnectionsMax = 16;

/** The simulator and tests shorten these. */
export interface DiskSettings {
  /** A segment is closed and compacted at this length. Writes wait at twice that, or at four times over all segments. */
  readonly segmentBytes: number;
  /** It is also compacted this long after its first write. */
  readonly segmentAgeMs: number;
  /** How often a writer rereads its register, and at least how long lies between two searches for free space. */
  readonly refreshEveryMs: number;
  /** How often disks without a writer, and log copies without a disk, are looked at. */
  readonly sweepEveryMs: number;
  /** Appends from this length on take the bulk channel. */
  readonly bulkBytesMin: number;
}

export const defaultDiskSettings: DiskSettings = {
  segmentBytes: 32 * MiB,
  segmentAgeMs: 30 * secondMs,
  refreshEveryMs: 5 * secondMs,
  sweepEveryMs: minuteMs,
  bulkBytesMin: 256 * KiB,
};
