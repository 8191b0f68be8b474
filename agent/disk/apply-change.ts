/** Writes only those blocks of a change that differ from what a root has. */
import { asBuffer, blocksOf, endOfRun, extendRuns, type Run } from './blocks.ts';
import type { MapEditor } from './map/map-editor.ts';
import { blockBytes, type Change } from './port.ts';
import type { Root } from './record.ts';
import type { Store } from './store.ts';

/** Compared at a time: 1 MiB. */
const stepBlocks = 256;

export const lengthOf = (change: Change): number =>
  'bytes' in change ? change.bytes.length : change.zeroBytes;

const clear = async (
  store: Store,
  root: Root,
  editor: MapEditor,
  first: number,
  end: number,
): Promise<void> => {
  for (let block = first; block < end;) {
    const runs = await store.findData(root, block, end);
    const [from, last] = [runs[0], runs.at(-1)];
    if (!from || !last) return;
    block = endOfRun(last);
    await editor.zero(from.block, block - from.block);
  }
};

export const applyChange = async (
  store: Store,
  root: Root,
  editor: MapEditor,
  change: Change,
): Promise<void> => {
  const first = change.offset / blockBytes;
  const end = first + lengthOf(change) / blockBytes;
  if (!('bytes' in change)) return clear(store, root, editor, first, end);
  for (let block = first; block < end;) {
    const count = Math.min(stepBlocks, end - block);
    const wanted = blocksOf(change.bytes, block - first, count);
    const present = Buffer.allocUnsafe(count * blockBytes);
    await store.read(root, block, present);
    const runs: Run[] = [];
    for (let index = 0; index < count; index++)
      if (!asBuffer(blocksOf(present, index)).equals(blocksOf(wanted, index))) extendRuns(runs, index);
    for (const run of runs) await editor.write(block + run.block, blocksOf(wanted, run.block, run.count));
    block += count;
  }
};
