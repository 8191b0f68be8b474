/** Keys of the store. They are short: a loop over one costs less than a call that leaves JavaScript. */
import { randomBytes } from 'node:crypto';
import { ShoalError } from '../../proto/error.ts';
import { keyBytesMax } from './limits.ts';

/** Behind all others, so no range meets it: the number of the last group that lmdb has. */
export const appliedKey = new Uint8Array(keyBytesMax + 1).fill(0xff);

/** Throws BAD_REQUEST: before anything is written, for later it would be the others' failure too. */
export const checkKey = (key: Uint8Array): Uint8Array => {
  if (key.length === 0 || key.length > keyBytesMax)
    throw new ShoalError(
      'BAD_REQUEST',
      `Cannot use a key of ${key.length} bytes: the store takes 1 to ${keyBytesMax}`,
    );
  return key;
};

/** Drawn anew by each agent: callers choose names, and must not know which fall together. */
const hashSeed = randomBytes(4).readInt32LE();

/** FNV-1a from there, in 30 bits: V8 keeps such a number without a box. */
export const hashOf = (bytes: Uint8Array, from = 0, to = bytes.length): number => {
  let hash = hashSeed;
  for (let at = from; at < to; at++) hash = Math.imul(hash ^ (bytes[at] as number), 0x01000193);
  return (hash ^ (hash >>> 15)) & 0x3fffffff;
};

/** Negative: `a` comes first. */
export const compareKeys = (a: Uint8Array, b: Uint8Array): number => {
  const shared = Math.min(a.length, b.length);
  for (let at = 0; at < shared; at++) if (a[at] !== b[at]) return (a[at] as number) - (b[at] as number);
  return a.length - b.length;
};
