/** A port together with the records that it refers to. */
import { floatingIps, networks, securityGroups, subnets } from '../model/collections.ts';
import { portStatus } from '../model/port-kinds.ts';
import type { PortDetails } from '../port.ts';
import type { PortRecord } from '../records.ts';
import type { Reader } from '../store/port.ts';

/** The reader reads each key once, so many ports of one project cost no read per port. */
export const detailsOf = async (reader: Reader, port: PortRecord): Promise<PortDetails> => {
  const [network, ownSubnets, groups, projectIps] = await Promise.all([
    networks.require(reader, port.networkId),
    subnets.getMany(reader, [...new Set(port.fixedIps.map(({ subnetId }) => subnetId))]),
    securityGroups.getMany(reader, port.securityGroupIds),
    floatingIps.find(reader, 'portProject', port.projectId),
  ]);
  return {
    ...port,
    status: portStatus(port),
    network,
    subnets: ownSubnets,
    securityGroups: groups,
    floatingIps: projectIps.filter(({ association }) => association?.portId === port.id),
  };
};
