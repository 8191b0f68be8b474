/**
 * The edge joins all routers of this host to one external network. It answers ARP for their floating IPs and
 * translates their other traffic to the host's own address, so a host needs one external address, not one per router.
 */

import { asCidr, defaultRoute, edgeTransit, linkLocalOf, transitCidr, versionOf } from '../spec/addresses.ts';
import type { NetworkSpec, PortSpec } from '../spec/topology.ts';
import { type AttachedPlan, innerLink } from './attachment.ts';
import { connectionLimits } from './connection-limits.ts';
import { holderAddresses, repliesToHosts } from './detours.ts';
import type { Gateway } from './gateway.ts';
import { addressEntries, addressesOfHosts, type HostView, networkOf } from './host-view.ts';
import { type Link, type NamespacePlan, routeEntry, routingSysctls } from './namespace-plan.ts';
import { acceptIcmp, addressSets, hookChain, table } from './nftables.ts';

/** Routing tables up to 255 are the kernel's. */
const firstTable = 1_000;

/**
 * Every host takes packets for the addresses that only the holder answers for. A neighbor may still send them to a host
 * that stood in for the holder, because the holder has never stopped answering and so announces nothing when it returns.
 */
const routedIps = ({ localIps, movingIps, virtualIps, forwardedIps }: Gateway): string[] =>
  [...localIps, ...movingIps, ...virtualIps, ...forwardedIps].map(({ address }) => address);

const answeredIps = (gateway: Gateway): string[] =>
  routedIps(gateway.isHolder ? gateway : { ...gateway, virtualIps: [], forwardedIps: [] });

/** A client would not recognize an error about a packet that was translated without state, so the edge sends it. */
const mtuOf = ({ forwardedIps, smallestMtu }: Gateway, ip: string): number | undefined =>
  forwardedIps.some(({ address }) => address === ip) ? smallestMtu : undefined;

/** The floating IPs of routers that have shadowed ranges, and the clients that must not reach them by their own address. */
const shadowsOf = (gateways: readonly Gateway[]): { readonly ips: string; readonly clients: string }[] =>
  gateways.flatMap(({ localIps, shadowedCidrs }) => {
    const cidrs = [...new Set(shadowedCidrs)].filter((cidr) => versionOf(cidr) === 4);
    const ips = localIps.map(({ address }) => address).join(', ');
    return cidrs.length > 0 && ips ? { ips, clients: [transitCidr, ...cidrs].join(', ') } : [];
  });

/** The routers whose replies to hosts go by way of another host. */
const detoured = (gateways: readonly Gateway[]): Gateway[] =>
  gateways.filter((gateway) => !gateway.isHolder && repliesToHosts(gateway).length > 0);

const ruleset = (view: HostView, snatAddress: string | undefined, gateways: readonly Gateway[]): string =>
  table('inet shoal', [
    ...(detoured(gateways).length > 0 ? addressSets('hosts', addressesOfHosts(view)) : []),
    hookChain('filter', 'prerouting', -300, [
      ...detoured(gateways).flatMap((gateway) =>
        repliesToHosts(gateway).map(
          (match) =>
            `iifname "${gateway.transitLink}" ${match} meta mark set ${view.indexOf(gateway.routerId)}`,
        ),
      ),
      // Only what is translated is tracked.
      `ip saddr ${transitCidr} accept`,
      snatAddress && `ip daddr ${snatAddress} accept`,
      ...shadowsOf(gateways).flatMap(({ ips }) => [
        `ip daddr { ${ips} } accept`,
        `ip saddr { ${ips} } accept`,
      ]),
      'notrack',
    ]),
    hookChain('filter', 'input', 0, [acceptIcmp, 'drop']),
    hookChain('filter', 'forward', 0, [
      'iifname "ed*" oifname "ed*" drop',
      'ct status snat accept',
      `ip daddr ${transitCidr} drop`,
      `ip saddr ${transitCidr} ct state invalid drop`,
    ]),
    hookChain('nat', 'postrouting', 100, [
      ...shadowsOf(gateways).map(
        ({ ips, clients }) => `ip daddr { ${ips} } ip saddr { ${clients} } snat ip to ${edgeTransit[4]}`,
      ),
      `ip saddr ${transitCidr} ${snatAddress ? `snat ip to ${snatAddress}` : 'drop'}`,
    ]),
  ]);

