/** The decisions of an attempt at a restore: what an error leads to, and how the restore has ended. Pure. */

import { resultOf } from '../../../../proto/copy-result.ts';
import { isTransient } from '../../../../proto/error.ts';
import { copiedItem } from '../../../../proto/restore-result.ts';
import { bucketKey } from '../source/saved-bucket.ts';
import { type Failure, TargetError } from '../source/target-error.ts';
import { failuresMax } from './limits.ts';
import type { ItemRow, Restore } from './records.ts';

export interface AttemptState {
  /** Another attempt has the job, or the agent is stopping. */
  readonly isInterrupted: boolean;
  readonly isCancelled: boolean;
  readonly failureCount: number;
}

/** `retry`: another attempt follows. `end`: no other item would fare better. `skip`: only the item has failed. */
export const planAfter = (error: unknown, state: AttemptState): 'retry' | 'end' | 'skip' => {
  if (state.isInterrupted) return 'retry';
  if (state.isCancelled) return 'end';
  // A target that is away has been waited for already.
  if (error instanceof TargetError) return error.code === 'DAMAGED' ? 'skip' : 'end';
  const mayPass = isTransient(error, { except: ['DAMAGED', 'NO_CAPACITY', 'DISK_FULL'] });
  return mayPass && state.failureCount < failuresMax ? 'retry' : 'skip';
};

/** `failure` is what has stopped the whole attempt, and a cancellation is one. */
export const planEnd = (
  { kind, subject }: Pick<Restore, 'kind' | 'subject'>,
  items: readonly ItemRow[],
  { failure, isCancelled }: { readonly failure?: Failure | undefined; readonly isCancelled: boolean },
): Omit<NonNullable<Restore['end']>, 'atMs'> => {
  if (failure && isCancelled) return { status: 'cancelled', failure: null };
  const subjectId = kind === 'bucket' ? bucketKey(subject) : subject.id;
  const fatal = failure ?? items.find((item) => item.kind === kind && item.id === subjectId)?.failure;
  if (fatal) return { status: 'failed', failure: fatal };
  return {
    status: resultOf(items.map(copiedItem)).isComplete ? 'succeeded' : 'incomplete',
    failure: null,
  };
};
