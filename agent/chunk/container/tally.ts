/** What one directory's containers hold, kept up to date. A full host has too many to add them up for each status. */
import { blockBytes, deadBytesMin } from '../limits.ts';
import type { Usage } from './index-keys.ts';

export interface Tally {
  chunks: number;
  bytes: number;
  /** The containers that may be worth compacting. A directory can stop punching holes at any time, so both cases are kept. */
  readonly sparse: Readonly<Record<'withHoles' | 'withoutHoles', Map<string, Usage>>>;
  add(container: string, usage: Usage | undefined): void;
  subtract(container: string, usage: Usage | undefined): void;
}

/** Normally at most half of a container is dead, which bounds the copying. A disk that is nearly full spends more. */
export const isWorthCompacting = (
  { chunks, bytes, deadBytes }: Usage,
  isOpen: boolean,
  isTight: boolean,
): boolean =>
  chunks === 0 || (deadBytes > (isTight ? bytes / 16 : bytes) && (!isOpen || deadBytes >= deadBytesMin));

/**
 * Earlier releases counted a punched record as freed on every file system. What a container has beyond its live records,
 * with a block each for header and padding, shows those too.
 */
const withPunchedBytes = (usage: Usage): Usage => ({
  ...usage,
  deadBytes: Math.max(usage.deadBytes, usage.end - usage.bytes - 2 * blockBytes * usage.chunks),
});

/** A damaged count such as Infinity could never be subtracted again. It counts as 1, so the directory does not look empty. */
const countable = (count: number): number => (Number.isSafeInteger(count) ? count : 1);

export const emptyTally = (): Tally => ({
  chunks: 0,
  bytes: 0,
  sparse: { withHoles: new Map(), withoutHoles: new Map() },
  add(container, usage) {
    if (!usage) return;
    this.chunks += countable(usage.chunks);
    this.bytes += countable(usage.bytes);
    const unfreed = withPunchedBytes(usage);
    if (isWorthCompacting(usage, false, true)) this.sparse.withHoles.set(container, usage);
    if (isWorthCompacting(unfreed, false, true)) this.sparse.withoutHoles.set(container, unfreed);
  },
  subtract(container, usage) {
    if (!usage) return;
    this.chunks -= countable(usage.chunks);
    this.bytes -= countable(usage.bytes);
    this.sparse.withHoles.delete(container);
    this.sparse.withoutHoles.delete(container);
  },
});