/** Ports cannot be told apart here, so each router may have as many connections as its local ports together. */
const limits = (view: HostView, gateways: readonly Gateway[]): string =>
  connectionLimits([
    { when: 'iifname "ed*" meta mark set 0', key: 'meta mark', connectionsMax: view.portConnections },
    ...gateways.map(({ transitLink, routerId, localPorts }) => ({
      when: `iifname "${transitLink}" meta mark set ${view.indexOf(routerId)}`,
      key: 'meta mark',
      // The router lets through one more share, for senders that it does not know.
      connectionsMax: view.portConnections * (localPorts.length + 1),
    })),
  ]);

export const edgeNamespace = ({ id }: NetworkSpec): string => `edge-${id}`;
export const edgeLinkName = (view: HostView, { id }: NetworkSpec): string => `ed${view.indexOf(id)}`;

export const planEdge = (view: HostView, port: PortSpec, gateways: readonly Gateway[]): AttachedPlan => {
  const network = networkOf(view, port);
  const dev = edgeLinkName(view, network);
  const attachment = { name: dev, network, macAddress: port.macAddress };
  const versions = [...new Set(network.subnets.map(({ ipVersion }) => ipVersion))];
  const ownIp = (version: 4 | 6): PortSpec['fixedIps'][number] | undefined =>
    port.fixedIps.find(({ address }) => versionOf(address) === version);
  // A router's extra routes are its own, so they stand in a table that only its traffic uses.
  const tableOf = (gateway: Gateway): string => String(firstTable + view.indexOf(gateway.port.id));
  const rules = gateways
    .filter(({ routes }) => routes.length > 0)
    .map((gateway) => `iif ${gateway.transitLink} table ${tableOf(gateway)}`);
  const detours = detoured(gateways).map((gateway) => ({ gateway, mark: view.indexOf(gateway.routerId) }));
  rules.push(...detours.map(({ mark }) => `fwmark ${mark} table ${firstTable + mark}`));
  const address = [
    ...addressEntries(view, port, dev),
    ...gateways.map(({ transitLink }) => `${edgeTransit[4]}/32 dev ${transitLink}`),
  ];
  if (versions.includes(6))
    address.push(
      `${linkLocalOf(port.macAddress)}/64 dev ${dev}`,
      ...gateways.map(({ transitLink }) => `${edgeTransit[6]}/64 dev ${transitLink}`),
    );
  const route = [
    ...network.subnets.map(({ cidr }) => routeEntry(cidr, [{ dev }])),
    ...versions.flatMap((version) => {
      const gateway = network.subnets.find(({ id }) => id === ownIp(version)?.subnetId)?.gatewayIp;
      // A subnet's owner may move the gateway to this host's address, and the kernel refuses such a route.
      const isUsable = gateway && gateway !== ownIp(version)?.address;
      return isUsable ? routeEntry(defaultRoute[version], [{ dev, gateway }]) : [];
    }),
    ...detours.flatMap(({ gateway, mark }) =>
      holderAddresses(gateway).map((holder) =>
        routeEntry(defaultRoute[versionOf(holder)], [{ dev, gateway: holder }], String(firstTable + mark)),
      ),
    ),
    ...gateways.flatMap((gateway) => [
      routeEntry(asCidr(gateway.transitAddress), [{ dev: gateway.transitLink }]),
      ...routedIps(gateway).map((ip) =>
        routeEntry(
          asCidr(ip),
          [{ dev: gateway.transitLink, gateway: gateway.transitAddress }],
          'main',
          mtuOf(gateway, ip),
        ),
      ),
      ...[...Map.groupBy(gateway.routes, ({ destination }) => destination)].map(([destination, routes]) =>
        routeEntry(
          destination,
          routes.map(({ nexthop }) => ({ dev, gateway: nexthop })),
          tableOf(gateway),
        ),
      ),
    ]),
  ];
  const transitLinks = gateways.map(
    ({ transitLink: name, routerNamespace, routerId }): Link => ({
      name,
      subject: `router ${routerId}`,
      definition: { kind: 'veth', peerName: name, peerNamespace: routerNamespace },
      mtu: network.mtu,
    }),
  );
  const proxy = gateways.flatMap(answeredIps).map((ip) => `${ip} dev ${dev}`);
  const plan: NamespacePlan = {
    name: edgeNamespace(network),
    subject: `external network ${network.id}`,
    sysctls: routingSysctls,
    links: [innerLink(attachment), ...transitLinks],
    entries: { address, route, proxy, rule4: rules, rule6: rules },
    exclusiveProxies: gateways.flatMap(({ localIps }) => localIps.map((ip) => `${ip.address} dev ${dev}`)),
    ruleset: ruleset(view, ownIp(4)?.address, gateways),
    limits: limits(view, gateways),
  };
  return { plan, attachments: [attachment] };
};
