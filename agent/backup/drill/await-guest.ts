/** Waits until the guest of a drill's copy answers. */
import { ShoalError } from '../../../proto/error.ts';
import { minuteMs, secondMs } from '../../../proto/units.ts';
import type { Server } from '../../compute/port.ts';
import type { DrillParts } from './parts.ts';

const pollMs = secondMs;
/** For a host that cannot be asked. It outlasts a restart of its agent, which answers NOT_IMPLEMENTED while it starts. */
const outageMs = 3 * minuteMs;
/** The most that one question counts for, so that a stalled host does not use up the guest's time. */
const stepMsMax = 10 * secondMs;

/**
 * Resolves with whether it answered within `timeoutMs`. Only time in which its host could ask it counts, and a new start on
 * another host begins anew. Throws if it cannot be asked.
 */
export const awaitGuest = async (
  { runtime, servers, guests }: Pick<DrillParts, 'runtime' | 'servers' | 'guests'>,
  { id, projectId }: Pick<Server, 'id' | 'projectId'>,
  { sign, timeoutMs }: { readonly sign: 'agent' | number; readonly timeoutMs: number },
  signal: AbortSignal,
): Promise<boolean> => {
  const { clock, timers } = runtime;
  let [silentMs, askedAtMs] = [0, clock.monotonicMs()];
  let epoch: number | undefined;
  for (; silentMs < timeoutMs; await timers.sleep(pollMs, signal)) {
    const copy = await servers.find(id, projectId);
    if (!copy) throw new ShoalError('CONFLICT', 'The copy was deleted');
    // The guest has powered itself off.
    if (copy.wanted === 'stopped') return false;
    if (copy.epoch !== epoch) [epoch, silentMs] = [copy.epoch, 0];
    try {
      if (await guests.answers(copy, sign)) return true;
      silentMs += Math.min(clock.monotonicMs() - askedAtMs, stepMsMax);
      askedAtMs = clock.monotonicMs();
    } catch (error) {
      if (clock.monotonicMs() - askedAtMs >= outageMs) throw error;
    }
  }
  return false;
};
