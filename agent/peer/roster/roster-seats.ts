/**
 * Whether a host should take a vote on the roster or give its vote up. Pure. Each host moves only itself, one step at a
 * time, so voters need not agree on who is up or in which zone: a wrong move is undone by a later one.
 */
import type { HostId } from '../../../proto/ids.ts';
import { rosterVotersMax } from '../limits.ts';
import type { RosterState } from './roster-chain.ts';

/** What the layers above know about the hosts (agent/ring/roster-voters.ts). */
export interface VoterChoice {
  /** False while some host could not read a `resign` step. The first seven hosts that come up vote then. */
  isInUse(): boolean;
  /** It runs, and its zone is known. */
  isUp(host: HostId): boolean;
  /** Those that should vote, among the ones that are up. Earlier ones are preferred. */
  choose(hosts: readonly HostId[]): readonly HostId[];
}

/** `replace`: only the seat of a voter that is gone. `take`: that, or else a free one. */
export type SeatMove = 'take' | 'replace' | 'resign' | 'stay';

type Seats = Pick<RosterState, 'members' | 'voters'>;

/** Voters keep their seats where they can. */
const wantedVoters = ({ members, voters }: Seats, choice: VoterChoice, next: readonly HostId[] = []) =>
  choice.choose([...new Set([...voters, ...next, ...members.keys()])]);

/**
 * While a voter is down, none resigns, because that would weaken the majority. Nor is a free seat taken: a zone that
 * restarts would otherwise be outvoted at once.
 */
export const planSeat = (state: Seats, self: HostId, choice: VoterChoice | undefined): SeatMove => {
  const { voters } = state;
  const isFull = voters.length >= rosterVotersMax;
  if (!choice?.isInUse()) return voters.includes(self) ? 'stay' : isFull ? 'replace' : 'take';
  const wanted = wantedVoters(state, choice, [self]);
  const areAllUp = voters.every(choice.isUp);
  if (!voters.includes(self)) {
    if (!wanted.includes(self)) return 'stay';
    return areAllUp && !isFull ? 'take' : 'replace';
  }
  // Newcomers take their seats first, while there are any.
  const isDue = isFull || wanted.every((host) => voters.includes(host));
  return areAllUp && isDue && !wanted.includes(self) ? 'resign' : 'stay';
};

/** One of two voters cannot take the other off the roster, so the expired one resigns. Among more it keeps its vote. */
export const planExpiredSeat = (
  { voters }: Seats,
  self: HostId,
  choice: VoterChoice | undefined,
): SeatMove => (choice?.isInUse() && voters.length === 2 && voters.includes(self) ? 'resign' : 'stay');

/** How many hosts get the chance to ask for a seat before this one. Those behind step in for a host that fails to ask. */
export const placeInLine = (state: Seats, self: HostId, choice: VoterChoice | undefined): number => {
  const { members, voters } = state;
  if (voters.includes(self)) return 0;
  const before = Math.max(0, [...members.keys()].filter((host) => !voters.includes(host)).indexOf(self));
  if (!choice?.isInUse()) return before;
  return wantedVoters(state, choice).includes(self) ? 0 : before + 1;
};
