/** The fixed addresses of the data plane, and the forms in which plans write addresses. */
import ipaddr from 'ipaddr.js';

export const serviceMac = 'fa:16:3f:fe:a9:fe';
/** Neutron's metadata address for IPv6. */
export const serviceLinkLocal = 'fe80::a9fe:a9fe';
/** EC2's metadata address for IPv6. dnsmasq serves DHCPv6 only on a link that has a routable address. */
export const serviceAddress6 = 'fd00:ec2::254';
/** Where dnsmasq sends the queries that it cannot answer, on the loopback of its own namespace. */
export const dnsRelayPort = 5353;

/** The links between routers and their edge use link-local addresses, which no subnet may contain. */
export const transitCidr = '169.254.0.0/16';
export const edgeTransit = { 4: '169.254.128.1', 6: 'fe80::1' } as const;
export const routerTransit = (index: number): string => `169.254.${index >> 8}.${index & 255}`;

/** A load balancer has one such address on its links to the source namespaces. IPv6 does not forward link-local ones. */
export const balancerTransitCidrs = { 4: transitCidr, 6: 'fd73:686f:616c::/64' } as const;
export const balancerTransit = (index: number, version: 4 | 6): string =>
  version === 4 ? routerTransit(index) : `fd73:686f:616c::${index.toString(16)}`;

export const defaultRoute = { 4: '0.0.0.0/0', 6: '::/0' } as const;

export const versionOf = (address: string): 4 | 6 => (address.includes(':') ? 6 : 4);

/** A single address becomes a /32 or /128. */
export const asCidr = (address: string): string =>
  address.includes('/') ? address : `${address}/${versionOf(address) === 4 ? 32 : 128}`;

/** The library's own choice tries IPv6 first, which costs an exception for each IPv4 network. */
const parseCidr = (cidr: string): ReturnType<typeof ipaddr.parseCIDR> =>
  (versionOf(cidr) === 4 ? ipaddr.IPv4 : ipaddr.IPv6).parseCIDR(cidr);

export const prefixLengthOf = (cidr: string): number => parseCidr(cidr)[1];

export const contains = (cidr: string, address: string): boolean =>
  versionOf(cidr) === versionOf(address) && ipaddr.parse(address).match(parseCidr(cidr));

/** The modified EUI-64 address (RFC 4291, appendix A). */
export const linkLocalOf = (macAddress: string): string => {
  const [first = 0, ...rest] = Buffer.from(macAddress.replaceAll(':', ''), 'hex');
  const identifier = [first ^ 2, ...rest.toSpliced(2, 0, 0xff, 0xfe)];
  return ipaddr.fromByteArray([0xfe, 0x80, 0, 0, 0, 0, 0, 0, ...identifier]).toString();
};

/** To bind a socket to all addresses of that version. */
export const anyAddressLike = (address: string): string => (versionOf(address) === 4 ? '0.0.0.0' : '::');
