/** Metadata in EC2's form, with the keys that Nova serves. */
import { isIPv4 } from 'node:net';
import { groupNamesOf } from '../server/server-ports.ts';
import type { Documents, Instance } from './instance.ts';

export const ec2Versions: readonly string[] = [
  '1.0',
  '2007-01-19',
  '2007-03-01',
  '2007-08-29',
  '2007-10-10',
  '2007-12-15',
  '2008-02-01',
  '2008-09-01',
  '2009-04-04',
  'latest',
];

/** The files under `VERSION/`, for a guest that asks through the port `portId`. */
export const ec2Documents = ({ server, boot, ports, zone }: Instance, portId: string): Documents => {
  const fixedIps = ports.find(({ id }) => id === portId)?.fixedIps;
  return {
    'meta-data/ami-id': `ami-${server.image.id.slice(0, 8)}`,
    'meta-data/ami-launch-index': String(server.launchIndex),
    'meta-data/block-device-mapping/ami': 'vda',
    'meta-data/block-device-mapping/root': '/dev/vda',
    'meta-data/hostname': server.hostName,
    'meta-data/instance-action': 'none',
    'meta-data/instance-id': `i-${server.id.slice(0, 8)}`,
    'meta-data/instance-type': server.flavor.name,
    'meta-data/local-hostname': server.hostName,
    'meta-data/local-ipv4': fixedIps?.find(({ address }) => isIPv4(address))?.address ?? '',
    'meta-data/placement/availability-zone': zone,
    'meta-data/public-hostname': server.hostName,
    'meta-data/public-ipv4': ports.flatMap((port) => port.floatingIps)[0]?.address ?? '',
    ...(server.key && {
      // This folder has a listing of its own kind.
      'meta-data/public-keys/': `0=${server.key.name}`,
      'meta-data/public-keys/0/openssh-key': server.key.publicKey,
    }),
    'meta-data/reservation-id': server.reservationId ?? `r-${server.id.slice(0, 8)}`,
    'meta-data/security-groups': groupNamesOf(ports).join('\n'),
    ...(boot.userData !== null && { 'user-data': Buffer.from(boot.userData, 'base64') }),
  };
};
