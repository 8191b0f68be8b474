import type { HostId } from '../../../proto/ids.ts';
import type { Members } from '../../membership/port.ts';
import type { Ring } from '../../ring/port.ts';

/** Do all hosts of the live layouts run what this one runs? One of another version might not know what is new. */
export const isOneVersion = (world: {
  readonly self: HostId;
  readonly ring: Pick<Ring, 'wideOwners'>;
  readonly members: Pick<Members, 'get'>;
}): boolean => {
  const versionOf = (host: HostId): string | undefined => world.members.get(host)?.card?.version;
  const own = versionOf(world.self);
  return world.ring
    .wideOwners(0, Number.POSITIVE_INFINITY)
    .every(({ owners }) => owners.every((host) => versionOf(host) === own));
};
