/**
 * Many transactions, one fsync: what arrives while a commit is under way waits and goes into the next one. Keys that many of
 * them change (rows of one container share their sums and the upper nodes of their tree) are written once, and one that
 * throws is taken back before anybody has seen it.
 *
 *   transact ──┐
 *   transact ──┼─ queue ── group (one at a time) ── commit + fsync ── all of the group resolve
 *   transact ──┘
 *
 * Under load the groups grow by themselves, without a timer: the slower the disk, the more share an fsync.
 */
import { ShoalError } from '../../proto/error.ts';
import { type Change, Changes } from './changes.ts';
import type { KeyValueReader, KeyValueWriter } from './key-value.ts';
import { groupTransactionsMax, queuedTransactionsMax } from './limits.ts';

interface Waiting {
  readonly work: (writer: KeyValueWriter) => unknown;
  readonly resolve: (result: unknown) => void;
  readonly reject: (thrown: unknown) => void;
}

/** `commit` resolves when the changes are on disk, and `store` has them then. */
export const groupCommit = (
  store: KeyValueReader,
  commit: (changes: readonly Change[]) => Promise<void>,
): {
  transact<T>(work: (writer: KeyValueWriter) => T): Promise<T>;
  /** Refuses new work, resolves when the old has ended. */
  close(): Promise<void>;
} => {
  const queue: Waiting[] = [];
  let running: Promise<void> | undefined;
  let closed = false;

  const runGroup = async (group: readonly Waiting[]): Promise<void> => {
    const outcomes: (() => void)[] = [];
    const together = new Changes(store);
    for (const { work, resolve, reject } of group) {
      try {
        const result = together.attempt(work);
        outcomes.push(() => resolve(result));
      } catch (thrown) {
        outcomes.push(() => reject(thrown));
      }
    }
    try {
      const changes = together.latest();
      if (changes.length > 0) await commit(changes);
      for (const settle of outcomes) settle();
    } catch (thrown) {
      for (const { reject } of group) reject(thrown);
    }
  };

  const drain = async (): Promise<void> => {
    // One turn of the microtask queue, so that transactions of the same moment share the first commit already.
    await undefined;
    while (queue.length > 0) await runGroup(queue.splice(0, groupTransactionsMax));
    running = undefined;
  };

  return {
    transact<T>(work: (writer: KeyValueWriter) => T): Promise<T> {
      if (closed)
        return Promise.reject(new ShoalError('BUSY', 'Cannot write to the store: the agent is stopping'));
      if (queue.length >= queuedTransactionsMax)
        return Promise.reject(
          new ShoalError(
            'BUSY',
            `Cannot write to the store: ${queue.length} transactions are waiting. Try again later`,
          ),
        );
      return new Promise<T>((resolve, reject) => {
        queue.push({ work, resolve: resolve as (result: unknown) => void, reject });
        running ??= drain();
      });
    },
    async close() {
      closed = true;
      await running;
    },
  };
};
