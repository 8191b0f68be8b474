/**
 * The stateless filter of the switch: it stops spoofing, keeps each host's services and routers to that host, and
 * marks packets for the security groups. Links are told apart by prefix: tap (guest), vx (tunnel), up (uplink),
 * sv (services), rt (router interface), lb (load balancer), so (load balancers' source).
 */
import ipaddr from 'ipaddr.js';
import { serviceAddress, tapName } from '../port.ts';
import {
  asCidr,
  linkLocalOf,
  prefixLengthOf,
  serviceAddress6,
  serviceLinkLocal,
  serviceMac,
  transitCidr,
  versionOf,
} from '../spec/addresses.ts';
import type { PortSpec } from '../spec/topology.ts';
import type { RequestDetours } from './detours.ts';
import { edgeLinkName } from './edge.ts';
import { addressesOfHosts, type HostView, macsOf, networkOf, routersOn, vipLinkName } from './host-view.ts';
import { addElements, chain, familyOf, hookChain, type Lines, table, withSet } from './nftables.ts';
import { senderMark, servicesMark, uplinkMark } from './security-groups.ts';

const name = 'bridge shoal';
const serviceAddresses6 = `{ ${serviceLinkLocal}, ${serviceAddress6} }`;
const neighborAdvert = 'icmpv6 type nd-neighbor-advert';
const taggedFrames = 'ether type { 0x8100, 0x88a8 }';
const dhcpDiscover = 'ip saddr 0.0.0.0 ip daddr 255.255.255.255 udp dport 67';

const ownAddresses = (port: PortSpec): string[] => [
  ...port.fixedIps.map(({ address }) => address),
  linkLocalOf(port.macAddress),
];

/** Matches a neighbor advertisement whose target is inside the CIDR. nftables 1.0 has no name for that field. */
const targetInside = (cidr: string): string => {
  const hex = (value: ipaddr.IPv6): string => `0x${Buffer.from(value.toByteArray()).toString('hex')}`;
  const mask = ipaddr.IPv6.subnetMaskFromPrefixLength(prefixLengthOf(cidr));
  return `@th,64,128 & ${hex(mask)} == ${hex(ipaddr.IPv6.networkAddressFromCIDR(cidr))}`;
};

const allowedSources = (port: PortSpec): PortSpec['addressPairs'] => [
  ...port.fixedIps.map(({ address }) => ({ address, macAddress: port.macAddress })),
  ...macsOf(port).map((macAddress) => ({ address: linkLocalOf(macAddress), macAddress })),
  ...port.addressPairs,
];

/** One rule for each address, because the kernel takes at most 128 expressions in a rule. */
const advertTargets = (port: PortSpec): Lines => [
  ...allowedSources(port).map(
    ({ address }) => versionOf(address) === 6 && `${targetInside(asCidr(address))} return`,
  ),
  'drop',
];

const antiSpoofing = (port: PortSpec, index: number): Lines => {
  const allowed = allowedSources(port);
  return [
    withSet('ether saddr !=', macsOf(port), 'drop'),
    // QEMU announces a machine that has migrated with RARP.
    'ether type 0x8035 accept',
    'ether type != { ip, ip6, arp } drop',
    'udp dport { 68, 546 } drop',
    'icmpv6 type { nd-router-advert, nd-redirect } drop',
    `${neighborAdvert} jump adverts_${index}`,
    ...allowed.map(
      ({ address, macAddress }) => `ether saddr ${macAddress} ${familyOf(address)} saddr ${address} accept`,
    ),
    ...allowed.map(
      ({ address, macAddress }) =>
        versionOf(address) === 4 && `arp saddr ether ${macAddress} arp saddr ip ${address} accept`,
    ),
    // What a guest sends before it has an address.
    `${dhcpDiscover} accept`,
    'arp saddr ip 0.0.0.0 accept',
    'ip6 saddr :: icmpv6 type { nd-neighbor-solicit, nd-router-solicit, mld-listener-report, mld2-listener-report } accept',
    'drop',
  ];
};

