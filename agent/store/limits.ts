import { GiB, KiB, MiB } from '../../proto/units.ts';

/**
 * lmdb's own bound with 4 KiB pages is 1,978 bytes: a key of that length is the store's own. What is left over belongs to the
 * prefix of a namespace.
 */
export const keyBytesMax = 1_977;

/** What the log takes before lmdb gets it: some 340 uploads of 4 KiB. Twice that is held in memory, and read after a crash. */
export const logBytesMax = 2 * MiB;

/** With less room than this on the disk each group is written to lmdb at once. */
export const roomBytesMin = 64 * MiB;

/**
 * Address space that lmdb maps at first. It costs nothing until rows fill it, and growing beyond it (lmdb-js does
 * that by itself) has to wait for readers: room for some 30 million rows of 500 bytes before that happens once.
 */
export const mapBytes = 16 * GiB;

/**
 * Entries of LMDB's lists of free pages that it takes into memory, and keeps there. lmdb-js checks them at each commit, in
 * quadratic time: some 20 ms for these, and a second for its default of 50,000. Pages that it leaves unused wait for a trim.
 */
export const freeListLimits = { maxFreeSpaceToLoad: 6_000, maxFreeSpaceToRetain: 9_000 } as const;

/**
 * Transactions that share one fsync at most. An fsync takes 0.3 to 5 ms and a small transaction 5 µs, so more in
 * one group would no longer save fsyncs but make everyone in it wait for the longest.
 */
export const groupTransactionsMax = 1_024;

/** Waiting transactions: some 10 s of work on a slow disk. Beyond this a caller should hear BUSY, not wait longer. */
export const queuedTransactionsMax = 16 * KiB;

/** Less free than this when a write was cut short: the disk was full. A short write fills all but the last pages. */
export const fullDiskBytes = MiB;

/** Look-ups that are remembered: the rows of the requests in flight, and what all of them ask for. */
export const cachedKeysMax = 256;
/** Registers and sums are shorter; what is longer holds an object, which is seldom asked for twice in a moment. */
export const cachedValueBytesMax = KiB;

/** A commit of lmdb reads the values that it deletes, for the store's sum. The log turns early when they exceed this: some 20 ms. */
export const deletedBytesMax = 32 * MiB;

/** Fewer unused bytes are not worth a trim: a busy store reuses them within seconds. */
export const trimBytesMin = 16 * MiB;
/** Shorter runs of unused pages keep their blocks, for the tree's own pages, which deletions on a full disk need. */
export const holeBytesMin = 16 * KiB;
/** What a trim punches while commits wait: some 20 ms. */
export const holeBytesMax = 32 * MiB;
export const holesPerSliceMax = 64;
/** One at a time, each hole would hold the commits up for a turn of the busy event loop. */
export const holesInFlightMax = 16;
export const trimPauseMs = 5;

/** A check of the store moves its snapshot after so many commits, whose freed pages wait for that. A move costs some ten reads. */
export const snapshotCommitsMax = 4;
/** Of a check or a trim. Each read waits for a turn of the busy event loop, and both must be faster than the uploads. */
export const readsInFlightMax = 16;

/** A start may read a store of this size whole, which takes a few seconds. */
export const smallStoreBytesMax = 256 * MiB;
