/** The version after `previous` without one of its hosts: a function of its inputs, so that whoever is told of it can check it. */
import type { HostId } from '../../proto/ids.ts';
import type { Layout } from '../../proto/message/layout.ts';
import type { Assignment } from './assign.ts';
import { balance, type Draft } from './balance.ts';
import { partitioningOf } from './growth.ts';
import { nextLayout, type Proposal, replicasFor } from './layout.ts';

export const storesWithout = ({ members }: Layout, host: HostId): boolean =>
  members.some(({ hostId, capacityBytes }) => hostId !== host && capacityBytes > 0);

export const forcedLayout = (
  previous: Layout,
  removeHost: HostId,
  proposal: Proposal,
  /** They become members only if no other has storage. */
  returning: readonly Draft[] = [],
  /** Of `previous`, for speed. */
  assignment?: Assignment,
): Layout => {
  const rest = [
    ...previous.members.filter((member) => member.hostId !== removeHost),
    ...(storesWithout(previous, removeHost) ? [] : returning),
  ];
  const { members } = balance(rest, replicasFor(rest, previous.replicasWanted), {
    ...partitioningOf(previous),
    before: previous.members,
    ...(assignment ? { previous: assignment } : {}),
  });
  const reason = `forced out: ${removeHost}`;
  return nextLayout(previous, { members, reason, forced: [removeHost], ...proposal });
};
