import type { Extent } from '../../disk/port.ts';

export interface Block {
  /** Its offset divided by the block size. */
  readonly index: number;
  readonly bytes: Buffer;
}

/** Regroups ascending extents into aligned blocks, and leaves out those that are all zeros. Each has its own memory. */
export async function* blocksOf(extents: AsyncIterable<Extent>, blockBytes: number): AsyncGenerator<Block> {
  const zeros = Buffer.alloc(blockBytes);
  let block: Block | undefined;
  for await (const { offset, bytes } of extents)
    for (let done = 0; done < bytes.length;) {
      const index = Math.floor((offset + done) / blockBytes);
      if (block?.index !== index) {
        if (block && !block.bytes.equals(zeros)) yield block;
        block = { index, bytes: Buffer.alloc(blockBytes) };
      }
      const start = (offset + done) % blockBytes;
      const part = bytes.subarray(done, done + blockBytes - start);
      block.bytes.set(part, start);
      done += part.length;
    }
  if (block && !block.bytes.equals(zeros)) yield block;
}
