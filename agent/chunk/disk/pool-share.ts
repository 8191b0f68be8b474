/** Bounds what a disk process's reads of chunks take of libuv's pool. That pool serves its calls in order, flushes too. */
import { partReadsInFlightMax } from '../limits.ts';
import { gate } from '../pacing/gate.ts';

export const partReads = gate(partReadsInFlightMax);
