/** Returns the space of deleted rows and small objects to the file system while the agent runs. */
import { minuteMs } from '../../proto/units.ts';
import type { Runtime } from '../runtime/ports.ts';
import { type Reconciler, startReconciler } from '../runtime/reconciler.ts';

/** The pause after a trim, as a multiple of its time. */
const pauseFactor = 10;
const pauseMs = { min: minuteMs, max: 10 * minuteMs };

export const startStoreTrim = (
  runtime: Runtime,
  trim: (signal: AbortSignal) => Promise<void>,
): Reconciler => {
  const reconcile = async (signal: AbortSignal): Promise<number> => {
    const startMs = runtime.clock.monotonicMs();
    await trim(signal).catch((error: unknown) => {
      if (!signal.aborted) runtime.log.warn('cannot free unused space of the metadata store', { error });
    });
    return Math.max(
      pauseMs.min,
      Math.min(pauseMs.max, pauseFactor * (runtime.clock.monotonicMs() - startMs)),
    );
  };
  return startReconciler(
    { runtime, reconcile },
    { name: 'store trim', periodMs: pauseMs.max, firstAfterMs: pauseMs.min },
  );
};
