/**
 * A request for a routed prefix enters through the holder, and the server's own host sends the reply. Two parts of the
 * way back keep state and so must have seen the request. Each gets a detour (docs/design/data-plane.md#detours).
 */
import { asCidr, contains, defaultRoute, versionOf } from '../spec/addresses.ts';
import type { FloatingIpSpec, NetworkSpec } from '../spec/topology.ts';
import { type Gateway, statelessIpsOf } from './gateway.ts';
import { type HostView, networkOf } from './host-view.ts';
import { familyOf, type Lines, withSet } from './nftables.ts';

/** The source of frames that must pass the router on the server's host. */
export const detourMac = 'fa:16:3f:00:00:01';

/**
 * How the holder's router shows its switch that a request takes the detour, and which of a server's two addresses it
 * was for. No forwarded packet has these TTLs, and no packet mark leaves a namespace.
 */
export const detourTtls = { fixed: 0, floating: 255 };
export const restoredTtl = 64;

export type RequestDetours = Record<'tag' | 'divert', Lines>;
type Target = Pick<FloatingIpSpec, 'portId' | 'fixedAddress'>;

/** Frames for a moving port reach both of its hosts. Only one may divert them, or the guest would get each twice. */
const mayBeHere = (view: HostView, { ports }: NetworkSpec, { portId, fixedAddress }: Target): boolean =>
  (ports.find(({ id }) => id === portId)?.hostId ?? view.self) === view.self ||
  ports.some(({ addressPairs }) =>
    addressPairs.some(({ address }) => asCidr(address) === asCidr(fixedAddress)),
  );

/**
 * For the bridge filter. Without SNAT, the router on a server's host would translate the reply from a fixed address
 * that has a floating IP. So the holder tags such requests, and the server's host hands them to its router.
 *
 * Only the holder can tell them from requests that it has translated itself, as for a port that has just moved.
 */
export const requestDetours = (
  view: HostView,
  gateway: Gateway,
  linksOf: (network: NetworkSpec) => string[],
): RequestDetours => {
  const router = view.routers.find(({ id }) => id === gateway.routerId);
  if (!router || gateway.enableSnat) return { tag: [], divert: [] };
  const stateless = [...statelessIpsOf(gateway), ...gateway.forwardedIps.flatMap(({ rules }) => rules)];
  const translated = new Set([...gateway.localIps, ...statelessIpsOf(gateway)]);
  const remoteIps = gateway.isHolder ? router.floatingIps.filter((ip) => !translated.has(ip)) : [];
  const inner = gateway.routedCidrs.filter((cidr) => versionOf(cidr) === 4 && cidr !== defaultRoute[4]);
  const rules = router.interfaces
    .filter((port) => port.adminStateUp)
    .map((port) => {
      const network = networkOf(view, port);
      const from = `iifname "rt${view.indexOf(port.id)}"`;
      const links = linksOf(network).map((name) => `"${name}"`);
      const to = (targets: readonly Target[], then: string): string | false =>
        withSet(
          'ip daddr',
          targets
            .map(({ fixedAddress }) => fixedAddress)
            .filter((address) => network.subnets.some(({ cidr }) => contains(cidr, address))),
          then,
        );
      const tags = [
        to(remoteIps, withSet('ip saddr !=', inner) || ''),
        stateless.length > 0 && `ip ttl { ${detourTtls.fixed}, ${detourTtls.floating} }`,
      ];
      const divert = to(
        [...gateway.localIps, ...stateless.filter((target) => mayBeHere(view, network, target))],
        `ether daddr set ${port.macAddress}`,
      );
      return {
        tag: [
          ...tags.map(
            (match) => match && withSet(`${from} oifname`, links, `${match} ether saddr set ${detourMac}`),
          ),
          stateless.length > 0 && `${from} ip ttl ${detourTtls.fixed} ip ttl set ${restoredTtl}`,
          stateless.length > 0 &&
            `${from} ether saddr != ${detourMac} ip ttl ${detourTtls.floating} ip ttl set ${restoredTtl}`,
        ],
        divert: divert && withSet(`ether saddr ${detourMac} iifname`, links, divert),
      };
    });
  return { tag: rules.flatMap(({ tag }) => tag), divert: rules.map(({ divert }) => divert) };
};

/** The router's external address of each IP version, by which other hosts reach the holder. */
export const holderAddresses = ({ port, shadowedCidrs }: Gateway): string[] =>
  shadowedCidrs.length > 0
    ? []
    : [4, 6].flatMap(
        (version) => port.fixedIps.find(({ address }) => versionOf(address) === version)?.address ?? [],
      );

/**
 * Matches what may be a reply to one of the cluster's hosts. Only the holder's switch knows whether it is, so it leaves
 * by way of the holder. TCP and ICMP show that in the packet. The table needs the address sets `hosts`.
 */
export const repliesToHosts = (gateway: Gateway): string[] => {
  const { virtualIps, forwardedIps, routedCidrs } = gateway;
  const sources = [...virtualIps, ...forwardedIps].map(({ address }) => address).concat(routedCidrs);
  return holderAddresses(gateway).flatMap(
    (address) =>
      withSet(
        `${familyOf(address)} daddr @hosts_${versionOf(address)} ${familyOf(address)} saddr`,
        sources.filter((source) => versionOf(source) === versionOf(address)),
        'meta l4proto != { 1, 6, 58 }',
      ) || [],
  );
};
