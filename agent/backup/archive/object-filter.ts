/** A set of objects in constant memory: a Bloom filter. It may claim an object that it lacks, but never denies one. */
import { randomInt } from 'node:crypto';

/** 16 MiB. With 10 million objects it claims 1 % of the others, and other ones each time. */
const bits = 2 ** 27;

export interface ObjectFilter {
  add(object: string): void;
  has(object: string): boolean;
}

export const objectFilter = (): ObjectFilter => {
  const bytes = new Uint8Array(bits / 8);
  const salts = [randomInt(bits), randomInt(bits), randomInt(bits)];
  // A name is 32 random hex digits, and so its own hash. The salts shift the three positions against each other.
  const positions = (object: string): number[] =>
    salts.map((salt, at) => (Number.parseInt(object.slice(8 * at, 8 * at + 8), 16) + salt) % bits);
  return {
    add(object) {
      for (const bit of positions(object)) bytes[bit >> 3] = (bytes[bit >> 3] ?? 0) | (1 << (bit & 7));
    },
    has: (object) => positions(object).every((bit) => ((bytes[bit >> 3] ?? 0) >> (bit & 7)) & 1),
  };
};
