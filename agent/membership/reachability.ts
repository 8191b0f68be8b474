/** Follows the members for those who do not care about suspicion, which comes and goes all the time among overloaded hosts. */
import type { HostId } from '../../proto/ids.ts';
import type { Member, Members } from './port.ts';

/** Calls `listener` when a host becomes reachable or unreachable, or has a new card. Returns how to stop. */
export const onReachabilityChange = (
  members: Pick<Members, 'isReachable' | 'onChange'>,
  listener: () => void,
): (() => void) => {
  const reachable = new Map<HostId, Member['card']>();
  return members.onChange(({ hostId, card }) => {
    if (!members.isReachable(hostId)) reachable.delete(hostId);
    else if (reachable.has(hostId) && reachable.get(hostId) === card) return;
    else reachable.set(hostId, card);
    listener();
  });
};
