/** What the hosts have published about their data planes. */
import type { HostId } from '../../../proto/ids.ts';
import { isLan, type NetworkHost, type Segment } from '../../fabric/spec/topology.ts';
import type { Key, Reader, Store, Transaction } from '../store/port.ts';

const keyOf = (hostId: HostId): Key => ['host', 'all', hostId];

export const listHosts = (reader: Reader): Promise<NetworkHost[]> => reader.list('host', 'all');

/** What `withHostList` adds to a transaction. */
export interface HostsCopy {
  recentHosts?(): Promise<readonly NetworkHost[]>;
}

/** May be some seconds old, and is not checked at the commit. Its cost does not grow with the hosts. */
export const recentHosts = (reader: Reader & HostsCopy): Promise<readonly NetworkHost[]> =>
  reader.recentHosts?.() ?? listHosts(reader);

export const digestHosts = (store: Store): Promise<string | undefined> => store.digest('host', 'all');

export const getHost = (reader: Reader, hostId: HostId): Promise<NetworkHost | undefined> =>
  reader.get(keyOf(hostId));

export const setHost = (tx: Transaction, hostId: HostId, host: NetworkHost | undefined): void => {
  tx.set(keyOf(hostId), host);
  tx.announce([hostId]);
};

export const canCarry = (host: NetworkHost | undefined, segment: Segment): boolean => {
  if (segment.type === 'vxlan') return true;
  if (!host?.physicalNetworks.includes(segment.physicalNetwork)) return false;
  return segment.type === 'flat' || (host.supportsVlan && !isLan(segment.physicalNetwork));
};
