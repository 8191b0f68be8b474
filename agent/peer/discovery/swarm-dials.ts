/**
 * Whom the swarm dials: hosts that libp2p is connected to and the swarm is not, a few at a time. One that no datagram gets
 * through to has its turn like all others and then rests: each attempt costs look-ups at many nodes, so hundreds of such hosts,
 * dialled at every tick, would take half a core.
 */
import type { HostId } from '../../../proto/ids.ts';
import type { Clock } from '../../runtime/ports.ts';
import { swarmDialMs, swarmDialsMax, swarmRestMs } from '../limits.ts';

export interface SwarmDials {
  /** Of those that are wanted the ones to dial now, again until they are there; `end` hears of each whose turn is over. */
  choose(wanted: readonly HostId[], end: (host: HostId) => void): readonly HostId[];
  /** A new process may be reached where the last one was not. */
  forget(host: HostId): void;
}

export const swarmDials = (clock: Pick<Clock, 'monotonicMs'>): SwarmDials => {
  /** When the last turn of each began. */
  const begun = new Map<HostId, number>();
  return {
    choose(wanted, end) {
      const nowMs = clock.monotonicMs();
      const isWanted = new Set(wanted);
      const now: HostId[] = [];
      for (const [host, atMs] of begun)
        if (!isWanted.has(host) || nowMs - atMs >= swarmRestMs) begun.delete(host);
        else if (nowMs - atMs < swarmDialMs) now.push(host);
        else end(host);
      for (const host of wanted) {
        if (now.length >= swarmDialsMax) break;
        if (begun.has(host)) continue;
        begun.set(host, nowMs);
        now.push(host);
      }
      return now;
    },
    forget: (host) => void begun.delete(host),
  };
};
