/** The choice of the roster's voters. The peer layer lies below membership, and knows neither zones nor format levels. */
import type { HostId } from '../../proto/ids.ts';
import type { Formats } from '../membership/formats.ts';
import type { Members } from '../membership/port.ts';
import type { VoterChoice } from '../peer/roster/roster-seats.ts';
import { type Candidate, chooseVoters } from './voter-choice.ts';

export const rosterVoterChoice = (
  members: Pick<Members, 'get' | 'isReachable'>,
  formats: Pick<Formats, 'has'>,
): VoterChoice => {
  const candidateOf = (hostId: HostId): Candidate | undefined => {
    const card = members.get(hostId)?.card;
    return card && members.isReachable(hostId) ? { hostId, zone: card.zone } : undefined;
  };
  return {
    isInUse: () => formats.has('spreadVoters'),
    isUp: (host) => candidateOf(host) !== undefined,
    choose: (hosts) => chooseVoters(hosts.flatMap((host) => candidateOf(host) ?? [])),
  };
};
