/** The rules for a subnet's own fields. Nothing here reads other records. */
import type { UpdateBody } from '../../../proto/rest/network/bodies.ts';
import { usesSlaac } from '../address/fixed-ips.ts';
import {
  addressBits,
  contains,
  findOverlap,
  formatIp,
  hostRange,
  isHostOf,
  overlaps,
  type Prefix,
  parseCidr,
  parseIp,
} from '../address/ip.ts';
import { parseRoutes } from '../address/routes.ts';
import { badRequest, conflict, invalidInput, refuseDuplicates } from '../errors.ts';
import { withChanges } from '../model/collection.ts';
import type { AllocationPool, NetworkRecord, SubnetRecord } from '../records.ts';

const ipv6LinkLocal = 'fe80::/10';

/** Unspecified, loopback, link-local (which has the metadata address), multicast and broadcast addresses. */
export const reservedPrefixes: readonly Prefix[] = [
  '0.0.0.0/8',
  '127.0.0.0/8',
  '169.254.0.0/16',
  '224.0.0.0/4',
  '255.255.255.255/32',
  '::/64',
  ipv6LinkLocal,
  'ff00::/8',
].map(parseCidr);

const ipv6MtuMin = 1280;
/** QEMU's user-mode network takes no larger one. */
const ipv4LengthMin = 4;

export const checkMtuFits = ({ mtu }: NetworkRecord, { ipVersion }: SubnetRecord): void => {
  if (ipVersion === 6 && mtu < ipv6MtuMin)
    throw conflict(
      'NetworkMTUSubnetConflict',
      `An IPv6 subnet needs an MTU of at least ${ipv6MtuMin}, got ${mtu}.`,
    );
};

export const checkSubnetCidr = (cidr: Prefix): void => {
  const reserved = reservedPrefixes.find((prefix) => overlaps(prefix, cidr));
  if (reserved) throw invalidInput(`${cidr.text} overlaps the reserved range ${reserved.text}`);
  if (cidr.version === 4 && cidr.length < ipv4LengthMin)
    throw invalidInput(`${cidr.text} is too large; the largest IPv4 subnet is a /${ipv4LengthMin}`);
};

/** Every host address but the gateway's. */
export const defaultPools = (cidr: Prefix, gatewayIp: string | null): AllocationPool[] => {
  const hosts = hostRange(cidr);
  const gateway = gatewayIp === null ? undefined : parseIp(gatewayIp);
  const ranges =
    gateway && contains(hosts, gateway)
      ? [
          { ...hosts, last: gateway.first - 1n },
          { ...hosts, first: gateway.first + 1n },
        ]
      : [hosts];
  return ranges
    .filter(({ first, last }) => first <= last)
    .map(({ version, first, last }) => ({ start: formatIp(version, first), end: formatIp(version, last) }));
};

const checkPools = ({ cidr, gatewayIp, allocationPools }: SubnetRecord): void => {
  const ranges = allocationPools.map(({ start, end }) => {
    const range = { ...parseIp(start), last: parseIp(end).last, text: `${start}-${end}` };
    if (!isHostOf(cidr, start) || !isHostOf(cidr, end))
      throw badRequest(
        'OutOfBoundsAllocationPool',
        `The allocation pool ${range.text} goes beyond the host addresses of ${cidr}.`,
      );
    if (range.first > range.last)
      throw badRequest('InvalidAllocationPool', `The allocation pool ${range.text} ends before it starts.`);
    if (gatewayIp && contains(range, parseIp(gatewayIp)))
      throw conflict(
        'GatewayConflictWithAllocationPools',
        `The gateway ${gatewayIp} is inside the allocation pool ${range.text}.`,
      );
    return range;
  });
  const pair = findOverlap(ranges);
  if (pair)
    throw conflict(
      'OverlappingAllocationPools',
      `The allocation pools ${pair[0].text} and ${pair[1].text} overlap.`,
    );
};

/** As in Neutron, it may be outside the subnet. For IPv6 it may also be link-local. */
const checkGateway = ({ cidr, gatewayIp, ipVersion }: SubnetRecord): void => {
  if (!gatewayIp) return;
  const gateway = parseIp(gatewayIp);
  if (ipVersion === 4 && contains(parseCidr(cidr), gateway) && !isHostOf(cidr, gatewayIp))
    throw invalidInput(`the gateway ${gatewayIp} is not a host address of ${cidr}`);
  const reserved = reservedPrefixes.find(
    (prefix) => prefix.text !== ipv6LinkLocal && contains(prefix, gateway),
  );
  if (reserved) throw invalidInput(`the gateway ${gatewayIp} is in the reserved range ${reserved.text}`);
};

const checkDhcpFits = ({ cidr, enableDhcp, ipVersion }: SubnetRecord): void => {
  const lengthMax = addressBits[ipVersion] - 2;
  if (enableDhcp && parseCidr(cidr).length > lengthMax)
    throw invalidInput(`${cidr} is too small for DHCP, which needs at least a /${lengthMax}`);
};

const checkIpv6Modes = (subnet: SubnetRecord): void => {
  const { ipv6AddressMode: addressMode, ipv6RaMode: raMode } = subnet;
  if (!addressMode && !raMode) return;
  if (subnet.ipVersion === 4 || !subnet.enableDhcp)
    throw invalidInput('ipv6_ra_mode and ipv6_address_mode need an IPv6 subnet with enable_dhcp');
  if (addressMode && raMode && addressMode !== raMode)
    throw invalidInput(`ipv6_ra_mode '${raMode}' and ipv6_address_mode '${addressMode}' must be the same`);
  if (usesSlaac(subnet) && parseCidr(subnet.cidr).length !== 64)
    throw invalidInput(`SLAAC needs a /64, got ${subnet.cidr}`);
};

export const applySubnetBody = (current: SubnetRecord, body: UpdateBody<'subnet'>): SubnetRecord => {
  const address = (text: string): string => {
    const ip = parseIp(text);
    if (ip.version !== current.ipVersion)
      throw invalidInput(`'${text}' is not an IPv${current.ipVersion} address`);
    return ip.text;
  };
  const {
    gateway_ip: gateway = current.gatewayIp,
    dns_nameservers: nameservers = current.dnsNameservers,
    host_routes: routes = current.hostRoutes,
  } = body;
  const subnet = withChanges(current, {
    name: body.name,
    description: body.description,
    enableDhcp: body.enable_dhcp,
    gatewayIp: gateway === null ? null : address(gateway),
    allocationPools: body.allocation_pools?.map(({ start, end }) => ({
      start: address(start),
      end: address(end),
    })),
    dnsNameservers: refuseDuplicates('name server', (nameservers ?? []).map(address)),
    hostRoutes: parseRoutes(routes).map((route) => ({ ...route, nexthop: address(route.nexthop) })),
  });
  checkGateway(subnet);
  checkDhcpFits(subnet);
  checkPools(subnet);
  checkIpv6Modes(subnet);
  return subnet;
};
