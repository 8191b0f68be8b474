/** An image cache in memory. */
import { boundedMap } from '../../agent/base/bounded-map.ts';

const blockBytes = 4096;

/** With an odd seed it holds only 64 blocks, so that reads also meet evicted ones. */
export const memoryImageCache = (seed = 0) => {
  const blocks = boundedMap(seed % 2 === 1 ? 64 : 2 ** 20);
  return {
    blocks,
    async read(key, offset, into) {
      for (let at = 0; at < into.length;) {
        const skip = (offset + at) % blockBytes;
        const block = blocks.get(`${key} ${offset + at - skip}`);
        if (!block) return false;
        at += block.copy(into, at, skip);
      }
      return true;
    },
    async write(key, offset, bytes) {
      for (let at = 0; at < bytes.length; at += blockBytes)
        blocks.set(`${key} ${offset + at}`, Buffer.concat([bytes.subarray(at, at + blockBytes)], blockBytes));
    },
  };
};
