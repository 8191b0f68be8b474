import type { Ballot, BallotSource } from '../../register/ballot.ts';
import { floorLeadRounds } from '../limits.ts';

/** A floor must be above every promise when it arrives, and busy registers have passed `heard` by then. */
export const nextFloor = (ballots: BallotSource, heard: Ballot | null): Ballot =>
  ballots.next(heard && { ...heard, round: heard.round + floorLeadRounds });
