/**
 * The stateful filter of the switch. br_netfilter hands it bridged packets without their bridge ports, so the bridge
 * filter puts the sending port's index in the upper half of the packet mark and the receiving port's in the lower.
 *
 * Every packet is checked against the rules by the connection that it belongs to. Replies therefore need no rule of
 * their own, and removing a rule also cuts the connections that it allowed. `connection-marks.ts` shortens long lists.
 */

import { serviceMac } from '../spec/addresses.ts';
import type { PortSpec, RuleSpec } from '../spec/topology.ts';
import { switchedFlows } from './balancer-clients.ts';
import { type ConnectionOwner, connectionLimits } from './connection-limits.ts';
import {
  markingChain,
  noteChains,
  noteOpened,
  untrackedPortProtocols,
  wasOpened,
} from './connection-marks.ts';
import { type Gateway, statelessIpsOf } from './gateway.ts';
import { addressesOfHosts, bridgeName, type HostView, macsOf, networkOf } from './host-view.ts';
import {
  acceptIcmp,
  addElements,
  addressSets,
  chain,
  familyOf,
  hookChain,
  type Lines,
  table,
  withSet,
} from './nftables.ts';

export const senderMark = (index: number): number => index * 0x10000;
export const uplinkMark = 0xffff;
export const servicesMark = 0xfffe;

const name = 'inet shoal';
/** So few lines cost a packet no more than its connection's mark would. */
const unmarkedLinesMax = 4;
const icmpProtocols = [1, 58];
const authenticationHeader = 51;
const noNextHeader = 59;
const neighborDiscovery =
  'icmpv6 type { nd-router-solicit, nd-router-advert, nd-neighbor-solicit, nd-neighbor-advert, ' +
  'mld-listener-query, mld-listener-report, mld-listener-done, mld2-listener-report }';

/** The alternatives that match a rule's protocol and ports. */
const protocolMatches = ({ ipVersion, protocol, portMin, portMax }: RuleSpec): string[] => {
  if (protocol === null) return [''];
  // In IPv6 a connection has the protocol behind AH, and its ICMP errors do not show that it used AH.
  if (ipVersion === 6 && protocol === authenticationHeader)
    return [`meta l4proto ${protocol}`, 'meta l4proto 58 ct state related'];
  const sameProtocol = `ct protocol ${protocol}`;
  if (portMin === null) return [sameProtocol];
  if (!icmpProtocols.includes(protocol))
    return [
      `${sameProtocol} ct original proto-dst >= ${portMin} ct original proto-dst <= ${portMax ?? portMin}`,
      ...(untrackedPortProtocols.includes(protocol) ? ['original th dport', 'reply th sport'] : []).map(
        (port) => `meta l4proto ${protocol} ct direction ${port} { ${portMin}-${portMax ?? portMin} }`,
      ),
    ];
  const code = portMax === null ? '' : `@th,8,8 ${portMax}`;
  return [`meta l4proto ${protocol} @th,0,8 ${portMin} ${code}`, `${sameProtocol} ct direction reply`];
};

/** Matches a rule's remote end in the packet, or with `ct original` in its connection. */
const remoteMatch = (view: HostView, rule: RuleSpec, source: '' | 'ct original'): string => {
  const { ipVersion, remoteGroupId } = rule;
  const remote = remoteGroupId ? `@group_${view.indexOf(remoteGroupId)}_${ipVersion}` : rule.remoteCidr;
  const field = `${ipVersion === 4 ? 'ip' : 'ip6'} ${rule.direction === 'ingress' ? 'saddr' : 'daddr'}`;
  return remote ? `${source} ${field} ${remote}` : '';
};

const ruleLines = (view: HostView, rule: RuleSpec): string[] =>
  protocolMatches(rule).map(
    (match) => `meta nfproto ipv${rule.ipVersion} ${remoteMatch(view, rule, 'ct original')} ${match} return`,
  );

const rulesOf = (view: HostView, port: PortSpec): RuleSpec[] =>
  port.securityGroupIds.flatMap((id) => view.rules[id] ?? []);

