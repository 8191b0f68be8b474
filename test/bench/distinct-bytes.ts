/** Bodies that differ everywhere from all others, so that no chunk is stored once for two of them, however they are cut. */
import { randomBytes } from 'node:crypto';
import { MiB } from '../../proto/units.ts';
import type { Pieces } from './cloud.ts';

const windowBytes = 4 * MiB;
let noise: Uint8Array | undefined;
let start = 0;

/** Each window begins at another byte of the same noise, so it needs neither memory nor time. After 4 million the noise is new. */
const nextWindow = (length: number): Uint8Array => {
  start = (start + 1) % windowBytes;
  if (!noise || start === 0) noise = randomBytes(2 * windowBytes);
  return noise.subarray(start, start + length);
};

export const distinctBytes = (length: number): Pieces => ({
  length,
  pieces: Array.from({ length: Math.ceil(length / windowBytes) }, (_, index) =>
    nextWindow(Math.min(windowBytes, length - index * windowBytes)),
  ),
});
