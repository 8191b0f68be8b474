/**
 * The write-ahead log: each group of changes is one write at its end, which the disk has before it resolves (O_DSYNC). The tree gets
 * them later, many groups at once; until then they are read from here.
 *
 * Two files take turns: one is written while the tree gets what the other has. They are written over, as new room would cost the
 * file system a flush of its own. What lay there before, some of it a caller's bytes, cannot pass for a group: its salt was another one.
 */
import { closeSync, constants, openSync, readFileSync, write } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { ShoalError } from '../../proto/error.ts';
import { assert } from '../base/assert.ts';
import { syncPathsSync } from '../base/durable-path.ts';
import { type Change, merge } from './changes.ts';
import { hashOf } from './key.ts';
import type { KeyValueReader } from './key-value.ts';
import { logBytesMax } from './limits.ts';
import { newSegment, readSegment, type Segment } from './segment.ts';

export const logNames = ['log.0', 'log.1'] as const;
const writeAt = promisify(write);

/** What can be read is the log's, and the tree's where the log says nothing. */
export interface WriteAheadLog extends KeyValueReader {
  /** Number of the last group, from the store's first one on. */
  readonly last: number;
  /** False after a crash, until the tree has what both files have. */
  readonly isWritable: boolean;
  /** Is there room for them in this file? */
  hasRoom(changes: readonly Change[]): boolean;
  /**
   * Resolves when they are on disk. One at a time. Throws what the file system throws: then a crash may bring them back
   * nevertheless, until the next group is written.
   */
  append(changes: readonly Change[]): Promise<void>;
  /** What the tree lacks: a later change of a key after an earlier one. */
  changes(): Iterable<Change>;
  /** Goes on in the other file. The tree must have all that is there, and gets what is in this one next. */
  turn(): void;
  /** The tree has all from before the last turn. */
  drop(): void;
  /** The tree has all groups up to this one. */
  restart(last: number): void;
  close(): void;
}

const lastOf = ({ first, groups }: Segment): number => first + groups - 1;

/** Those with groups behind `applied`, the older one first. Throws DAMAGED where a group is missing that others followed. */
const readSegments = (directory: string, applied: number): readonly Segment[] => {
  const segments = logNames.flatMap((name) => {
    try {
      return readSegment(readFileSync(join(directory, name))) ?? [];
    } catch (thrown) {
      if (thrown instanceof Error && 'code' in thrown && thrown.code === 'ENOENT') return [];
      throw thrown;
    }
  });
  // One whose first group has rotted seems to have nothing new.
  const isNewer = (one: Segment): boolean => lastOf(one) > applied || (one.first > applied && one.isRotten);
  const newer = segments.filter(isNewer).sort((a, b) => a.first - b.first);
  let last = applied;
  for (const segment of newer) {
    if (segment.first > last + 1 || segment.isRotten)
      throw new ShoalError(
        'DAMAGED',
        `Cannot read group ${last + 1} of the log in ${JSON.stringify(directory)}`,
      );
    last = lastOf(segment);
  }
  return newer;
};

function* changesIn(segments: readonly Segment[]): Iterable<Change> {
  for (const segment of segments) yield* segment.latest();
}

/** The memory of a segment is written over one day. */
const copyOf = ({ key, value }: Change): Change => ({
  key: new Uint8Array(key),
  value: value && new Uint8Array(value),
});

const over = (changes: IteratorObject<Change>, below: KeyValueReader): KeyValueReader => ({
  get: below.get,
  range: (range) => merge(changes.map(copyOf), below, range),
});

/** @param applied the last group that `tree` has */
export const openLog = (directory: string, tree: KeyValueReader, applied: number): WriteAheadLog => {
  /** The older one first. */
  let segments = readSegments(directory, applied);
  const { O_CREAT, O_DSYNC, O_RDWR } = constants;
  const files = logNames.map((name) => openSync(join(directory, name), O_CREAT | O_DSYNC | O_RDWR, 0o644));
  syncPathsSync(directory);
  /** Each file's. Made anew at each turn, it would have the garbage collector look at the whole agent. */
  const memories: Buffer[] = [];
  let writing: { readonly file: number; readonly segment: Segment } | undefined;
  /** Ranges that are being read. */
  let openRanges = 0;
  let isAppending = false;

  const lastNow = (): number => {
    const newest = segments.at(-1);
    return newest ? lastOf(newest) : applied;
  };
  const start = (first: number): Segment => {
    const file = writing?.file === 0 ? 1 : 0;
    const memory = (openRanges === 0 && memories[file]) || Buffer.allocUnsafeSlow(logBytesMax);
    memories[file] = memory;
    writing = { file, segment: newSegment(first, memory) };
    return writing.segment;
  };
  const current = (): NonNullable<typeof writing> => {
    if (!writing) throw new Error('the log is not writable');
    return writing;
  };
  if (segments.length === 0) segments = [start(applied + 1)];

  function* whileOpen<T>(entries: Iterable<T>): Iterable<T> {
    openRanges++;
    try {
      yield* entries;
    } finally {
      openRanges--;
    }
  }

  return {
    get last() {
      return lastNow();
    },
    get isWritable() {
      return writing !== undefined;
    },
    hasRoom: (changes) => writing?.segment.hasRoom(changes) ?? false,
    async append(changes) {
      const { file, segment } = current();
      assert(!isAppending, 'the log takes one group at a time');
      assert(segment.hasRoom(changes), 'a group fits its log file');
      const { bytes, at } = segment.lay(changes);
      isAppending = true;
      try {
        for (let done = 0; done < bytes.length;) {
          const left = bytes.length - done;
          done += (await writeAt(files[file] as number, bytes, done, left, at + done)).bytesWritten;
        }
      } finally {
        isAppending = false;
      }
      segment.keep();
    },
    changes: () => changesIn(segments),
    turn() {
      assert(segments.length === 1, 'a log file is reused only after the tree has its groups');
      segments = [current().segment, start(lastNow() + 1)];
    },
    drop() {
      assert(segments.length === 2, 'only the groups from before a turn are dropped');
      segments = [current().segment];
    },
    restart(last) {
      assert(last >= lastNow(), 'the log restarts only after the tree has all its groups');
      segments = [start(last + 1)];
    },
    get(key) {
      const hash = hashOf(key);
      for (let at = segments.length - 1; at >= 0; at--) {
        const found = (segments[at] as Segment).find(key, hash);
        if (found !== undefined) return found ? Buffer.from(found) : undefined;
      }
      return tree.get(key);
    },
    range(range) {
      let below = tree;
      for (const segment of segments) {
        const changes = segment.within(range);
        if (changes) below = over(changes, below);
      }
      return below === tree ? tree.range(range) : whileOpen(below.range(range));
    },
    close: () => files.forEach((one) => void closeSync(one)),
  };
};
