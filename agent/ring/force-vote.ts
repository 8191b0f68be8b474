/**
 * What an operator forces is put to the vote for a while before it is imposed. Voters refuse it until they have heard that the
 * host is off the roster, just when others begin to remove that host in the ordinary way: so one refusal is no answer.
 */
import { asShoalError } from '../../proto/error.ts';
import type { Layout } from '../../proto/message/layout.ts';
import { deadline } from '../base/deadline.ts';
import type { Log } from '../runtime/ports.ts';
import { type RetryRuntime, retry } from '../runtime/retry.ts';
import { reportUnexpected } from '../runtime/unexpected.ts';
import { forceRetryMs, forceVoteMs } from './limits.ts';

/** Resolves with what was agreed, which may be another's; undefined: too few vote, or another version came first. */
export const voteOnForce = async (
  world: {
    readonly runtime: RetryRuntime;
    readonly log: Log;
    newest(): Layout | undefined;
    agree(previous: Layout, next: Layout, signal: AbortSignal): Promise<Layout>;
  },
  previous: Layout,
  next: Layout,
): Promise<Layout | undefined> => {
  const { runtime, log } = world;
  using limit = deadline('vote', forceVoteMs, undefined, runtime.timers.after);
  const { signal } = limit;
  return await retry(
    runtime,
    {
      signal,
      shouldRetry: () => true,
      pauseMs: () => forceRetryMs,
      onRetry: (error) =>
        log.debug('what is forced is not agreed yet', { error: asShoalError(error).message }),
    },
    () => (world.newest() === previous ? world.agree(previous, next, signal) : undefined),
  ).catch(reportUnexpected({ log }, 'agree on a forced layout'));
};
