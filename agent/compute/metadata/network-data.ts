/** `network_data.json`, from which cloud-init configures the guest's interfaces. */

import ipaddr from 'ipaddr.js';
import { standardMtu } from '../../fabric/spec/mtu.ts';
import type { StaticRoute, SubnetSpec } from '../../fabric/spec/topology.ts';
import { isRemote } from '../../hypervisor/kinds.ts';
import { subnetAddressesOf } from '../server/server-ports.ts';
import type { Instance } from './instance.ts';

const netmaskOf = (cidr: string): string => {
  const [address, length] = ipaddr.parseCIDR(cidr);
  return (address.kind() === 'ipv4' ? ipaddr.IPv4 : ipaddr.IPv6)
    .subnetMaskFromPrefixLength(length)
    .toString();
};

const routesOf = ({ gatewayIp, ipVersion, hostRoutes }: SubnetSpec): StaticRoute[] => [
  ...(gatewayIp === null
    ? []
    : [{ destination: ipVersion === 4 ? '0.0.0.0/0' : '::/0', nexthop: gatewayIp }]),
  ...hostRoutes,
];

const dnsServices = (addresses: Iterable<string>): object[] =>
  Array.from(addresses, (address) => ({ type: 'dns', address }));

/** An IPv6 network with an address mode has the static fields too: Talos configures the address from them. */
const addressing = (subnet: SubnetSpec, address: string): object => {
  const mode = subnet.enableDhcp && (subnet.ipv6AddressMode ?? subnet.ipv6RaMode);
  if (subnet.enableDhcp && !mode) return { type: `ipv${subnet.ipVersion}_dhcp` };
  return {
    type: `ipv${subnet.ipVersion}${mode ? `_${mode}` : ''}`,
    ip_address: address,
    netmask: netmaskOf(subnet.cidr),
    routes: routesOf(subnet).map(({ destination, nexthop }) => ({
      network: destination.split('/')[0],
      netmask: netmaskOf(destination),
      gateway: nexthop,
    })),
    services: dnsServices(subnet.dnsNameservers),
  };
};

/** Several addresses of a port must not start several DHCP clients. */
const withoutRepeats = (networks: readonly object[]): object[] => [
  ...new Map(networks.map((network) => [JSON.stringify(network), network])).values(),
];

interface Link {
  readonly id: string;
  readonly networkId: string;
  readonly macAddress: string;
  readonly mtu: number;
  readonly networks: readonly object[];
}

const linksOf = ({ server, ports, isUserMode }: Instance): Link[] => {
  const { id, macAddress } = server;
  // Our DHCP servers do not reach the networks of a remote hypervisor.
  const hasDhcp = !isRemote(server.driver);
  const dhcp = [{ type: 'ipv4_dhcp' }];
  if (macAddress !== null) return [{ id, networkId: id, macAddress, mtu: 1500, networks: dhcp }];
  return ports.map((port) => ({
    ...port,
    mtu: isUserMode ? Math.min(port.network.mtu, standardMtu) : port.network.mtu,
    networks:
      isUserMode || (port.network.isUnmanaged && port.fixedIps.length === 0)
        ? dhcp
        : withoutRepeats(
            subnetAddressesOf(port).map(({ subnet, address }) =>
              addressing({ ...subnet, enableDhcp: subnet.enableDhcp && hasDhcp }, address),
            ),
          ),
  }));
};

export const networkDataOf = (instance: Instance): object => {
  const links = linksOf(instance);
  if (links.length === 0) return {};
  const subnets = instance.ports.flatMap(subnetAddressesOf).map(({ subnet }) => subnet);
  return {
    links: links.map(({ id, macAddress, mtu }, index) => ({
      id: `link${index}`,
      type: 'phy',
      vif_id: id,
      ethernet_mac_address: macAddress,
      mtu,
    })),
    networks: links
      .flatMap(({ networks, networkId }, index) =>
        networks.map((network) => ({ ...network, link: `link${index}`, network_id: networkId })),
      )
      .map((network, index) => ({ id: `network${index}`, ...network })),
    services: dnsServices(new Set(subnets.flatMap((subnet) => subnet.dnsNameservers))),
  };
};
