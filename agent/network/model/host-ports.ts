/** The ports that a host has for itself: for SNAT, and to reach the members of load balancers. */
import type { HostId } from '../../../proto/ids.ts';
import type { PortRecord } from '../records.ts';
import type { Reader } from '../store/port.ts';
import { networks, ports } from './collections.ts';

/** Reads the SNAT ports of all hosts, so it is not for periodic work. */
export const hostPortsOf = async (reader: Reader, hostId: HostId): Promise<PortRecord[]> => {
  const found = [...(await ports.find(reader, 'sourceOf', hostId))];
  for (const flag of ['external', 'restricted'])
    for (const { id } of await networks.find(reader, 'flag', flag))
      found.push(...(await ports.find(reader, 'snatOn', id)).filter((port) => port.hostId === hostId));
  return found;
};
