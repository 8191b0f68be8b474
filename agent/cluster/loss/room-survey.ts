/** The room for failover, for callers that ask often. A survey has every host list its servers, so it is kept while nothing changes. */
import { ShoalError } from '../../../proto/error.ts';
import { secondMs } from '../../../proto/units.ts';
import type { Members } from '../../membership/port.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { within } from '../../runtime/within.ts';
import type { HostStates } from '../host-state.ts';
import { healthAskMs } from '../limits.ts';
import type { Stranded } from './without.ts';

/** For the changes that no count shows, such as a server's opting out of failover. */
const keptMsMax = 20 * secondMs;

/** `states` has newer counts of servers than gossip. Throws if a host or the quorum does not answer soon. */
export type AskRoom = (states?: HostStates) => Promise<Stranded>;

export const openRoomSurvey = (
  runtime: Pick<Runtime, 'clock' | 'timers'>,
  members: Pick<Members, 'list'>,
  survey: () => Promise<Stranded>,
): AskRoom => {
  let kept: { readonly basis: string; readonly atMs: number; readonly answer: Promise<Stranded> } | undefined;
  return async (states) => {
    const loads = members.list().map(({ hostId, vitals }) => {
      const { machines, memoryClaimedMiB, memoryTotalMiB, vcpusClaimed, vcpusTotal } = vitals ?? {};
      const servers = states?.get(hostId)?.servers ?? machines;
      return { hostId, servers, memoryClaimedMiB, memoryTotalMiB, vcpusClaimed, vcpusTotal };
    });
    if (loads.every(({ servers }) => servers === 0)) return () => [];
    const basis = JSON.stringify(loads);
    const atMs = runtime.clock.monotonicMs();
    if (kept?.basis !== basis || atMs - kept.atMs > keptMsMax) {
      const answer = survey();
      kept = { basis, atMs, answer };
      answer.catch(() => {
        if (kept?.answer === answer) kept = undefined;
      });
    }
    return within(runtime, 2 * healthAskMs, kept.answer, () => {
      throw new ShoalError('TIMEOUT', 'the hosts have not reported their servers in time');
    });
  };
};
