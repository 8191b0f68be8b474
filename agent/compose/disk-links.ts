/** What this host's disk processes need to reach those of other hosts, and to find chunks. */

import { resolve } from 'node:path';
import { type LinkDetails, ownerTableOf, portsFurther } from '../disk/link/view.ts';
import { derived } from '../membership/derived.ts';
import { certificateOf } from '../peer/bulk/certificate.ts';
import type { Core } from './core.ts';
import { portsOf } from './host-config.ts';

export const openLinkDetails = ({
  config,
  peer,
  members,
  ring,
  chunkDirectories,
}: Core): (() => LinkDetails) => {
  const ports = portsOf(config);
  const fixed = {
    host: config.address,
    port: ports.disks,
    key: peer.key.privateKey.export({ format: 'pem', type: 'pkcs8' }).toString(),
    certificate: certificateOf(peer.key),
  };
  let owners: LinkDetails['owners'] | undefined;
  ring.onChange(() => {
    owners = undefined;
  });
  let routeChanges = 0;
  peer.storage.routes.onChange(() => {
    routeChanges += 1;
  });
  const listHosts = (): LinkDetails['hosts'] =>
    peer.roster.list().map(({ hostId }) => {
      const bulk = peer.storage.routes.addressOf(hostId);
      return { hostId, address: bulk ? portsFurther(bulk, ports.disks - ports.bulk) : null };
    });
  const hosts = derived(members, listHosts, () => routeChanges);
  return () => {
    owners ??= ownerTableOf(ring);
    const storageHost = peer.storage.own?.failure() ? undefined : config.storageAddress;
    const directories = chunkDirectories().map((directory) => resolve(directory));
    return { ...fixed, ...(storageHost && { storageHost }), directories, hosts: hosts(), owners };
  };
};
