import { type Finding, finding, hostSubject } from '../../proto/finding.ts';
import { parseHostVersion } from '../../proto/format.ts';
import type { Member } from './port.ts';

/** Health findings for a cluster whose hosts read different formats. */
export const formatFindings = (members: readonly Member[]): Finding[] => {
  const hosts = members.flatMap(({ hostId, name, card }) =>
    card ? { hostId, name, ...parseHostVersion(card.version) } : [],
  );
  const newest = Math.max(...hosts.map(({ reads }) => reads));
  const inUse = Math.max(...hosts.map(({ writes }) => writes));
  return hosts
    .filter(({ reads }) => reads < newest)
    .map(({ hostId, name, reads }) =>
      reads < inUse
        ? finding(
            'HOST_SHUT_OUT',
            `Host ${name} is shut out: it reads format ${reads} and the cluster uses format ${inUse}. Upgrade or remove it`,
            hostSubject(hostId, name),
          )
        : finding(
            'HOST_NOT_UPGRADED',
            `Host ${name} is not upgraded yet: features of format ${newest} stay off until it is upgraded or removed`,
            hostSubject(hostId, name),
          ),
    )
    .sort((a, b) => a.text.localeCompare(b.text));
};
