import { GiB, hourMs, MiB, minuteMs } from '../../../proto/units.ts';

/** Appliances on one host. Their memory is not reserved, so they are few. A project has one at a time. */
export const appliancesMax = 2;
export const applianceMemoryMiB = 512;
/** Requests that wait behind another of the same project. */
export const fetchesWaitingMax = 16;
/** QEMU maps a gibibyte for translated code alone. */
export const addressSpaceBytesMax = 8 * GiB;
/** Of the overlay that takes the writes of a journal's replay. The largest XFS log has 2 GiB. */
export const overlayBytesMax = 4 * GiB;
/** Of one command's output: the names of some 500,000 files. */
export const answerBytesMax = 16 * MiB;
/** A damaged file system can hang the appliance, and a client can stop reading. */
export const stallMs = 10 * minuteMs;
export const fetchMsMax = 12 * hourMs;
