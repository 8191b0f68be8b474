/**
 * A snapshot for a reader that takes long. LMDB reuses no page that was freed after its oldest snapshot, so the file would grow by all
 * that is written meanwhile. This one is moved to the newest commit again and again, and tells its reader what has changed.
 */
import { snapshotCommitsMax } from './limits.ts';

/** What a commit has done to one key: it adds these to the store's sum and to its number of entries. */
export interface Difference {
  readonly key: Uint8Array;
  readonly sum: number;
  readonly entries: number;
}

export interface MovingSnapshot {
  /** Moves to the newest commit. Nothing commits until `begin` has ended, which gets the differences from the last place. */
  move<T>(begin: (differences: readonly Difference[]) => Promise<T>): Promise<T>;
  /** True when it is time to move. */
  isOld(): boolean;
}

export interface HeldSnapshot extends MovingSnapshot, Disposable {
  /** Call it for each commit, before the next `betweenCommits` can run. */
  noteCommit(differences: readonly Difference[]): void;
}

export interface SnapshotParts {
  readonly database: {
    resetReadTxn(): void;
    useReadTransaction(): { done(): void };
  };
  /** Nothing commits to LMDB meanwhile. The log still takes writes. */
  betweenCommits<T>(work: () => Promise<T>): Promise<T>;
}

/** Of a store that nobody has open. */
export const closedSnapshot: MovingSnapshot = { move: (begin) => begin([]), isOld: () => false };

/** It holds nothing before its first move. */
export const movingSnapshot = ({ database, betweenCommits }: SnapshotParts): HeldSnapshot => {
  let reading: { done(): void } | undefined;
  const commits: (readonly Difference[])[] = [];
  return {
    move: (begin) =>
      betweenCommits(() => {
        reading?.done();
        reading = undefined;
        database.resetReadTxn();
        reading = database.useReadTransaction();
        return begin(commits.splice(0).flat());
      }),
    isOld: () => commits.length >= snapshotCommitsMax,
    noteCommit: (differences) => void commits.push(differences),
    [Symbol.dispose]: () => reading?.done(),
  };
};
