/** The index of one log segment: the newest state of each block that it changes. */
import { extendRuns, leafEndOf, type Run } from '../blocks.ts';
import { giveBuffer } from '../buffers.ts';
import { recordBlocksMax } from '../limits.ts';
import type { MapEditor } from '../map/map-editor.ts';
import { blockBytes } from '../port.ts';
import type { Logged, LogVisitor } from './format.ts';

/** Gives the plain bytes of blocks that follow each other in the segment. The caller may pass them to `giveBuffer`. */
export type ReadLogged = (run: readonly Logged[]) => Uint8Array | Promise<Uint8Array>;

export interface Overlay extends LogVisitor {
  /** Null: zeros. Undefined: the segment does not change this block. */
  find(block: number): Logged | null | undefined;
  /** Within the range, the blocks that it writes in the first leaf that has any. */
  findData(block: number, end: number): Run[];
  hasOnlyZeros(): boolean;
  applyTo(editor: MapEditor, read: ReadLogged): Promise<void>;
  copy(): Overlay;
}

/** Binary search. `holds` is false up to some index, and true from there on. */
const firstIndex = (length: number, holds: (index: number) => boolean): number => {
  let [low, high] = [0, length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (holds(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
};

export const openOverlay = (): Overlay => {
  const blocks = new Map<number, Logged>();
  /** The numbers in `blocks`, until those change. */
  let ascending: Float64Array | undefined;
  /** Sorted and disjoint. A block in `blocks` is newer than the range around it. */
  const zeros: { readonly start: number; readonly end: number }[] = [];

  const sortedBlocks = (): Float64Array => {
    ascending ??= Float64Array.from(blocks.keys()).sort();
    return ascending;
  };
  /** The first range that ends after the block. */
  const zerosAfter = (block: number): number =>
    firstIndex(zeros.length, (index) => (zeros[index]?.end ?? 0) > block);
  const runFrom = (first: number, limit: number): Logged[] => {
    const run: Logged[] = [];
    for (let block = first; block < limit && run.length < recordBlocksMax; block++) {
      const logged = blocks.get(block);
      const last = run.at(-1);
      if (!logged || (last && last.position + blockBytes !== logged.position)) break;
      run.push(logged);
    }
    return run;
  };

  return {
    write(block, logged) {
      blocks.set(block, logged);
      ascending = undefined;
    },
    zero(start, count) {
      const end = start + count;
      ascending = undefined;
      if (count < blocks.size) for (let block = start; block < end; block++) blocks.delete(block);
      else for (const block of blocks.keys()) if (block >= start && block < end) blocks.delete(block);
      const first = zerosAfter(start - 1);
      let last = first;
      while ((zeros[last]?.start ?? Number.POSITIVE_INFINITY) <= end) last++;
      const merged = zeros.slice(first, last);
      zeros.splice(first, merged.length, {
        start: Math.min(start, merged[0]?.start ?? start),
        end: Math.max(end, merged.at(-1)?.end ?? end),
      });
    },
    find(block) {
      const logged = blocks.get(block);
      if (logged || zeros.length === 0) return logged;
      return (zeros[zerosAfter(block)]?.start ?? Number.POSITIVE_INFINITY) <= block ? null : undefined;
    },
    findData(block, end) {
      const sorted = sortedBlocks();
      const runs: Run[] = [];
      let index = firstIndex(sorted.length, (each) => (sorted[each] ?? 0) >= block);
      const limit = Math.min(end, leafEndOf(sorted[index] ?? end));
      for (; (sorted[index] ?? limit) < limit; index++) extendRuns(runs, sorted[index] ?? 0);
      return runs;
    },
    hasOnlyZeros: () => blocks.size === 0,
    copy() {
      const copy = openOverlay();
      for (const { start, end } of zeros) copy.zero(start, end - start);
      for (const [block, logged] of blocks) copy.write(block, logged);
      return copy;
    },
    async applyTo(editor, read) {
      let zeroedTo = 0;
      const zeroUpTo = async (limit: number): Promise<void> => {
        for (let index = zerosAfter(zeroedTo); zeroedTo < limit; index++) {
          const range = zeros[index];
          if (!range || range.start >= limit) break;
          const start = Math.max(range.start, zeroedTo);
          await editor.zero(start, Math.min(range.end, limit) - start);
        }
        zeroedTo = limit;
      };
      const sorted = sortedBlocks();
      for (let index = 0; index < sorted.length;) {
        const block = sorted[index] ?? 0;
        // Within each leaf the zeros go first, because the blocks are newer.
        const leafEnd = leafEndOf(block);
        if (zeroedTo < leafEnd) await zeroUpTo(leafEnd);
        const run = runFrom(block, leafEnd);
        const bytes = await read(run);
        await editor.write(block, bytes);
        giveBuffer(bytes);
        index += run.length;
      }
      await zeroUpTo(Number.POSITIVE_INFINITY);
    },
  };
};