/** Every host's copy of a router has the same MAC address, so an answer to one copy is broadcast to all of them. */
const answersToRouters = (view: HostView, port: PortSpec): Lines => {
  const macs = routersOn(view, networkOf(view, port)).flatMap(({ interfaces }) =>
    interfaces.filter(({ networkId }) => networkId === port.networkId).map(({ macAddress }) => macAddress),
  );
  return ['arp operation reply', neighborAdvert].map((answer) =>
    withSet('ether daddr', macs, `${answer} ether daddr set ff:ff:ff:ff:ff:ff`),
  );
};

/** The same for an edge, if its external network has a router. */
const edgeAnswersToRouters = (view: HostView): string | false =>
  withSet(
    'arp operation reply iifname . ether daddr',
    view.routers
      .flatMap(({ interfaces }) => interfaces)
      .filter(({ networkId }) => networkId in view.snatPorts)
      .map((port) => `"${edgeLinkName(view, networkOf(view, port))}" . ${port.macAddress}`),
    'ether daddr set ff:ff:ff:ff:ff:ff',
  );

/** Its guest asks the LAN's own DHCP server, whose offers dnsmasq would contradict. */
const isLeftToLan = ({ fixedIps, portSecurity }: PortSpec): boolean => fixedIps.length === 0 && !portSecurity;

/** The services know a guest by its source address, so this holds for address pairs and without port security too. */
const toServices = (port: PortSpec): Lines => [
  `ether saddr != ${port.macAddress} drop`,
  // The client hardware address in a DHCP request.
  `udp dport 67 @th,288,48 != 0x${port.macAddress.replaceAll(':', '')} drop`,
  'ether type arp accept',
  !isLeftToLan(port) && `${dhcpDiscover} accept`,
  ...ownAddresses(port).map((address) => `${familyOf(address)} saddr ${address} accept`),
  'drop',
];

/** The bridge floods frames for a moving port, and other guests must not get them. */
const floodedOnlyTo = (view: HostView, { id, networkId, macAddress }: PortSpec): string | false =>
  withSet(
    `ether daddr ${macAddress} oifname`,
    view.localPorts.flatMap((port) =>
      port.networkId === networkId && port.id !== id ? `"${tapName(port.id)}"` : [],
    ),
    'drop',
  );

/** What opens a port's tap. */
export const portFilter = (view: HostView, port: PortSpec): string[] => {
  const index = view.indexOf(port.id);
  const tap = `"${tapName(port.id)}"`;
  const lookup = (map: string, value: string | number): string =>
    addElements(name, map, [`${tap} : ${value}`]);
  const { portSecurity } = port;
  return [
    table(name, [
      portSecurity && chain(`adverts_${index}`, advertTargets(port)),
      chain(`from_${index}`, [
        ...answersToRouters(view, port),
        ...(portSecurity ? antiSpoofing(port, index) : ['accept']),
      ]),
      chain(`services_${index}`, [`meta mark set ${senderMark(index) + servicesMark}`, ...toServices(port)]),
      portSecurity &&
        chain(`to_${index}`, [
          // Tagged frames would pass the security groups unseen.
          'ether type != { ip, ip6, arp } drop',
          `meta mark set meta mark | ${index}`,
        ]),
    ]),
    addElements(name, 'open_taps', [tap]),
    lookup('senders', `goto from_${index}`),
    lookup('service_users', `goto services_${index}`),
    ...(portSecurity
      ? [lookup('sender_marks', senderMark(index)), lookup('receivers', `goto to_${index}`)]
      : []),
  ];
};

export const routerLinkFilter = (link: string, macAddress: string): string[] => [
  addElements(name, 'routers', [`"${link}" . ${macAddress}`]),
];

/** All copies of a load balancer have the same addresses. Only the answering host's may show them to other machines. */
const quietBalancers = (view: HostView): Lines => {
  const links = view.balancers.flatMap(({ id, hostId }) =>
    hostId === view.self ? [] : `"${vipLinkName(view, id)}"`,
  );
  return [
    withSet('iifname "up*" oifname', links, 'drop'),
    withSet('oifname "up*" iifname', links, 'drop'),
    withSet('iifname "vx*" oifname', links, 'ether daddr & 01:00:00:00:00:00 != 00:00:00:00:00:00 drop'),
  ];
};

