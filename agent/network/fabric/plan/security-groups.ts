/**
 * The stateful filter of the switch. br_netfilter hands it bridged packets without their bridge ports, so the bridge
 * filter puts the sending port's index in the upper half of the packet mark and the receiving port's in the lower.
 *
 * Every packet is checked against the rules by the connection that it belongs to. Replies therefore need no rule of
 * their own, and removing a rule also cuts the connections that it allowed.
 */
import type { PortSpec, RuleSpec } from '../../topology.ts';
import { type HostView, networkOf } from './host-view.ts';
import { acceptIcmp, addressSets, chain, hookChain, type Lines, table, withSet } from './nftables.ts';

export const senderMark = (index: number): number => index * 0x10000;
export const uplinkMark = 0xffff;

const icmpProtocols = [1, 58];
const neighborDiscovery =
  'icmpv6 type { nd-router-solicit, nd-router-advert, nd-neighbor-solicit, nd-neighbor-advert, ' +
  'mld-listener-query, mld-listener-report, mld-listener-done, mld2-listener-report }';

/** The alternatives that match a rule's protocol and ports. */
const protocolMatches = ({ protocol, portMin, portMax }: RuleSpec): string[] => {
  if (protocol === null) return [''];
  const sameProtocol = `ct protocol ${protocol}`;
  if (portMin === null) return [sameProtocol];
  if (!icmpProtocols.includes(protocol))
    return [
      `${sameProtocol} ct original proto-dst >= ${portMin} ct original proto-dst <= ${portMax ?? portMin}`,
    ];
  const code = portMax === null ? '' : `@th,8,8 ${portMax}`;
  return [`meta l4proto ${protocol} @th,0,8 ${portMin} ${code}`, `${sameProtocol} ct direction reply`];
};

const ruleLines = (view: HostView, rule: RuleSpec): string[] => {
  const { ipVersion, remoteGroupId } = rule;
  const remote = remoteGroupId ? `@group_${view.indexOf(remoteGroupId)}_${ipVersion}` : rule.remoteCidr;
  const field = `${ipVersion === 4 ? 'ip' : 'ip6'} ${rule.direction === 'ingress' ? 'saddr' : 'daddr'}`;
  const remoteMatch = remote ? `ct original ${field} ${remote}` : '';
  return protocolMatches(rule).map((match) => `meta nfproto ipv${ipVersion} ${remoteMatch} ${match} return`);
};

const rulesOf = (view: HostView, port: PortSpec): RuleSpec[] =>
  port.securityGroupIds.flatMap((id) => view.rules[id] ?? []);

/** These chains return to allow a packet, because the port at its other end may still refuse it. */
const portChains = (view: HostView, port: PortSpec): string[] => {
  const index = view.indexOf(port.id);
  const { subnets } = networkOf(view, port);
  /** Another DHCP server may serve a subnet that shoal does not. */
  const foreignDhcp = (ipv4: string, ipv6: string): Lines => [
    subnets.some((subnet) => subnet.ipVersion === 4 && !subnet.enableDhcp) &&
      `meta nfproto ipv4 ${ipv4} return`,
    subnets.some((subnet) => subnet.ipVersion === 6 && !subnet.enableDhcp) &&
      `ip6 saddr fe80::/10 ${ipv6} return`,
  ];
  return [
    ...['ingress', 'egress'].map((direction) =>
      chain(`${direction}_${index}`, [
        ...rulesOf(view, port).flatMap((rule) => (rule.direction === direction ? ruleLines(view, rule) : [])),
        'drop',
      ]),
    ),
    chain(`from_${index}`, [
      ...foreignDhcp('udp sport 68 udp dport 67', 'udp sport 546 udp dport 547'),
      `ct direction original ct mark set 1 goto egress_${index}`,
      `ct direction reply goto ingress_${index}`,
      'drop',
    ]),
    chain(`to_${index}`, [
      ...foreignDhcp('udp sport 67 udp dport 68', 'udp sport 547 udp dport 546'),
      `ct direction original goto ingress_${index}`,
      // The mark shows that a local port opened the connection, and not a forged packet from elsewhere.
      `ct direction reply ct mark 1 goto egress_${index}`,
      'drop',
    ]),
  ];
};

export const securityGroups = (view: HostView): string => {
  const secured = view.localPorts.filter((port) => port.portSecurity);
  const indexes = secured.map(({ id }) => view.indexOf(id));
  const remoteGroups = new Set(
    secured.flatMap((port) => rulesOf(view, port)).flatMap((rule) => rule.remoteGroupId ?? []),
  );
  const zones = view.networks.map(({ id }) => `"br${view.indexOf(id)}" : ${view.indexOf(id)}`);
  return table('inet shoal', [
    ...[...remoteGroups].flatMap((id) =>
      addressSets(`group_${view.indexOf(id)}`, view.groupAddresses[id] ?? []),
    ),
    ...addressSets('hosts', [...view.ownAddresses, ...view.peers.values().map(({ address }) => address)]),
    ...secured.flatMap((port) => portChains(view, port)),
    chain('to_host', [
      acceptIcmp,
      withSet('tcp dport', view.guestPorts, 'accept'),
      'ct direction original drop',
    ]),
    // Networks may use the same addresses, so each has its own connection table.
    hookChain('filter', 'prerouting', -300, [withSet('ct zone set iifname map', zones)]),
    hookChain('filter', 'forward', 0, [
      `meta nfproto ipv6 ${neighborDiscovery} accept`,
      withSet(
        'meta mark & 0xffff0000 vmap',
        indexes.map((index) => `${senderMark(index)} : jump from_${index}`),
      ),
      withSet(
        'meta mark & 0xffff vmap',
        indexes.map((index) => `${index} : goto to_${index}`),
      ),
      `meta mark & 0xffff == ${uplinkMark} ip daddr @hosts_4 goto to_host`,
      `meta mark & 0xffff == ${uplinkMark} ip6 daddr @hosts_6 goto to_host`,
    ]),
  ]);
};
