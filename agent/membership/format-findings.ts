import { parseHostVersion } from '../../proto/format.ts';
import { notUpgradedYet } from '../../proto/rest/cluster/upkeep.ts';
import type { Member } from './port.ts';

/** Health findings for a cluster whose hosts read different formats. */
export const formatFindings = (members: readonly Member[]): string[] => {
  const hosts = members.flatMap(({ name, card }) =>
    card ? { name, ...parseHostVersion(card.version) } : [],
  );
  const newest = Math.max(...hosts.map(({ reads }) => reads));
  const inUse = Math.max(...hosts.map(({ writes }) => writes));
  return hosts
    .filter(({ reads }) => reads < newest)
    .map(({ name, reads }) =>
      reads < inUse
        ? `Host ${name} is shut out: it reads format ${reads} and the cluster uses format ${inUse}. Upgrade or remove it`
        : `Host ${name} ${notUpgradedYet}: features of format ${newest} stay off until it is upgraded or removed`,
    )
    .sort();
};
