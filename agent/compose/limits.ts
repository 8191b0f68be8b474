/** Bounds of the agent as a whole. */
import { MiB, secondMs } from '../../proto/units.ts';

/**
 * With the first write of a start lmdb gets what the log of rows has, up to 4 MiB, which may take twice that in pages. The rest is for
 * a lock, a few lists, and those who come to delete. That is half of it.
 */
export const spareRoomBytes = 24 * MiB;
/** A running agent frees half of it in steps of this size, in case another program takes what is freed. */
export const spareRoomStepBytes = 4 * MiB;
export const spareRoomLookMs = secondMs;