/** An IPv6 packet without a next header has no connection. */
const emptyPackets = (view: HostView, port: PortSpec, direction: RuleSpec['direction']): string[] =>
  rulesOf(view, port)
    .filter(
      (rule) =>
        rule.direction === direction &&
        rule.ipVersion === 6 &&
        (rule.protocol ?? noNextHeader) === noNextHeader,
    )
    .map((rule) => `meta nfproto ipv6 meta l4proto ${noNextHeader} ${remoteMatch(view, rule, '')} return`);

/** The chains for one direction of a port's rules, and the name of the first. */
const ruleChains = (
  view: HostView,
  port: PortSpec,
  direction: RuleSpec['direction'],
  exclusive: readonly string[],
): { readonly first: string; readonly chains: string[] } => {
  const rules = `${direction}_${view.indexOf(port.id)}`;
  const lines = rulesOf(view, port).flatMap((rule) =>
    rule.direction === direction ? ruleLines(view, rule) : [],
  );
  const chains = [chain(rules, [...lines, 'drop'])];
  if (!view.marksConnections || lines.length <= unmarkedLinesMax) return { first: rules, chains };
  const first = `marked_${rules}`;
  return { first, chains: [...chains, markingChain(first, rules, direction, exclusive)] };
};

/** These chains return to allow a packet, because the port at its other end may still refuse it. */
const portChains = (view: HostView, port: PortSpec, exclusive: readonly string[]): string[] => {
  const index = view.indexOf(port.id);
  const { subnets } = networkOf(view, port);
  /** Another DHCP server may serve a subnet that shoal does not. */
  const foreignDhcp = (ipv4: string, ipv6: string): Lines => [
    subnets.some((subnet) => subnet.ipVersion === 4 && !subnet.enableDhcp) &&
      `meta nfproto ipv4 ${ipv4} return`,
    subnets.some((subnet) => subnet.ipVersion === 6 && !subnet.enableDhcp) &&
      `ip6 saddr fe80::/10 ${ipv6} return`,
  ];
  const ingress = ruleChains(view, port, 'ingress', exclusive);
  const egress = ruleChains(view, port, 'egress', exclusive);
  return [
    ...ingress.chains,
    ...egress.chains,
    chain(`from_${index}`, [
      ...foreignDhcp('udp sport 68 udp dport 67', 'udp sport 546 udp dport 547'),
      `ct direction original ${noteOpened} goto ${egress.first}`,
      `ct direction reply goto ${ingress.first}`,
      ...emptyPackets(view, port, 'egress'),
      'drop',
    ]),
    chain(`to_${index}`, [
      ...foreignDhcp('udp sport 67 udp dport 68', 'udp sport 547 udp dport 546'),
      `ct direction original goto ${ingress.first}`,
      // The mark shows that a local port opened the connection, and not a forged packet from elsewhere.
      `ct direction reply ${wasOpened} goto ${egress.first}`,
      ...emptyPackets(view, port, 'ingress'),
      'drop',
    ]),
  ];
};

/** `exclusive` are the port's `exclusiveAddresses`. */
export const portGroups = (view: HostView, port: PortSpec, exclusive: readonly string[]): string[] => {
  if (!port.portSecurity) return [];
  const index = view.indexOf(port.id);
  const remoteGroups = new Set(rulesOf(view, port).flatMap((rule) => rule.remoteGroupId ?? []));
  const macs = macsOf(port).map((mac) => `"${bridgeName(view, port.networkId)}" . ${mac}`);
  return [
    ...[...remoteGroups].map((id) =>
      table(name, addressSets(`group_${view.indexOf(id)}`, view.groupAddresses[id] ?? [])),
    ),
    table(name, portChains(view, port, exclusive)),
    addElements(name, 'secured', macs),
    addElements(name, 'senders', [`${senderMark(index)} : jump from_${index}`]),
    addElements(name, 'receivers', [`${index} : goto to_${index}`]),
  ];
};

const isGroupAddressed = 'ether daddr & 01:00:00:00:00:00 == 01:00:00:00:00:00';

const networkIndexes = (view: HostView): string[] =>
  view.networks.map(({ id }) => `"${bridgeName(view, id)}" : ${view.indexOf(id)}`);

const physicalBridges = (view: HostView): string[] =>
  view.networks.flatMap(({ id, segment }) => (segment.type === 'vxlan' ? [] : `"${bridgeName(view, id)}"`));

