/** Can the cluster do without one more host? Pure. */
import type { HostId } from '../../../proto/ids.ts';
import { type IsAway, ofKind, type Quorum, unreadableIn, type Without } from './without.ts';

const needText = ({ kind, of, hosts, toWork }: Quorum): string => {
  if (kind === 'layout')
    return `layout ${of} has ${hosts.length} voters, and ${toWork} have to agree on the next one`;
  return kind === 'stripe'
    ? `data with erasure code ${of} cannot be read without it`
    : `some data in layout ${of} would lose its quorum`;
};

/**
 * Why the live layouts cannot go on without the host, while the others are away too. The roster's voters do not count: a
 * removal makes them fewer, and nothing that runs needs them meanwhile.
 */
export const whyNeeded = (without: Without, host: HostId, isAway: IsAway): string | undefined => {
  const loss = without((other) => other === host || isAway(other));
  const need = [...ofKind(loss.stopped, 'layout'), ...ofKind(unreadableIn(loss), 'partition', 'stripe')].find(
    ({ hosts }) => hosts.includes(host),
  );
  return need && needText(need);
};

/** What the host may have the last copy of. Nobody knows whether a host that is down will return, so it counts as lost. */
export const lastCopiesOn = (without: Without, host: HostId, isDown: IsAway): Quorum[] =>
  without((other) => other === host || isDown(other)).lost.filter(({ hosts }) => hosts.includes(host));
