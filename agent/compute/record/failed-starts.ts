/** Where a server has lately failed to start, so that it tries other hosts, and not for ever. Pure. */
import { failureCharsMax, restartWindowMs, startHostsMax } from '../limits.ts';
import type { FailedStart, Server } from './server.ts';

export const failedStartsOf = ({ failedStarts = [] }: Server, nowMs: number): FailedStart[] =>
  failedStarts.filter(({ atMs }) => nowMs - atMs < restartWindowMs);

/** Adds its present host. */
export const withFailedStart = (server: Server, message: string, atMs: number): Server => {
  const others = failedStartsOf(server, atMs).filter(({ host }) => host !== server.host);
  const own = { host: server.host ?? '', message: message.slice(0, failureCharsMax), atMs };
  return { ...server, failedStarts: [...others, own].slice(-startHostsMax) };
};

/** For a fault: what the earlier hosts have said, and then `message`. */
export const afterFailedStarts = (server: Server, message: string, nowMs: number): string =>
  failedStartsOf(server, nowMs)
    .flatMap((failure) => (failure.host === server.host ? [] : failure.message))
    .concat(message)
    .join('; ');