/** Only what a filter may need is tracked. The filters of ports drop untracked packets. */
const tracking = (view: HostView, gateways: readonly Gateway[]): Lines => [
  // A detour to the holder, whose switch filters the packet when its router has sent it on.
  ...['ip daddr @hosts_4', 'ip6 daddr @hosts_6'].map((match) =>
    withSet(
      `${match} iifname . ether daddr`,
      gateways.map(({ network, port }) => `"${bridgeName(view, network.id)}" . ${port.macAddress}`),
      'notrack accept',
    ),
  ),
  ...['ip saddr @hosts_4', 'ip daddr @hosts_4', 'ip6 saddr @hosts_6', 'ip6 daddr @hosts_6'].map((match) =>
    withSet('iifname', physicalBridges(view), `${match} goto track`),
  ),
  ...['saddr', 'daddr'].map((field) => `ether ${field} ${serviceMac} notrack accept`),
  ...['saddr', 'daddr'].map((field) => `iifname . ether ${field} @secured goto track`),
  `${isGroupAddressed} goto track`,
  'notrack',
];

/** The floating IPs and routed prefixes whose connections may have entered through another host. Other networks may have the same address. */
const statelessSources = (gateways: readonly Gateway[]): { networkId: string; address: string }[] =>
  gateways.flatMap((gateway) =>
    [...statelessIpsOf(gateway), ...gateway.forwardedIps]
      .map(({ address }) => address)
      .concat(gateway.routedCidrs)
      .map((address) => ({ networkId: gateway.network.id, address })),
  );

export const securityGroups = (view: HostView, gateways: readonly Gateway[]): string =>
  table(name, [
    'set secured { type ifname . ether_addr; }',
    ...['senders', 'receivers'].map((map) => `map ${map} { type mark : verdict; }`),
    ...addressSets('hosts', addressesOfHosts(view)),
    ...noteChains,
    chain('to_host', [
      acceptIcmp,
      withSet('tcp dport', view.guestPorts, 'accept'),
      // This host may see only their replies. No segment with ACK or RST opens a connection.
      ...[
        ...Map.groupBy(
          statelessSources(gateways),
          ({ networkId, address }) => `iifname "${bridgeName(view, networkId)}" ${familyOf(address)} saddr`,
        ),
      ].map(([match, ips]) =>
        withSet(
          match,
          ips.map(({ address }) => address),
          'tcp flags & (ack | rst) != 0 accept',
        ),
      ),
      'ct direction original drop',
    ]),
    // Networks may use the same addresses, so each has its own zone. `notrack` does nothing once a zone is set.
    chain('track', [withSet('ct zone set iifname map', networkIndexes(view))]),
    hookChain('filter', 'prerouting', -300, tracking(view, gateways)),
    hookChain('filter', 'forward', 0, [
      `meta mark & 0xffff == ${servicesMark} accept`,
      `meta nfproto ipv6 ${neighborDiscovery} accept`,
      'meta mark & 0xffff0000 vmap @senders',
      'meta mark & 0xffff vmap @receivers',
      `meta mark & 0xffff == ${uplinkMark} ip daddr @hosts_4 goto to_host`,
      `meta mark & 0xffff == ${uplinkMark} ip6 daddr @hosts_6 goto to_host`,
    ]),
  ]);

/** A connection counts for each secured local port at its ends, and without one for its network. */
export const switchLimits = (view: HostView): string => {
  const owner = (when: string, key: string): ConnectionOwner => ({
    when,
    key,
    connectionsMax: view.portConnections,
  });
  const [sender, receiver] = ['meta mark & 0xffff0000', 'meta mark & 0xffff'];
  // The only other unicast that is tracked on a physical network is the hosts' own, which all projects share.
  const portless = [isGroupAddressed, withSet('iifname !=', physicalBridges(view)) || ''];
  const byNetwork = withSet('meta mark set iifname map', networkIndexes(view)) || '';
  return connectionLimits(
    [
      // Counted apart, so that a port at its limit still gets a lease.
      owner(`${receiver} == ${servicesMark}`, 'meta mark'),
      owner(`${sender} != 0 ${receiver} != ${servicesMark}`, sender),
      owner(`${receiver} != { 0, ${servicesMark}, ${uplinkMark} }`, receiver),
      ...portless.map((match) => owner(`meta mark { 0, ${uplinkMark} } ${match} ${byNetwork}`, 'meta mark')),
    ],
    switchedFlows(view),
  );
};
