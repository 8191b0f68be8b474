/** The chunks on this host, as the rest of the module sees them. */
import type { ChunkId } from '../../../proto/ids.ts';
import type { Inspected } from '../container/inspect.ts';
import type { Span } from '../container/position.ts';
import type { Pace } from '../container/tidy.ts';
import type { DataDirectory } from '../disk/data-directory.ts';
import type { BufferPool } from '../pacing/buffer-pool.ts';

export type EnterDirectory = (directory: string) => Promise<() => void>;

export interface ChunkFiles {
  /**
   * `bytes` hash to `id` (the caller checked). On disk when it resolves. Throws DISK_FULL, BUSY, INTERNAL, and the
   * signal's reason when it aborts before the write has begun. Directories that `prefer` picks are tried first.
   * Background work gives `enter`, which waits for its turn at the chosen directory and resolves with the way out.
   */
  put(
    id: ChunkId,
    bytes: Uint8Array,
    signal?: AbortSignal,
    prefer?: (directory: string) => boolean,
    enter?: EnterDirectory,
    reserveShare?: number,
  ): Promise<void>;
  /**
   * Verified; undefined when it is not here. A damaged copy goes to quarantine and DAMAGED is thrown. With `buffers` the bytes
   * lie in one of them, and are the caller's to give back. Throws BUSY for a chunk that may lie in a container not yet indexed.
   */
  read(id: ChunkId, buffers?: BufferPool): Promise<Uint8Array | undefined>;
  /** Fills `into` from byte `at` on, as it lies here, not verified. False when that cannot be: `read` says why. */
  readPart(id: ChunkId, at: number, into: Uint8Array): Promise<boolean>;
  /** On a directory that is not retired; on disk to stay, for puts under way are waited for. */
  has(id: ChunkId): Promise<boolean>;
  /** As `has`, of a copy that was read after this call began and found good. Who ask at the same time share a reading. */
  check(id: ChunkId): Promise<boolean>;
  /** As a put of it without the bytes: false when it is not here, else `onPut` is told. */
  keep(id: ChunkId): Promise<boolean>;
  /** Removes all copies if `allowed` still says so under the chunk's lock. */
  remove(id: ChunkId, allowed: () => boolean): Promise<boolean>;
  /** Resolves when the removals that were allowed before the call are over. Until then `list` and `sums` may count their chunks. */
  removalsDone(): Promise<void>;
  /** Moves it to one of the directories that `to` picks, unless it lies in one. Throws as `put`, and it stays where it is then. */
  move(id: ChunkId, to: (directory: string) => boolean): Promise<void>;
  /** For a reader in another process. The bytes there must be verified: the chunk may have gone or moved since. */
  locate(id: ChunkId): Located | undefined;
  /**
   * In ring order, after `after`. What is put or removed meanwhile may or may not be seen. Without what retired
   * directories hold, or only that.
   */
  list(after?: ChunkId, which?: 'retired', span?: Span): AsyncIterable<ChunkId>;
  /** As `ChunkIndex.sums`. They include a retired directory's chunks, which are queued for repair, until the next start. */
  sums(span: Span): Promise<ReadonlyMap<string, Uint8Array>>;
  /** Resolves when the index has all that the disks had at the start. `list`, `sums` and `inspect` wait for that. */
  indexed(): Promise<void>;
  /** The chunks of one directory in the order of its disk. Checks each container against the index on the way. */
  inspect(directory: string, after?: string): AsyncIterable<Inspected>;
  /** Those of these neighbours on a disk that one read shows to be good. It says nothing of the others. */
  verifyPacked(ids: readonly ChunkId[]): Promise<ReadonlySet<ChunkId>>;
  /** Checks the digests and counts against the entries, and those against the single files, and corrects them. */
  audit(signal: AbortSignal): Promise<void>;
  /** Compacts a directory's containers and moves some of its single files. Resolves with whether more are left to move. */
  tidy(directory: string, signal: AbortSignal, pace: Pace, isUrgent?: boolean): Promise<boolean>;
  /** What an urgent `tidy` of all directories would free. That also takes containers that are mostly alive. */
  compactableBytes(): number;
  readonly directories: readonly Pick<
    DataDirectory,
    'path' | 'retired' | 'retire' | 'kind' | 'isStalled' | 'timeWrite' | 'freeBytes'
  >[];
  /** Begins to use a directory that holds no chunks. */
  attach(directory: string): Promise<void>;
  /** Stops using a directory before it returns. What that still holds counts as lost. */
  detach(directory: string): Promise<void>;
  /** It works, holds no chunk, and none is on its way there. */
  isEmpty(directory: string): boolean;
  /** Called once for each directory that is retired while it is in use. */
  onRetire(listener: () => void): void;
  /** Called under the chunk's lock for each acknowledged put or keep. */
  onPut(listener: (id: ChunkId) => void): void;
  /** Called once for each copy that was found damaged and set aside. */
  onDamage(listener: (id: ChunkId) => void): void;
  space(): Promise<Held & { readonly freeBytes: number }>;
  /** What one directory holds, or all. */
  held(directory?: string): Held;
}

export interface Held {
  readonly chunks: number;
  readonly usedBytes: number;
  /** Of the chunks, those that are still single files. */
  readonly singleFiles: number;
}

export interface Located {
  readonly directory: string;
  readonly path: string;
  readonly at: number;
  readonly length: number;
}
