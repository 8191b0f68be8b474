/** The bounds of an archive. */
import { dayMs, KiB, MiB } from '../../../proto/units.ts';

/** The newest format that this release reads, and the one that it writes. */
export const archiveFormat = 1;

/** What one object holds: the largest chunk. */
export const objectBytesMax = 4 * MiB;
/** Shorter chunks share an object. A read fetches the whole object, so this is also the most that it fetches in vain. */
export const sharedChunkBytesMax = 256 * KiB;
export const sharedObjectBytes = 2 * MiB;
/** The row of an object lists its chunks. */
export const objectChunksMax = 1_024;
/** Shared objects that a reader keeps, because their other chunks are usually read next. */
export const sharedCacheBytes = 16 * MiB;

/** Objects on their way from one host to one target. Each holds a buffer of 4 MiB. */
export const uploadsMax = 4;
export const readsMax = 4;
/** Requests at a time that move few bytes: manifests, deletes and rows. */
export const smallRequestsMax = 8;

/** A blob ends after an item with a chance of the item's length in this, so that an insertion changes only one blob. */
export const blobBytesMean = 64 * KiB;
export const blobBytesMax = 512 * KiB;
/** With a full blob before it, the largest item still fits in an object. */
export const itemBytesMax = 3 * MiB;
/** A part of more blobs gets another level. */
export const rootBlobsMax = 8;

/** A hold is written once a day, and lasts until the end of the second day after. */
export const holdMs = 3 * dayMs;
/** They share one record, and prune asks for each that a target does not list. */
export const pinsMax = 200;
/** Prune gives up after so many refused deletes without one that succeeded. */
export const refusalsMax = 100;
/** Objects that prune forgets, and then deletes, at a time. */
export const pruneBatchObjects = 256;
/** An inventory has the sizes of so many objects, about 20 MiB, and of further ones only that they exist. */
export const sizesKeptMax = 200_000;
/** Places that verify and prune remember, so as not to read what several disks or backups share again. About 10 MiB. */
export const seenPlacesMax = 50_000;
