/**
 * Lets the packets of an allowed connection skip a port's long list of rules. The connection's mark in the switch holds:
 *
 *   bit 0      a local port opened it
 *   bits 1, 2  the egress rules of its source, and the ingress rules of its destination, have allowed it
 *   the rest   the generation of those rules
 *
 * Every load of the rules has a new generation, so after any change each connection is checked again.
 *
 * Any port of a network can send or receive a packet of any connection, and the mark has no room to name ports. So a
 * port sets and trusts a bit only where its end of the connection is an address that no other local port may use.
 */
import ipaddr from 'ipaddr.js';
import { versionOf } from '../spec/addresses.ts';
import type { PortSpec, RuleSpec } from '../spec/topology.ts';
import type { HostView } from './host-view.ts';
import { chain, familyOf, withSet } from './nftables.ts';

type Direction = RuleSpec['direction'];

const allowedBits = { egress: 2, ingress: 4 };
const generationStep = 8;
export const generationCount = 2 ** 32 / generationStep;

/** DCCP and UDP-Lite. New kernels track them without their ports, so one connection stands for all between two addresses. */
export const untrackedPortProtocols = [33, 136];

export const noteOpened = 'ct mark set ct mark | 1';
export const wasOpened = 'ct mark & 1 == 1';

/** Begins a script that has these rules. */
export const defineGeneration = (generation: number): string =>
  `define generation = ${(generation % generationCount) * generationStep}`;

const wasAllowed = (direction: Direction): string =>
  `ct mark & ${2 ** 32 - generationStep + allowedBits[direction]} == $generation | ${allowedBits[direction]}`;

/** A bit is only ever written together with its generation, because another CPU may already have the next rules. */
const noteChain = (direction: Direction, other: Direction): string => {
  const note = (bits: number): string => `ct mark set ct mark & 1 | ($generation | ${bits})`;
  return chain(`note_${direction}`, [
    `${wasAllowed(other)} ${note(allowedBits[direction] + allowedBits[other])} return`,
    note(allowedBits[direction]),
  ]);
};

export const noteChains = [noteChain('egress', 'ingress'), noteChain('ingress', 'egress')];

/** The single addresses of each local port that no other one on its network has. */
export const exclusiveAddresses = ({ localPorts }: HostView): ((port: PortSpec) => string[]) => {
  const addressesOf = ({ fixedIps, addressPairs }: PortSpec): string[] => [
    ...new Set(
      [...fixedIps, ...addressPairs]
        .map(({ address }) =>
          versionOf(address) === 4 ? address.replace('/32', '') : address.replace('/128', ''),
        )
        .flatMap((address) => (ipaddr.isValid(address) ? ipaddr.parse(address).toString() : [])),
    ),
  ];
  const keyOf = (port: PortSpec, address: string): string => `${port.networkId} ${address}`;
  const users = Map.groupBy(
    localPorts.flatMap((port) => addressesOf(port).map((address) => keyOf(port, address))),
    (key) => key,
  );
  return (port) => addressesOf(port).filter((address) => users.get(keyOf(port, address))?.length === 1);
};

/** Stands before the chain `rules`, and like it returns to allow a packet. */
export const markingChain = (
  name: string,
  rules: string,
  direction: Direction,
  addresses: readonly string[],
): string => {
  const ownEnd = (then: string): (string | false)[] =>
    [...Map.groupBy(addresses, familyOf)].map(([family, own]) =>
      withSet(
        `meta nfproto ${family === 'ip' ? 'ipv4' : 'ipv6'} ct original ${family} ${direction === 'egress' ? 'saddr' : 'daddr'}`,
        own,
        then,
      ),
    );
  return chain(name, [
    ...ownEnd(`${wasAllowed(direction)} return`),
    `jump ${rules}`,
    // A rule for an ICMP type allows one packet, which may be an error about a connection of any protocol.
    // So does one for AH, which in IPv6 shares its connection with the same packets without AH.
    ...ownEnd(
      `${[1, 51, 58, ...untrackedPortProtocols].map((protocol) => `meta l4proto != ${protocol}`).join(' ')} goto note_${direction}`,
    ),
  ]);
};
