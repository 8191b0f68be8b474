/** Health's findings on the hosts that are away now. Pure. */
import { type Finding, finding } from '../../../proto/finding.ts';
import type { HostId } from '../../../proto/ids.ts';
import type { Members } from '../../membership/port.ts';
import { type HostStates, isUnwritable } from '../host-state.ts';
import { nameList } from '../wording.ts';
import type { Outlook } from './next-failure.ts';
import { awayIn, type IsAway, ofKind, unreadableIn } from './without.ts';

export const wayOut =
  'Start the hosts that are down, or remove lost hosts with "shoal host remove --force NAME"';

const wayOutIfAllRun =
  'If this lasts for minutes, remove one such host with "shoal host remove --force NAME"';

interface Sight {
  readonly members: Pick<Members, 'get' | 'isReachable'>;
  readonly states: HostStates;
}

/** A lone survivor has nobody to confirm a suspicion, and takes long to declare a host dead. */
const isDown = ({ members, states }: Sight, host: HostId): boolean =>
  !members.isReachable(host) || (members.get(host)?.state === 'suspect' && !states.get(host));

/** It is down, or has lost its data and not yet got it back. */
export const lacksData = (sight: Sight, host: HostId): boolean =>
  isDown(sight, host) || sight.states.get(host)?.isWhole === false;

/** A host without a chunk disk still has its rows and its votes. */
const chunkQuorumFindings = (sight: Sight & Outlook, isAway: IsAway): Finding[] => {
  const isDiskless: IsAway = (host) => sight.states.get(host)?.hasChunkDisk === false;
  const stopped = unreadableIn(sight.without((host) => isAway(host) || isDiskless(host)));
  const names = nameList(awayIn(stopped, isDiskless).map(sight.nameOf));
  if (!names) return [];
  return [
    finding(
      'CHUNK_DISKS_LOST',
      `Some data has no quorum, because all chunk directories of ${names} have failed`,
    ),
  ];
};

const quorumFindings = (sight: Sight & Outlook): Finding[] => {
  const isAway: IsAway = (host) => lacksData(sight, host) || isUnwritable(sight.states.get(host));
  const loss = sight.without(isAway);
  const missing = awayIn(unreadableIn(loss), isAway);
  if (missing.length === 0) return chunkQuorumFindings(sight, isAway);
  const names = nameList(missing.map(sight.nameOf));
  // With two replicas, one host's recovery stops the data too, but the other has all that it needs.
  const lacksSources = ofKind(loss.lost, 'partition').length > 0;
  if (lacksSources && missing.every((host) => sight.states.get(host)?.isWhole === false))
    return [
      finding(
        'METADATA_LOST',
        `Some data has no quorum, and may be lost, because the metadata of ${names} is gone. ${wayOutIfAllRun}`,
      ),
    ];
  return [finding('QUORUM_LOST', `Some data may have no quorum without ${names}. ${wayOut}`)];
};

/** A host that lost its disk recovers its layout votes from the other voters (agent/ring/rebirth.ts). */
const layoutVoterFindings = (sight: Sight & Outlook, hasQuorum: boolean): Finding[] => {
  const isAway: IsAway = (host) => isDown(sight, host) || sight.states.get(host)?.isVoter === false;
  return ofKind(sight.without(isAway).stopped, 'layout').flatMap(({ hosts }) => {
    const down = hosts.filter((host) => isDown(sight, host)).length;
    const recovering = hosts.filter(isAway).length - down;
    if (!hasQuorum && recovering === 0) return [];
    return finding(
      'LAYOUT_VOTERS_LOST',
      `The layout cannot change: too few of its ${hosts.length} voters are left (${recovering} with a lost disk, ${down} down). ${down > 0 ? wayOut : wayOutIfAllRun}`,
      { type: 'layout' },
    );
  });
};

const rosterVoterFindings = (sight: Sight & Outlook): Finding[] => {
  const isAway: IsAway = (host) => isDown(sight, host);
  const missing = awayIn(ofKind(sight.without(isAway).stopped, 'roster'), isAway).map(sight.nameOf);
  if (missing.length === 0) return [];
  return [
    finding('ROSTER_VOTERS_LOST', `No host can join or be removed without ${nameList(missing)}. ${wayOut}`),
  ];
};

/** Without a quorum for the data, missing votes are no further news. */
export const presentFailureFindings = (sight: Sight & Outlook): Finding[] => {
  if (sight.layout.newest === 0)
    return [
      finding('LAYOUT_MISSING', 'This host has not received a layout from the other hosts yet', {
        type: 'layout',
      }),
    ];
  const lost = quorumFindings(sight);
  const hasQuorum = lost.length === 0;
  return [...layoutVoterFindings(sight, hasQuorum), ...(hasQuorum ? rosterVoterFindings(sight) : lost)];
};
