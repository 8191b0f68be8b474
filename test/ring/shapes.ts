/** Clusters of many shapes, for the laws about zones. */
import { parsePlace } from '../../agent/ring/zone.ts';
import { hostId } from '../membership/fake-network.ts';
import { prng } from '../sim/prng.ts';
import { memberOf } from './make.ts';

/** `2+1+1` is two hosts in the zone z0, one in z1 and one in z2. */
export const membersOf = (shape) =>
  shape
    .split('+')
    .flatMap((size, zone) => Array.from({ length: Number(size) }, () => `z${zone}`))
    .map((zone, at) => ({ ...memberOf(hostId(at)), zone }));

const named = ['1+1+1', '2+1+1', '2+2+1', '3+1+1', '5+1+1', '3+2+1', '4+4+1', '4+4+4', '8+8+1', '100+99+1'];

/** Three zones or more with storage. The drawn ones also have racks, unequal disks and hosts without storage. */
export const shapes = (count) => [
  ...named.map(membersOf),
  ...Array.from({ length: count }, (_, seed) => {
    const random = prng(seed + 1);
    const sizes = Array.from({ length: random.pick([3, 3, 3, 4, 5, 9]) }, () => random.pick([1, 1, 2, 3, 8]));
    const racks = random.pick([0, 2, 5]);
    return membersOf(sizes.join('+')).map(({ hostId, zone }, at, all) => {
      const isEmpty = all[at - 1]?.zone === zone && random.chance(0.2);
      const member = memberOf(hostId, isEmpty ? 0 : random.pick([1e11, 1e12, 4e12]));
      return { ...member, zone: racks ? `${zone}/r${random.int(racks)}` : zone };
    });
  }),
];

/** The most of these hosts that one zone has. */
export const mostInOneZone = (members, hosts) => {
  const among = members.filter((member) => hosts.includes(member.hostId));
  return Math.max(
    ...[...Map.groupBy(among, ({ zone }) => parsePlace(zone).zone).values()].map((one) => one.length),
  );
};

export const nameOf = (members) => members.map(({ zone }) => zone).join(' ');