/** A port may have a host's address from before the host had it. To claim it on the wire would cut that host off. */
const claimsOfHosts = (view: HostView): Lines => {
  const all = addressesOfHosts(view);
  const of = (version: 4 | 6): string[] => all.filter((address) => versionOf(address) === version);
  const macs = [...view.peers.values()].flatMap(({ macAddresses = [] }) => macAddresses);
  return [
    withSet('ether saddr', macs, 'drop'),
    withSet('arp saddr ip', of(4), 'drop'),
    withSet('icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } ip6 saddr', of(6), 'drop'),
  ];
};

/** By itself it closes every tap. */
export const bridgeFilter = (view: HostView, detours: readonly RequestDetours[]): string => {
  const servedTaps = view.localPorts
    .filter(
      (port) =>
        !isLeftToLan(port) &&
        networkOf(view, port).subnets.some((subnet) => subnet.ipVersion === 4 && subnet.enableDhcp),
    )
    .map(({ id }) => `"${tapName(id)}"`);
  return table(name, [
    'set open_taps { type ifname; }',
    'set routers { type ifname . ether_addr; }',
    'map sender_marks { type ifname : mark; }',
    ...['senders', 'service_users', 'receivers'].map((map) => `map ${map} { type ifname : verdict; }`),
    chain('from_guest', [
      // A guest may send these to its gateway.
      `ip daddr ${serviceAddress} ether daddr set ${serviceMac}`,
      `ip6 daddr ${serviceAddresses6} ether daddr set ${serviceMac}`,
      'iifname vmap @senders',
      'drop',
    ]),
    hookChain('filter', 'prerouting', -300, [
      'iifname "sv*" accept',
      // A flat network shares its uplink with VLANs, whose frames its guests must not see.
      `iifname "up*" ${taggedFrames} drop`,
      `ip saddr ${serviceAddress} drop`,
      `ip6 saddr ${serviceAddresses6} drop`,
      'iifname "tap*" goto from_guest',
      edgeAnswersToRouters(view),
      ...detours.flatMap(({ divert }) => divert),
    ]),
    hookChain('filter', 'input', 0, ['drop']),
    chain('to_uplink', [
      `${taggedFrames} drop`,
      `ip daddr ${transitCidr} drop`,
      ...claimsOfHosts(view),
      withSet('udp dport 67 iifname', servedTaps, 'drop'),
      `meta mark set meta mark | ${uplinkMark}`,
    ]),
    hookChain('filter', 'forward', -200, [
      'oifname "tap*" oifname != @open_taps drop',
      'oifname "sv*" iifname vmap @service_users',
      'iifname "sv*" oifname "tap*" accept',
      'iifname "sv*" drop',
      'oifname "sv*" drop',
      `arp daddr ip ${serviceAddress} drop`,
      ...view.localPorts.filter((port) => port.targetHostId).map((port) => floodedOnlyTo(view, port)),
      ...quietBalancers(view),
      // While encryption is turned on or off, a bridge has two tunnels.
      view.encryption.own && 'iifname "vx*" oifname "vx*" drop',
      'iifname "rt*" oifname "vx*" arp operation reply drop',
      'iifname "rt*" oifname "vx*" icmpv6 type { nd-neighbor-advert, nd-router-advert } drop',
      // Linux takes only a unicast reply as proof that a neighbor is reachable.
      'arp operation reply oifname . arp daddr ether @routers ether daddr set arp daddr ether',
      // Proxy ARP ignores a check for a duplicate address (RFC 5227), which has no sender. So it gets RFC 7600's dummy.
      'oifname "ed*" arp operation request arp saddr ip 0.0.0.0 arp saddr ip set 192.0.0.8',
      ...detours.flatMap(({ tag }) => tag),
      'meta mark set iifname map @sender_marks',
      'oifname vmap @receivers',
      'oifname "up*" goto to_uplink',
    ]),
  ]);
};
