/** Reads what a root holds, leaving out the zeros. */
import { blocksOf, extendRuns, isZeroBlock, type Run } from './blocks.ts';
import { leafBlocks } from './limits.ts';
import { blockBytes, type Extent } from './port.ts';
import type { Snapshot } from './record.ts';
import type { Store } from './store.ts';

const extentBlocks = 1024;

/** `attempt` runs each step, and may repeat it. `stepBlocks` are read at once, and must divide a leaf. */
export async function* readExtents(
  store: Store,
  { root, sizeBytes }: Pick<Snapshot, 'root' | 'sizeBytes'>,
  attempt: <T>(work: () => Promise<T>) => Promise<T>,
  stepBlocks = extentBlocks,
): AsyncGenerator<Extent, void> {
  const end = sizeBytes / blockBytes;
  for (let leaf = 0; leaf * leafBlocks < end; leaf++) {
    if (!(await attempt(() => store.hasData(root, leaf)))) continue;
    for (let first = leaf * leafBlocks; first < Math.min(end, (leaf + 1) * leafBlocks); first += stepBlocks) {
      const bytes = Buffer.allocUnsafe(Math.min(stepBlocks, end - first) * blockBytes);
      await attempt(() => store.read(root, first, bytes));
      for (let from = 0; from * blockBytes < bytes.length; from += extentBlocks) {
        const runs: Run[] = [];
        for (let index = from; index < from + extentBlocks && index * blockBytes < bytes.length; index++)
          if (!isZeroBlock(blocksOf(bytes, index))) extendRuns(runs, index);
        for (const { block, count } of runs)
          yield { offset: (first + block) * blockBytes, bytes: blocksOf(bytes, block, count) };
      }
    }
  }
}
