/** A host with its guests, as the planner and the reserve for failover see it. Pure. */
import type { GuestReport, LoadReport } from '../../../proto/message/compute.ts';
import { subtractDevices } from '../record/passed-devices.ts';
import { inPriorityOrder } from '../record/priority.ts';

export interface Guest extends GuestReport {
  /** By zone, aggregates, and the state of the hosts. */
  readonly allowedHosts: ReadonlySet<string>;
  readonly devices?: readonly string[];
}

export interface LoadedHost extends Omit<LoadReport, 'guests' | 'isAwaitingServers'> {
  readonly id: string;
  readonly name: string;
  /** A drain or a maintenance moves its servers, so a rebalance leaves it alone. */
  readonly isInUpkeep: boolean;
  /** All that it offers. */
  readonly devices?: readonly string[] | undefined;
  readonly guests: readonly Guest[];
}

/** With the sums over its guests. */
export interface Tally extends LoadedHost {
  readonly freeVcpus: number;
  readonly freeMiB: number;
  readonly freeDevices: readonly string[];
  /** Of its size. More than 1 if its guests need more than it has. */
  readonly shares: LoadReport['size'];
  /** In the order of a failover. */
  readonly failingOver: readonly Guest[];
}

export const tallyOf = (host: LoadedHost, guests = host.guests): Tally => {
  const sum = (part: (guest: Guest) => number): number =>
    guests.reduce((total, guest) => total + part(guest), 0);
  return {
    ...host,
    guests,
    freeVcpus: host.offer.vcpus - sum(({ vcpus }) => vcpus),
    freeMiB: host.offer.memoryMiB - sum(({ claimMiB }) => claimMiB),
    freeDevices: host.devices
      ? subtractDevices(
          host.devices,
          guests.flatMap(({ devices = [] }) => devices),
        )
      : [],
    shares: {
      cpu: (host.other.cpu + sum(({ use }) => use.cpu)) / host.size.cpu,
      memory: (host.other.memory + sum(({ use }) => use.memory)) / host.size.memory,
    },
    failingOver: inPriorityOrder(
      guests.filter(({ failsOver }) => failsOver),
      (guest) => guest,
    ),
  };
};

/** Further limits on where a server may fail over to. */
export interface Mates {
  allows(guest: Guest, hostId: string): boolean;
  place(guest: Guest, hostId: string): void;
}

/**
 * The guests that would find no room. Like failover, it puts each on the host with most free memory. `findUnplaceable`
 * knows more rules, but needs the servers' records, and takes too long to run for every host and every move.
 */
export const strandedOf = (
  emptiestFirst: readonly Tally[],
  guests: readonly Guest[],
  mates: Mates,
): Guest[] => {
  const taken = new Map<Tally, Pick<Tally, 'freeVcpus' | 'freeMiB' | 'freeDevices'>>();
  return guests.filter((guest) => {
    const { vcpus, claimMiB, allowedHosts, devices = [] } = guest;
    let [best, bestMiB]: [Tally | undefined, number] = [undefined, claimMiB - 1];
    for (const host of emptiestFirst) {
      if (host.freeMiB <= bestMiB) break;
      const { freeVcpus, freeMiB, freeDevices } = taken.get(host) ?? host;
      if (devices.length > 0 && subtractDevices(devices, freeDevices).length > 0) continue;
      if (
        freeMiB > bestMiB &&
        freeVcpus >= vcpus &&
        allowedHosts.has(host.id) &&
        mates.allows(guest, host.id)
      )
        [best, bestMiB] = [host, freeMiB];
    }
    if (!best) return true;
    taken.set(best, {
      freeVcpus: (taken.get(best) ?? best).freeVcpus - vcpus,
      freeMiB: bestMiB - claimMiB,
      freeDevices: subtractDevices((taken.get(best) ?? best).freeDevices, devices),
    });
    mates.place(guest, best.id);
    return false;
  });
};

/** Gives the memory of the servers that would find no room if a host failed. */
export const strandedAmong = (hosts: readonly Tally[]): ((failed: Tally) => number) => {
  const emptiestFirst = hosts.toSorted((a, b) => b.freeMiB - a.freeMiB);
  return (failed) =>
    strandedOf(emptiestFirst, failed.failingOver, { allows: (_, id) => id !== failed.id, place() {} }).reduce(
      (sum, { claimMiB }) => sum + claimMiB,
      0,
    );
};
