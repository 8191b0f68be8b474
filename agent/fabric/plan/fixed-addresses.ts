/**
 * Without SNAT, a server behind a floating IP is also reached at its fixed address. The router on its host tracks such
 * requests, and translates no reply to them (docs/design/data-plane.md#detours).
 */
import { detourMac, detourTtls, restoredTtl } from './detours.ts';
import { type Gateway, statelessIpsOf } from './gateway.ts';
import type { HostView } from './host-view.ts';
import { chain, type Lines, withSet } from './nftables.ts';

/** By the place in the router's table. */
export type FixedAddressRules = Record<'chains' | 'requests' | 'replies' | 'forward' | 'snat', Lines>;

/**
 * To look a packet up makes an entry for it. If the packet is then translated without state, the entry never sees the
 * other direction, and would stay for minutes after its connection.
 */
const briefEntry =
  'ct timeout brief { protocol tcp; l3proto ip; policy = { syn_sent: 2, established: 2, fin_wait: 2, close_wait: 2, last_ack: 2, retrans: 2, unack: 2 }; }';

/** The mark of an entry whose latest request was for the floating IP. A client may call both addresses from one port. */
const floatingMark = 2;

/** `zones` maps each fixed address that is translated with state to its conntrack zone. */
export const fixedAddressRules = (
  view: HostView,
  gateway: Gateway,
  zones: readonly string[],
  toForwardedPorts: string | false,
): FixedAddressRules => {
  if (gateway.enableSnat) return { chains: [], requests: [], replies: [], forward: [], snat: [] };
  const { localIps, forwardedIps } = gateway;
  const statelessIps = statelessIpsOf(gateway);
  const stateless = [...statelessIps, ...forwardedIps.flatMap(({ rules }) => rules)];
  const addressesOf = (targets: typeof stateless): string[] =>
    targets.map(({ fixedAddress }) => fixedAddress);
  const limited = withSet('meta mark set ip daddr map', [
    ...new Map(
      [...localIps, ...stateless].map(({ fixedAddress, portId }) => [
        fixedAddress,
        `${fixedAddress} : ${view.indexOf(portId)}`,
      ]),
    ).values(),
  ]);
  const translated = withSet(
    'oifname "tr*" ip saddr',
    [...statelessIps, ...forwardedIps].map(({ address }) => address),
  );
  const toStateless = (from: string, then: string): string | false =>
    withSet(`${from} ct state != untracked ip daddr`, addressesOf(stateless), then);
  return {
    chains: translated
      ? [
          briefEntry,
          chain('brief_entries', [
            'type filter hook forward priority 5',
            ...[translated, `ct mark ${floatingMark}`].map(
              (match) => `${match} meta l4proto tcp ct state new ct timeout set "brief"`,
            ),
            // These are mostly replies, so they count as connections to the port that sends them.
            `${translated} ct state new meta mark set meta mark >> 16`,
          ]),
        ]
      : [],
    requests: ['iifname "gw*"', `iifname "rt*" ether saddr ${detourMac}`].flatMap((from) => [
      withSet(`${from} ip daddr`, addressesOf(statelessIps), `${limited} accept`),
      toForwardedPorts && `${from} ${limited} ${toForwardedPorts}`,
      withSet(`${from} ct zone set ip daddr map`, zones, `${limited} accept`),
    ]),
    replies: [withSet('iifname "rt*" ip saddr', addressesOf(statelessIps), 'accept')],
    forward: [
      // On the holder, the link that a request comes from shows which address it was for.
      toStateless('iifname "gw*"', `ip ttl set ${detourTtls.fixed} ct mark set 0`),
      toStateless(
        'iifname "tr*"',
        `${limited} ip ttl set ${detourTtls.floating} ct mark set ${floatingMark}`,
      ),
      // On the server's host its TTL does, which routing has lowered by one.
      toStateless(`ether saddr ${detourMac}`, 'ct mark set 0'),
      toStateless(
        `ether saddr ${detourMac} ip ttl ${detourTtls.floating - 1}`,
        `ip ttl set ${restoredTtl - 1} ct mark set ${floatingMark}`,
      ),
      translated && `oifname "tr*" ct state established,related ct mark != ${floatingMark} accept`,
    ],
    snat: [translated && `${translated} accept`],
  };
};
