/** This host's copy of a router. It routes what local guests send; the other host's copy routes the replies. */

import { asCidr, contains, defaultRoute, edgeTransit, linkLocalOf, versionOf } from '../spec/addresses.ts';
import type { Ipv6Mode, PortSpec, RouterSpec, SubnetSpec } from '../spec/topology.ts';
import { type AttachedPlan, type Attachment, innerLink } from './attachment.ts';
import { hairpinFlows } from './balancer-clients.ts';
import { hairpinRules } from './balancer-hairpin.ts';
import { connectionLimits } from './connection-limits.ts';
import { repliesToHosts } from './detours.ts';
import { nameserversOf, rangeAround } from './dhcp.ts';
import { fixedAddressRules } from './fixed-addresses.ts';
import { forwardingRules } from './forwarding.ts';
import { type Gateway, routerNamespace, statelessIpsOf } from './gateway.ts';
import {
  addressEntries,
  addressesOfHosts,
  type HostView,
  movableAddresses,
  neighborEntries,
  networkOf,
} from './host-view.ts';
import {
  type DnsmasqPlan,
  type NamespacePlan,
  type NextHop,
  routeEntry,
  routingSysctls,
} from './namespace-plan.ts';
import { nextHopFilter } from './next-hops.ts';
import { acceptIcmp, addressSets, hookChain, type Lines, table, withSet } from './nftables.ts';
import { sealRules } from './seal.ts';
import { senderMark } from './security-groups.ts';

interface RouterLink extends Attachment {
  readonly port: PortSpec;
  /** The subnets in which the port has an address. */
  readonly subnets: readonly SubnetSpec[];
}

const advertIntervalSeconds = 30;
const routerLifetimeSeconds = 1_800;
const advertModes: Record<Ipv6Mode, string> = {
  slaac: 'ra-only',
  'dhcpv6-stateless': 'ra-stateless',
  'dhcpv6-stateful': 'static',
};

const linkOf = (view: HostView, prefix: string, port: PortSpec): RouterLink => {
  const network = networkOf(view, port);
  const subnets = network.subnets.filter(({ id }) => port.fixedIps.some(({ subnetId }) => subnetId === id));
  return { name: `${prefix}${view.indexOf(port.id)}`, macAddress: port.macAddress, network, port, subnets };
};

const hasIpv6 = ({ subnets }: Pick<RouterLink, 'subnets'>): boolean =>
  subnets.some(({ ipVersion }) => ipVersion === 6);

const advertisements = (links: readonly RouterLink[]): { dnsmasq?: DnsmasqPlan } => {
  const advertised = links.flatMap(({ name, network, subnets }) =>
    subnets.flatMap((subnet) =>
      subnet.ipv6RaMode ? { name, network, subnet, mode: subnet.ipv6RaMode } : [],
    ),
  );
  if (advertised.length === 0) return {};
  const config = advertised.flatMap(({ name, network, subnet, mode }) => {
    const { cidr, gatewayIp } = subnet;
    const inside = gatewayIp && contains(cidr, gatewayIp) ? gatewayIp : cidr.replace(/\/.*/, '');
    const [prefix, length] = rangeAround(inside, subnet);
    // With SLAAC, a guest that also has IPv4 keeps the name servers of its lease, unless this subnet names some.
    const namesServers =
      mode !== 'slaac' ||
      subnet.dnsNameservers.length > 0 ||
      network.subnets.every(({ ipVersion }) => ipVersion === 6);
    return [
      `dhcp-range=set:${subnet.id},${prefix},${advertModes[mode]},${length},1d`,
      `ra-param=${name},mtu:${network.mtu},${advertIntervalSeconds},${routerLifetimeSeconds}`,
      // dnsmasq reads no file of options while all its ranges are `ra-only`.
      ...(namesServers ? [`dhcp-option=tag:${subnet.id},option6:23,${nameserversOf(subnet)}`] : []),
    ];
  });
  return { dnsmasq: { config: ['port=0', 'enable-ra', ...config], dhcpOptions: [], hosts: [] } };
};

const routes = (router: RouterSpec, links: readonly RouterLink[], gateway: Gateway | undefined): string[] => {
  const hops = new Map<string, NextHop[]>();
  for (const { destination, nexthop } of router.routes) {
    const link = links.find(({ subnets }) => subnets.some(({ cidr }) => contains(cidr, nexthop)));
    if (link) hops.set(destination, [...(hops.get(destination) ?? []), { dev: link.name, gateway: nexthop }]);
  }
  if (gateway) {
    const outside = [
      ...gateway.network.subnets.flatMap(({ ipVersion, cidr }) => [defaultRoute[ipVersion], cidr]),
      ...gateway.routes.map(({ destination }) => destination),
    ];
    for (const destination of outside)
      if (!hops.has(destination) && !gateway.shadowedCidrs.includes(destination))
        hops.set(destination, [{ dev: gateway.transitLink, gateway: edgeTransit[versionOf(destination)] }]);
  }
  return [...hops].map(([destination, paths]) => routeEntry(destination, paths));
};

