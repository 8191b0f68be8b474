/**
 * Bounds what chunk files take of libuv's thread pool, over all directories of the process. That pool serves its calls in order,
 * so without a bound the flush of a volume, or the log write behind a lease, would wait behind the fsyncs of objects.
 */
import { fileCallsInFlightMax, partReadsInFlightMax } from '../limits.ts';
import { gate } from '../pacing/gate.ts';

/** For work that makes one call at a time. It must not enter again while it is inside. */
export const fileCalls = gate(fileCallsInFlightMax);
/** Apart from the others, because guests wait for these. */
export const partReads = gate(partReadsInFlightMax);
