/**
 * The hosts that probes and gossip go to. In a large cluster these are the neighbours, to which a connection is open
 * anyway: a random host would cost a handshake for each message.
 *
 * Any reachable host stands in for a neighbour that is down. So a host is still probed if all that keep it as a
 * neighbour are gone.
 */
import type { HostId } from '../../proto/ids.ts';
import { type HostPool, hostPool } from './host-pool.ts';

export interface Contacts extends Pick<HostPool, 'has' | 'next' | 'pick'> {
  /** Undefined: every host is a neighbour. */
  setNeighbours(hosts: readonly HostId[] | undefined, random: () => number): void;
  isNeighbour(host: HostId): boolean;
}

export const contactsAmong = (reachable: HostPool): Contacts => {
  let neighbours: HostPool | undefined;
  return {
    setNeighbours(hosts, random) {
      neighbours = hosts && hostPool();
      for (const host of hosts ?? []) neighbours?.add(host, random());
    },
    isNeighbour: (host) => neighbours?.has(host) ?? true,
    has: reachable.has,
    next(random) {
      const host = neighbours?.next(random);
      return host !== undefined && reachable.has(host) ? host : reachable.next(random);
    },
    pick(count, random, except) {
      const near = neighbours?.pick(count, random, except).filter(reachable.has) ?? [];
      if (near.length === 0) return reachable.pick(count, random, except);
      return [...new Set([...near, ...reachable.pick(count - near.length, random, except)])];
    },
  };
};
