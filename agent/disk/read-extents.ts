/** Reads what a root holds, leaving out the zeros. It reads only where the block map or the image has data. */
import { blocksOf, endOfRun, extendRuns, isZeroBlock, type Run } from './blocks.ts';
import { blockBytes, type Extent } from './port.ts';
import type { Snapshot } from './record.ts';
import type { Store } from './store.ts';

const extentBlocks = 1024;

/** Regroups the runs of data into steps of `stepBlocks`, however far apart they lie. Only the last step is shorter. */
async function* stepsOf(
  findFrom: (block: number) => Promise<Run[]>,
  stepBlocks: number,
): AsyncGenerator<Run[], void> {
  let step: Run[] = [];
  let [room, block] = [stepBlocks, 0];
  for (let runs = await findFrom(block); runs.length > 0; runs = await findFrom(block))
    for (const run of runs)
      for (block = run.block; block < endOfRun(run);) {
        const count = Math.min(room, extentBlocks, endOfRun(run) - block);
        step.push({ block, count });
        block += count;
        room -= count;
        if (room > 0) continue;
        yield step;
        [step, room] = [[], stepBlocks];
      }
  if (step.length > 0) yield step;
}

/** `attempt` runs each step, and may repeat it. `stepBlocks` are read at once. */
export async function* readExtents(
  store: Store,
  { root, sizeBytes }: Pick<Snapshot, 'root' | 'sizeBytes'>,
  attempt: <T>(work: () => Promise<T>) => Promise<T>,
  stepBlocks = extentBlocks,
): AsyncGenerator<Extent, void> {
  const findFrom = (block: number): Promise<Run[]> =>
    attempt(() => store.findData(root, block, sizeBytes / blockBytes));
  for await (const step of stepsOf(findFrom, stepBlocks)) {
    const bytes = Buffer.allocUnsafe(step.reduce((sum, { count }) => sum + count, 0) * blockBytes);
    let done = 0;
    const ranges = step.map(({ block, count }) => {
      done += count;
      return { block, into: blocksOf(bytes, done - count, count) };
    });
    await attempt(() => store.readRanges(root, ranges));
    for (const { block: first, into } of ranges) {
      const runs: Run[] = [];
      for (let index = 0; index * blockBytes < into.length; index++)
        if (!isZeroBlock(blocksOf(into, index))) extendRuns(runs, index);
      for (const { block, count } of runs)
        yield { offset: (first + block) * blockBytes, bytes: blocksOf(into, block, count) };
    }
  }
}
