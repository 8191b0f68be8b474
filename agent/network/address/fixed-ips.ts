/** Chooses and claims the addresses of a port. */
import type { ShoalError } from '../../../proto/error.ts';
import type { FixedIpBody } from '../../../proto/rest/network/bodies.ts';
import type { FixedIp } from '../../fabric/spec/topology.ts';
import { badRequest, conflict, invalidInput, refuseDuplicates } from '../errors.ts';
import { networks, subnets, subnetsOf } from '../model/collections.ts';
import { deviceOwners } from '../model/port-kinds.ts';
import type { PortRecord, SubnetRecord } from '../records.ts';
import type { Reader, Transaction } from '../store/port.ts';
import { claimAddress, claimFreeAddress, releaseAddress } from './allocator.ts';
import { contains, isHostOf, parseCidr, parseIp } from './ip.ts';
import { eui64Address } from './mac.ts';
import { clashOf, reservedOn } from './reserved.ts';

type Port = Pick<PortRecord, 'networkId' | 'macAddress' | 'deviceOwner' | 'fixedIps'>;

interface Wanted {
  readonly subnet: SubnetRecord;
  readonly address?: string | undefined;
}

/** Do guests derive their addresses from their MAC addresses? */
export const usesSlaac = (subnet: SubnetRecord): boolean =>
  ['slaac', 'dhcpv6-stateless'].includes(subnet.ipv6AddressMode ?? subnet.ipv6RaMode ?? '');

/** Does the port get an address in every SLAAC subnet of its network? */
export const joinsSlaac = ({ deviceOwner }: Port): boolean =>
  deviceOwner !== deviceOwners.routerInterface &&
  deviceOwner !== deviceOwners.floatingIp &&
  deviceOwner !== deviceOwners.balancerSource;

export const claimSlaacAddress = (tx: Transaction, port: Port, subnet: SubnetRecord): Promise<FixedIp> =>
  claimAddress(tx, { subnetId: subnet.id, address: eui64Address(subnet.cidr, port.macAddress) });

const exhausted = (networkId: string): ShoalError =>
  conflict('IpAddressGenerationFailure', `No more IP addresses available on network ${networkId}.`);

const subnetsAround = async (reader: Reader, port: Port): Promise<SubnetRecord[]> =>
  subnetsOf(reader, await networks.require(reader, port.networkId));

/** The first address of an IPv6 subnet is for routers (RFC 4291), so it may be its gateway. */
const isAssignable = ({ cidr, gatewayIp }: SubnetRecord, address: string): boolean =>
  isHostOf(cidr, address) || (address === gatewayIp && contains(parseCidr(cidr), parseIp(address)));

const resolve = async (reader: Reader, port: Port, request: FixedIpBody): Promise<Wanted> => {
  const address = request.ip_address === undefined ? undefined : parseIp(request.ip_address).text;
  if (request.subnet_id !== undefined) {
    const subnet = await subnets.require(reader, request.subnet_id);
    if (subnet.networkId !== port.networkId)
      throw invalidInput(`subnet ${subnet.id} is not on network ${port.networkId}`);
    if (address && !isAssignable(subnet, address))
      throw badRequest(
        'InvalidIpForSubnet',
        `IP address ${address} is not a valid IP for subnet ${subnet.id}.`,
      );
    return { subnet, address };
  }
  if (!address) throw invalidInput('a fixed IP needs a subnet_id or an ip_address');
  const subnet = (await subnetsAround(reader, port)).find((each) => isAssignable(each, address));
  if (subnet) return { subnet, address };
  throw badRequest(
    'InvalidIpForNetwork',
    `IP address ${address} is not a valid IP for any of the subnets on network ${port.networkId}.`,
  );
};

