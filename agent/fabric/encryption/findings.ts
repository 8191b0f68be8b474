/** What health says about the paths that a host has applied while `encryptOverlay` is on. Pure. */
import { type CheckResult, clusterFinding, hostFinding } from '../../../proto/finding.ts';
import type { HostId } from '../../../proto/ids.ts';
import type { HostView } from '../plan/host-view.ts';
import type { Paths } from '../plan/paths.ts';
import { encryptedBytesOf, encryptedMtuOf } from '../spec/mtu.ts';

/** Health puts the name in place of the id. */
export const plainPathFindings = ([first, ...others]: readonly HostId[]): CheckResult[] => {
  const more = others.length > 0 ? ` and ${others.length} more` : '';
  return first
    ? [hostFinding('OVERLAY_NOT_ENCRYPTED', `It still has a plain VXLAN path to ${first}${more}`)]
    : [];
};

/** From the hosts' records, because a host whose agent is down still sends, and reports nothing. */
export const unfinishedFindings = (
  peers: HostView['peers'],
  isReachable: (hostId: HostId) => boolean,
): CheckResult[] => {
  const [first, ...others] = [...peers].flatMap(([hostId, { wireguard }]) =>
    !wireguard?.isRequired || (wireguard.hasPlainPath && !isReachable(hostId)) ? hostId : [],
  );
  if (!first) return [];
  const more = others.length > 0 ? ` and ${others.length} more` : '';
  const text = `Host ${first}${more} may still send plain VXLAN, because the change is not finished there`;
  return [clusterFinding('OVERLAY_NOT_ENCRYPTED', text, { type: 'host', id: first })];
};

/** `linkMtu` is that of the interface with the tunnel's `address`. */
export const fragmentAdvice = (
  { tunnels }: Paths,
  address: string,
  linkMtu: number | undefined,
): CheckResult[] => {
  const mtu = Math.max(0, ...tunnels.values().map((path) => (path.wireguard ? path.mtu : 0)));
  const neededBytes = encryptedBytesOf(mtu, address);
  if (linkMtu === undefined || neededBytes <= linkMtu) return [];
  return [
    clusterFinding(
      'OVERLAY_FRAGMENTED',
      `Guests' packets of ${mtu} bytes are fragmented once they are encrypted. An MTU of ${neededBytes} between the hosts would be faster, or one of ${encryptedMtuOf(linkMtu, address)} on their networks`,
    ),
  ];
};
