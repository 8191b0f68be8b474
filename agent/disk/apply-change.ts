/** Writes only those blocks of a change that differ from what a root has. */
import { asBuffer, blocksOf, extendRuns, type Run } from './blocks.ts';
import { leafBlocks } from './limits.ts';
import type { MapEditor } from './map/map-editor.ts';
import { blockBytes, type Change } from './port.ts';
import type { Root } from './record.ts';
import type { Store } from './store.ts';

/** Compared at a time: 1 MiB. */
const stepBlocks = 256;
const zeros = Buffer.alloc(stepBlocks * blockBytes);

export const lengthOf = (change: Change): number =>
  'bytes' in change ? change.bytes.length : change.zeroBytes;

export const applyChange = async (
  store: Store,
  root: Root,
  editor: MapEditor,
  change: Change,
): Promise<void> => {
  const first = change.offset / blockBytes;
  const end = first + lengthOf(change) / blockBytes;
  for (let block = first; block < end; ) {
    const leaf = Math.floor(block / leafBlocks);
    const leafEnd = Math.min(end, (leaf + 1) * leafBlocks);
    if (!('bytes' in change) && !(await store.hasData(root, leaf))) {
      block = leafEnd;
      continue;
    }
    const count = Math.min(stepBlocks, leafEnd - block);
    const wanted = 'bytes' in change ? blocksOf(change.bytes, block - first, count) : zeros;
    const present = Buffer.allocUnsafe(count * blockBytes);
    await store.read(root, block, present);
    const runs: Run[] = [];
    for (let index = 0; index < count; index++)
      if (!asBuffer(blocksOf(present, index)).equals(blocksOf(wanted, index))) extendRuns(runs, index);
    for (const run of runs) await editor.write(block + run.block, blocksOf(wanted, run.block, run.count));
    block += count;
  }
};
