/**
 * What a running host does for the roster by itself. It takes a vote or gives its vote up (`roster-seats.ts`), and asks
 * for its own seat anew when it does not know what it voted. As a voter it takes off who has expired: the first voter does
 * that; each next one waits a turn longer, in case those before it are gone.
 */
import type { HostId } from '../../../proto/ids.ts';
import type { RosterChange } from '../../../proto/message/roster.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { expiryTurnMs, voterAfterMs, voterTurnsMax } from '../limits.ts';
import type { OwnRoster } from './roster.ts';
import type { RosterState } from './roster-chain.ts';
import { placeInLine, planExpiredSeat, planSeat, type VoterChoice } from './roster-seats.ts';
import type { RosterVotes } from './roster-vote.ts';

/** Returns its own end. */
export const careForRoster = (world: {
  readonly runtime: Pick<Runtime, 'timers' | 'chance' | 'log'>;
  readonly self: HostId;
  readonly roster: OwnRoster;
  readonly votes: Pick<RosterVotes, 'change'>;
  readonly isGone: (host: HostId) => Promise<boolean>;
  /** Undefined for a peer that runs without the layers above. */
  readonly choice: () => VoterChoice | undefined;
}): (() => void) => {
  const { roster, self, votes } = world;
  const { chance, log, timers } = world.runtime;

  const seatChange = async (state: RosterState): Promise<RosterChange | undefined> => {
    const move = (roster.isOver(self) ? planExpiredSeat : planSeat)(state, self, world.choice());
    if (move === 'stay') return undefined;
    if (move === 'resign') return { kind: 'resign', hostId: self };
    for (const voter of state.voters)
      if (await world.isGone(voter)) return { kind: 'voter', hostId: self, instead: voter };
    return move === 'take' ? { kind: 'voter', hostId: self, instead: null } : undefined;
  };

  const look = async (): Promise<void> => {
    const seen = roster.state();
    const { voters, members } = seen;
    if (!roster.has(self)) return;
    if (voters.includes(self) && !roster.knowsVotes) {
      await votes.change(() => ({ kind: 'voter', hostId: self, instead: self }));
      return roster.renewed();
    }
    const change = await seatChange(seen);
    // On the roster that was looked at only: the next one is looked at again.
    if (change) return votes.change((state) => (state.version === seen.version ? change : undefined));
    const turn = voters.indexOf(self);
    const expired = [...members.keys()].find((host) => !roster.has(host));
    if (turn < 0 || !expired) return;
    await timers.sleep(turn * expiryTurnMs);
    await votes.change(({ members: now }) =>
      now.has(expired) && !roster.has(expired) ? { kind: 'remove', hostId: expired } : undefined,
    );
  };

  let turnsWaited = 0;
  /** The place is worked out at each turn, because the only host of a zone may be the last of a thousand. */
  const lookInTurn = async (): Promise<void> => {
    if (turnsWaited++ < Math.min(placeInLine(roster.state(), self, world.choice()), voterTurnsMax)) return;
    turnsWaited = 0;
    await look();
  };

  let isStopped = false;
  let cancel: () => void = () => {};
  const again = (): void => {
    cancel = timers.after(voterAfterMs * (0.5 + chance.random()), () => {
      lookInTurn()
        .catch((thrown) => log.debug('roster not cared for', { error: thrown }))
        .finally(() => {
          if (!isStopped) again();
        });
    });
  };
  again();

  return () => {
    isStopped = true;
    cancel();
  };
};