/**
 * What extra routes send to a guest, such as the traffic between pods. Each copy of the router sees one direction of
 * it, so its entries would stay long after the connections have ended, and fill the port's limit.
 */
const untrackedRoutes = (router: RouterSpec, gateway: Gateway): string | false => {
  const ipv4 = (cidrs: readonly string[]): string[] =>
    cidrs.filter((cidr) => versionOf(cidr) === 4 && cidr !== defaultRoute[4]);
  const outside = ipv4([
    ...gateway.network.subnets.map(({ cidr }) => cidr),
    ...gateway.routes.map(({ destination }) => destination),
  ]);
  const routed = ipv4(router.routes.map(({ destination }) => destination));
  return withSet(`iifname "rt*" ${withSet('ip daddr !=', outside) || ''} ip daddr`, routed, 'notrack accept');
};

/** Where the router takes the place of clients whose range is shadowed: its own address in each subnet. */
const proxyAddresses = (
  { shadowedCidrs }: Gateway,
  inside: readonly RouterLink[],
): { cidr: string; address: string }[] =>
  (shadowedCidrs.length > 0 ? inside : []).flatMap(({ port, subnets }) =>
    port.fixedIps.flatMap(({ subnetId, address }) =>
      subnets.flatMap(({ id, ipVersion, cidr }) =>
        id === subnetId && ipVersion === 4 ? { cidr, address } : [],
      ),
    ),
  );

/** What guests send to these has SNAT on any router, or the reply would go straight back from the fixed address. */
const publicAddresses = ({ floatingIps, forwardedIps = [] }: RouterSpec): string[] =>
  [...floatingIps, ...forwardedIps].map(({ address }) => address);

/**
 * Only what is translated is tracked. It is marked for the connection limits: with the local port and the direction,
 * or with the router for what belongs to no port. `replies` decide for what is translated without state.
 */
const tracking = (
  view: HostView,
  router: RouterSpec,
  gateway: Gateway,
  inside: readonly RouterLink[],
  replies: Lines,
): Lines => {
  const { localIps, localPorts, routerId } = gateway;
  const senders = inside.flatMap(({ name, network }) =>
    localPorts
      .filter(({ networkId }) => networkId === network.id)
      .map(({ id, macAddress }) => `"${name}" . ${macAddress} : ${senderMark(view.indexOf(id))}`),
  );
  const cidrs = inside.flatMap(({ subnets }) =>
    subnets.flatMap(({ ipVersion, cidr }) => (ipVersion === 4 ? cidr : [])),
  );
  const proxies = withSet(
    'ip daddr !=',
    proxyAddresses(gateway, inside).map(({ address }) => address),
  );
  const translated = localIps.map(({ fixedAddress }) => fixedAddress);
  return [
    'meta nfproto ipv6 notrack accept',
    'iifname "gw*" notrack accept',
    withSet(`iifname "rt*" ${proxies ? `${proxies} ` : ''}ip daddr`, cidrs, 'notrack accept'),
    `iifname "rt*" meta mark set ${senderMark(view.indexOf(routerId))}`,
    withSet('meta mark set iifname . ether saddr map', senders),
    ...replies,
    !gateway.enableSnat &&
      `iifname "rt*" ${withSet('ip saddr !=', translated) || ''} ${withSet('ip daddr !=', publicAddresses(router)) || ''} notrack accept`,
    `iifname "tr*" meta mark set ${view.indexOf(routerId)}`,
    withSet(
      'iifname "tr*" meta mark set ip daddr map',
      localIps.map(({ address, portId }) => `${address} : ${view.indexOf(portId)}`),
    ),
  ];
};

