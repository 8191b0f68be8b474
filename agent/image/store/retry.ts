/** Repeats a request to a server outside the cluster after a failure that may pass. */
import { setTimeout as sleep } from 'node:timers/promises';
import { hasCode, type ShoalError } from '../../../proto/error.ts';
import { backoffMs } from '../../base/backoff.ts';
import { outsideAttemptsMax, outsideBackoffMs, outsideRetryForMs } from '../limits.ts';
import { type Answer, type Request, send } from './send.ts';

const passingStatuses = [408, 429, 500, 502, 503, 504];

/** A failure without a status is one of the connection. */
export const mayPass = ({ details: { status }, message }: ShoalError): boolean =>
  status === undefined ? !/certificate/i.test(message) : passingStatuses.includes(Number(status));

/** Only UNREACHABLE is repeated, and only if `shouldRepeat` says so. Throws the last failure. */
export const retrying = async <Result>(
  signal: AbortSignal,
  attempt: () => Promise<Result>,
  shouldRepeat: (failure: ShoalError) => boolean = mayPass,
  nowMs: () => number = () => performance.now(),
): Promise<Result> => {
  const startMs = nowMs();
  for (let count = 1; ; count++) {
    try {
      return await attempt();
    } catch (thrown) {
      signal.throwIfAborted();
      const isOver = count >= outsideAttemptsMax || nowMs() - startMs > outsideRetryForMs;
      if (isOver || !hasCode(thrown, 'UNREACHABLE') || !shouldRepeat(thrown)) throw thrown;
    }
    const waitMs = backoffMs(count - 1, {
      baseMs: outsideBackoffMs,
      capMs: outsideRetryForMs,
      random: Math.random,
    });
    await sleep(waitMs, undefined, { signal }).catch(() => signal.throwIfAborted());
  }
};

/** For a request that does no harm if it arrives twice. Answers that a repeat would not change are returned as they are. */
export const sendRetrying = (url: URL, request: Request & { readonly body?: Uint8Array }): Promise<Answer> =>
  retrying(request.signal, async () => {
    const answer = await send(url, request);
    return passingStatuses.includes(answer.status) ? answer.ok() : answer;
  });
