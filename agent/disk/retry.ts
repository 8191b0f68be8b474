/** Waiting out hosts that do not answer. */
import { isTransient } from '../../proto/error.ts';
import { retry as retryWith } from '../runtime/retry.ts';

/** A host that is still starting answers NOT_IMPLEMENTED. DAMAGED is final, because every owner has answered. */
export const canWaitOut = (error: unknown): boolean =>
  isTransient(error, { also: ['NOT_ON_ROSTER', 'NOT_IMPLEMENTED'], except: ['DAMAGED'] });

/** With `canWaitOut` as the default. */
export const retry: typeof retryWith = (runtime, options, work) =>
  retryWith(runtime, { shouldRetry: canWaitOut, ...options }, work);
