/**
 * Asks the questions of a comparison. A host of a release before 0.9.0 answers after a walk over all its chunk files, and so does
 * one that is still indexing them. The first guess is one second for each GiB that it holds. Where that is too short, the timeout
 * grows: a fixed one would fail every time, and nothing would be repaired.
 */
import { hasCode } from '../../../proto/error.ts';
import type { HostId } from '../../../proto/ids.ts';
import { GiB, secondMs } from '../../../proto/units.ts';
import type { Members } from '../../membership/port.ts';
import { rpcTimeoutMsMax } from '../../peer/limits.ts';
import type { Rpc } from '../../peer/port.ts';
import { askTimeoutMs } from '../limits.ts';
import { type Ask, type AskedOf, askOver } from '../replica/ask.ts';

const timeoutGrowth = 4;

export const compareAsk = (rpc: Rpc, members: Pick<Members, 'get'>, of: AskedOf): Ask => {
  const grownMs = new Map<HostId, number>();
  const timeoutMs = (host: HostId): number => {
    const usedGiB = Math.floor((members.get(host)?.vitals?.storageUsedBytes ?? 0) / GiB);
    return Math.min(Math.max(askTimeoutMs + usedGiB * secondMs, grownMs.get(host) ?? 0), rpcTimeoutMsMax);
  };
  const ask = askOver(rpc, of, timeoutMs);
  return async (host, what, body, signal) => {
    // Questions that time out together must make it grow only once.
    const nextMs = timeoutGrowth * timeoutMs(host);
    try {
      return await ask(host, what, body, signal);
    } catch (thrown) {
      const state = members.get(host)?.state;
      if (hasCode(thrown, 'TIMEOUT') && (state === 'alive' || state === 'draining'))
        grownMs.set(host, Math.max(nextMs, grownMs.get(host) ?? 0));
      throw thrown;
    }
  };
};