/** Fills in the addresses that are not a free choice: those of SLAAC, and those that the port has and keeps. */
const pinAddresses = (port: Port, wanted: readonly Wanted[]): Wanted[] => {
  const spare = new Set(port.fixedIps.filter((ip) => !wanted.some(({ address }) => address === ip.address)));
  return wanted.map(({ subnet, address }) => {
    if (usesSlaac(subnet) && joinsSlaac(port)) {
      const derived = eui64Address(subnet.cidr, port.macAddress);
      if (address && address !== derived && !port.fixedIps.some((ip) => ip.address === address))
        throw invalidInput(`${address} cannot be assigned, because subnet ${subnet.id} uses SLAAC`);
      return { subnet, address: derived };
    }
    const kept = address ? undefined : [...spare].find(({ subnetId }) => subnetId === subnet.id);
    if (kept) spare.delete(kept);
    return { subnet, address: address ?? kept?.address };
  });
};

/** Replaces the port's addresses with the requested ones. Unless it asks for none, it also joins the SLAAC subnets. */
export const claimRequestedIps = async (
  tx: Transaction,
  port: Port,
  requests: readonly FixedIpBody[],
): Promise<FixedIp[]> => {
  const wanted = await Promise.all(requests.map((request) => resolve(tx, port, request)));
  if (wanted.length > 0 && joinsSlaac(port))
    for (const subnet of (await subnetsAround(tx, port)).filter(usesSlaac))
      if (!wanted.some((each) => each.subnet.id === subnet.id)) wanted.push({ subnet });
  const pinned = pinAddresses(port, wanted);
  refuseDuplicates(
    'IP address',
    pinned.flatMap(({ address }) => address ?? []),
  );
  const reserved = await reservedOn(tx, port.networkId);
  for (const { address } of pinned) {
    const isNew = address && !port.fixedIps.some((ip) => ip.address === address);
    const clash = isNew && clashOf(reserved, port, address);
    if (clash)
      throw conflict(
        'IpAddressAlreadyAllocated',
        `IP address ${address} belongs to ${clash.isGateway ? 'a gateway' : 'a host'}. Choose another.`,
      );
  }

  for (const ip of port.fixedIps) await releaseAddress(tx, ip);
  for (const { subnet, address } of pinned)
    if (address) await claimAddress(tx, { subnetId: subnet.id, address });
  const fixedIps: FixedIp[] = [];
  for (const { subnet, address } of pinned) {
    const ip = address ? { subnetId: subnet.id, address } : await claimFreeAddress(tx, [subnet], reserved);
    if (!ip) throw exhausted(port.networkId);
    fixedIps.push(ip);
  }
  return fixedIps;
};

/** For each IP version that the network has and the port lacks: a new address, or undefined if none is left. */
export const claimMissingVersions = async (tx: Transaction, port: Port): Promise<(FixedIp | undefined)[]> => {
  const pooled = (await subnetsAround(tx, port)).filter((subnet) => !usesSlaac(subnet));
  const claimed: (FixedIp | undefined)[] = [];
  for (const version of port.deviceOwner === deviceOwners.floatingIp ? [4] : [4, 6]) {
    const candidates = pooled.filter(({ ipVersion }) => ipVersion === version);
    const hasOne = port.fixedIps.some(({ address }) => parseIp(address).version === version);
    if (candidates.length > 0 && !hasOne)
      claimed.push(await claimFreeAddress(tx, candidates, await reservedOn(tx, port.networkId)));
  }
  return claimed;
};

/** For a new port: one address of each IP version, and one in each SLAAC subnet. */
export const claimDefaultIps = async (tx: Transaction, port: Port): Promise<FixedIp[]> => {
  const fixedIps = await claimMissingVersions(tx, port);
  if (!fixedIps.every((ip) => ip !== undefined)) throw exhausted(port.networkId);
  const slaacSubnets = joinsSlaac(port) ? (await subnetsAround(tx, port)).filter(usesSlaac) : [];
  for (const subnet of slaacSubnets) fixedIps.push(await claimSlaacAddress(tx, port, subnet));
  return fixedIps;
};

/** The addresses that the request names, and that are not among these. */
export const newAddressesIn = (requests: readonly FixedIpBody[], current: readonly FixedIp[]): string[] =>
  requests
    .flatMap(({ ip_address }) => (ip_address ? parseIp(ip_address).text : []))
    .filter((address) => !current.some((ip) => ip.address === address));
