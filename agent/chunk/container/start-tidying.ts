/** One loop of compaction and moving for each directory, so that a slow disk holds up no other. */
import type { Runtime } from '../../runtime/ports.ts';
import { type Reconciler, startReconciler } from '../../runtime/reconciler.ts';
import type { ChunkFiles } from '../disk/port.ts';
import { firstTurnMs, tidyEveryMs } from '../limits.ts';

export const startTidying = (
  runtime: Pick<Runtime, 'timers' | 'log'>,
  shelves: readonly ChunkFiles[],
  pace: (directory: string, bytes: number, signal: AbortSignal) => Promise<void>,
): Reconciler[] =>
  (shelves[0]?.directories ?? []).map(({ path }) => {
    const reconcile = async (signal: AbortSignal): Promise<number | undefined> => {
      let hasMore = false;
      for (const files of shelves)
        if (await files.tidy(path, signal, (bytes) => pace(path, bytes, signal))) hasMore = true;
      return hasMore ? 0 : undefined;
    };
    const settings = { name: 'chunk compaction', periodMs: tidyEveryMs, firstAfterMs: firstTurnMs };
    return startReconciler({ runtime, reconcile }, settings);
  });
