/**
 * Port forwarding in a router. One host answers for the floating IP, and each target's host sends the replies, so both
 * directions are translated without state. No connection then depends on the host through which it came.
 */
import type { ForwardedIpSpec, ForwardingSpec, PortRange } from '../spec/topology.ts';
import { chain, type Lines, withSet } from './nftables.ts';

export interface ForwardingRules {
  readonly chains: Lines;
  /** Before connection tracking, as are the next two. */
  readonly inward: string | false;
  /** Accepts what comes from an internal port. */
  readonly replies: string | false;
  /** The end of a rule that accepts what is sent straight to an internal port. */
  readonly toTargets: string | false;
  readonly forward: Lines;
}

const matchPorts = (field: string, { first, last }: PortRange): string =>
  `${field} ${first === last ? first : `${first}-${last}`}`;

/** Matches the ports `from`, and changes each to the one at the same position in `to`. */
const mapPorts = (field: string, from: PortRange, to: PortRange): string => {
  const match = matchPorts(field, from);
  if (from.first === to.first) return match;
  if (from.first === from.last) return `${match} ${field} set ${to.first}`;
  const pairs = Array.from(
    { length: from.last - from.first + 1 },
    (_, at) => `${from.first + at} : ${to.first + at}`,
  );
  return `${match} ${withSet(`${field} set ${field} map`, pairs)}`;
};

const chainName = (prefix: string, address: string): string => `${prefix}_${address.replaceAll('.', '_')}`;

const inward = ({ address, rules }: ForwardedIpSpec, isRouted: boolean): string =>
  chain(chainName('inward', address), [
    ...rules.map(
      ({ protocol, external, internal, fixedAddress }) =>
        `${mapPorts(`${protocol} dport`, external, internal)} ip daddr set ${fixedAddress} ${isRouted ? '' : 'notrack '}accept`,
    ),
    'drop',
  ]);

const outward = (
  fixedAddress: string,
  rules: readonly (ForwardingSpec & { readonly address: string })[],
  isRouted: boolean,
): Lines => [
  chain(
    chainName('replies', fixedAddress),
    rules.map(
      ({ protocol, internal }) =>
        `${matchPorts(`${protocol} sport`, internal)} ${isRouted ? '' : 'notrack '}accept`,
    ),
  ),
  isRouted &&
    chain(
      chainName('direct', fixedAddress),
      rules.map(({ protocol, internal }) => `${matchPorts(`${protocol} dport`, internal)} accept`),
    ),
  chain(
    chainName('outward', fixedAddress),
    rules.map(
      ({ protocol, external, internal, address }) =>
        `${mapPorts(`${protocol} sport`, internal, external)} ip saddr set ${address} accept`,
    ),
  ),
];

/** `isRouted`: the targets are also reached at their fixed addresses, so their requests and replies are looked up. */
export const forwardingRules = (ips: readonly ForwardedIpSpec[], isRouted: boolean): ForwardingRules => {
  const byTarget = Map.groupBy(
    ips.flatMap(({ address, rules }) => rules.map((rule) => ({ ...rule, address }))),
    ({ fixedAddress }) => fixedAddress,
  );
  const jump = (match: string, prefix: string, addresses: readonly string[]): string | false =>
    withSet(
      `${match} vmap`,
      addresses.map((address) => `${address} : jump ${chainName(prefix, address)}`),
    );
  const targets = [...byTarget.keys()];
  return {
    chains: [
      ...ips.map((ip) => inward(ip, isRouted)),
      ...[...byTarget].flatMap((target) => outward(...target, isRouted)),
    ],
    inward: jump(
      'iifname "tr*" ip daddr',
      'inward',
      ips.map(({ address }) => address),
    ),
    replies: jump('iifname "rt*" ip saddr', 'replies', targets),
    toTargets: isRouted && jump('ip daddr', 'direct', targets),
    forward: [jump('oifname "tr*" ip saddr', 'outward', targets)],
  };
};
