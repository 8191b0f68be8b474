/** Which partition a key belongs to. */
import { blake3 } from '@napi-rs/blake-hash';
import type { Partition } from './port.ts';

/**
 * The first bits of the key's BLAKE3 choose among the partitions that the cluster was created with. Each of the `splits`
 * takes one more bit and adds it at the top, so partition p of n splits into p and p + n. `partitionBits`: 0 to 16.
 */
export const partitionOf = (key: string, partitionBits: number, splits = 0): Partition => {
  const digest = blake3(key);
  const first16 = ((digest[0] ?? 0) << 8) | (digest[1] ?? 0);
  let partition = first16 >>> (16 - partitionBits + splits);
  for (let bit = partitionBits - splits; bit < partitionBits; bit++)
    partition |= ((first16 >>> (15 - bit)) & 1) << bit;
  return partition;
};