const translation = (
  view: HostView,
  router: RouterSpec,
  gateway: Gateway,
  inside: readonly RouterLink[],
): Lines => {
  const { localIps, enableSnat, transitAddress } = gateway;
  const statelessIps = statelessIpsOf(gateway);
  const ownIps = statelessIps.filter(({ portId }) => inside.some(({ port }) => port.id === portId));
  const inward = (ips: typeof localIps): string[] => ips.map((ip) => `${ip.address} : ${ip.fixedAddress}`);
  const outward = (ips: typeof localIps): string[] => ips.map((ip) => `${ip.fixedAddress} : ${ip.address}`);
  // Each association has its own conntrack zone, so its translations end when it does.
  const zones = (key: 'address' | 'fixedAddress'): string[] =>
    localIps.map((ip) => `${ip[key]} : ${view.indexOf(`${ip.address} ${ip.portId} ${ip.fixedAddress}`)}`);
  const forwarding = forwardingRules(gateway.forwardedIps, !enableSnat);
  const hairpin = hairpinRules(view, gateway);
  const detoured = gateway.isHolder ? repliesToHosts(gateway) : [];
  const fixed = fixedAddressRules(view, gateway, zones('fixedAddress'), forwarding.toTargets);
  return [
    ...addressSets('hosts', addressesOfHosts(view)),
    ...forwarding.chains,
    ...fixed.chains,
    hookChain('filter', 'prerouting', -300, [
      ...hairpin.tracking,
      forwarding.inward,
      ...fixed.requests,
      untrackedRoutes(router, gateway),
      ...tracking(view, router, gateway, inside, [forwarding.replies, ...fixed.replies]),
      withSet('iifname "tr*" ct zone set ip daddr map', zones('address')),
      withSet('iifname "rt*" ct zone set ip saddr map', zones('fixedAddress')),
      withSet(
        'iifname "tr*" ip daddr',
        (enableSnat ? statelessIps : gateway.movingIps).map(({ address }) => address),
        'notrack',
      ),
      withSet('iifname "tr*" ip daddr set ip daddr map', inward(statelessIps)),
      withSet(
        'iifname "rt*" ip saddr',
        statelessIps.map((ip) => ip.fixedAddress),
        'notrack',
      ),
    ]),
    hookChain('nat', 'prerouting', -100, [
      ...hairpin.dnat,
      withSet('iifname "tr*" dnat ip to ip daddr map', inward(localIps)),
    ]),
    hookChain('filter', 'forward', 0, [
      ...detoured.map((match) => `iifname "gw*" oifname "tr*" ${match} accept`),
      'iifname != "rt*" oifname != "rt*" drop',
      enableSnat && 'meta nfproto ipv4 iifname "gw*" drop',
      // NAT skips invalid packets, which would leave with their private address.
      enableSnat && 'meta nfproto ipv4 oifname "tr*" ct state invalid drop',
      ...fixed.forward,
      withSet('oifname "tr*" ip saddr set ip saddr map', outward(statelessIps)),
      ...forwarding.forward,
    ]),
    // For a floating IP that points at one of the router's own interfaces. A reply to an untracked ping is invalid.
    ownIps.length > 0 &&
      hookChain('filter', 'output', 0, [
        withSet(
          'oifname "tr*" icmp type echo-reply ct state invalid ip saddr set ip saddr map',
          outward(ownIps),
        ),
      ]),
    hookChain('nat', 'postrouting', 100, [
      ...hairpin.snat,
      ...fixed.snat,
      ...proxyAddresses(gateway, inside).map(
        ({ cidr, address }) => `ip saddr ${edgeTransit[4]} ip daddr ${cidr} snat ip to ${address}`,
      ),
      withSet('oifname "tr*" snat ip to ip saddr map', outward(localIps)),
      enableSnat
        ? `oifname "tr*" snat ip to ${transitAddress}`
        : withSet('oifname "tr*" ip daddr', publicAddresses(router), `snat ip to ${transitAddress}`),
    ]),
    // After NAT. A switch would take such a packet for the host's request, and pass the answers to any of its ports.
    hookChain('filter', 'postrouting', 200, [
      'oifname "tr*" ip saddr @hosts_4 drop',
      'oifname "tr*" ip6 saddr @hosts_6 drop',
    ]),
  ];
};

export const planRouter = (
  view: HostView,
  router: RouterSpec,
  gateway: Gateway | undefined,
): AttachedPlan => {
  const inside = router.interfaces
    .filter((port) => port.adminStateUp)
    .map((port) => linkOf(view, 'rt', port));
  // A guest may have the same address in a shadowed range.
  const outside =
    gateway?.isHolder && gateway.shadowedCidrs.length === 0 ? [linkOf(view, 'gw', gateway.port)] : [];
  const attachments = [...inside, ...outside];
  const address = [
    ...inside.flatMap(({ port, name }) => addressEntries(view, port, name)),
    // This link only receives: it has no route, and everything leaves through the edge.
    ...outside.flatMap(({ port, name }) => port.fixedIps.map((ip) => `${asCidr(ip.address)} dev ${name}`)),
    ...attachments.filter(hasIpv6).map(({ macAddress, name }) => `${linkLocalOf(macAddress)}/64 dev ${name}`),
  ];
  if (gateway) address.push(`${gateway.transitAddress}/32 dev ${gateway.transitLink}`);
  if (gateway && hasIpv6(gateway.network)) address.push(`fe80::2/64 dev ${gateway.transitLink}`);
  const neighbor = inside.flatMap(({ network: { ports }, name }) =>
    neighborEntries(ports, name, movableAddresses(ports)),
  );
  const plan: NamespacePlan = {
    name: routerNamespace(router),
    subject: `router ${router.id}`,
    sysctls: routingSysctls,
    links: [
      ...attachments.map((attachment) => ({ ...innerLink(attachment), announces: true })),
      ...(gateway ? [{ name: gateway.transitLink, mtu: gateway.network.mtu }] : []),
    ],
    entries: { address, neighbor, route: routes(router, inside, gateway) },
    ruleset: table('inet shoal', [
      hookChain('filter', 'input', 0, [acceptIcmp, 'drop']),
      ...nextHopFilter(view, inside),
      ...(gateway ? translation(view, router, gateway, inside) : []),
      ...(gateway && inside.some(({ network }) => network.isSealed) ? sealRules(gateway) : []),
    ]),
    ...(gateway && {
      limits: connectionLimits(
        [{ when: '', key: 'meta mark', connectionsMax: view.portConnections }],
        hairpinFlows(view, router),
      ),
    }),
    ...advertisements(inside),
  };
  return { plan, attachments };
};
