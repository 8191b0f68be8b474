/**
 * Every agent of a large cluster places one server a second, all at the same moment, in virtual time. The saga's steps
 * `choose` and `claim`, the hosts' claim handlers and stores, and the timing of load reports are the agent's own code.
 * Server records, ports and the network are left out.
 */

import { openHostCalls } from '../../../agent/compute/calls/host-calls.ts';
import { openClaims, type Room } from '../../../agent/compute/capacity/claims.ts';
import { vitalsOf } from '../../../agent/compute/capacity/host-room.ts';
import { createSaga } from '../../../agent/compute/create/create-saga.ts';
import { serveHostCalls } from '../../../agent/compute/host/serve-host-calls.ts';
import { openPlacer } from '../../../agent/compute/place/placer.ts';
import { openPromises } from '../../../agent/compute/place/promises.ts';
import { vitalsPublisher } from '../../../agent/membership/vitals-publisher.ts';
import { memoryKeyValue } from '../../../agent/store/memory-key-value.ts';
import { secondMs } from '../../../proto/units.ts';
import { fakeLog } from '../../membership/fake-network.ts';
import { hostNamed, seeded } from '../../membership/swim-world.ts';
import { eventQueue } from '../../sim/event-queue.ts';
import { aFlavor, aServer } from '../samples.ts';

export interface PlacementOptions {
  readonly hosts: number;
  readonly servers: number;
  /** The share of all memory that the servers need. */
  readonly fill: number;
  /** Relative sizes of the hosts, used in turn. */
  readonly sizes: readonly number[];
  readonly seed: number;
}

export interface PlacementOutcome {
  readonly unplaced: number;
  readonly claimsPerServer: number;
  /** The most claims that one server took. */
  readonly claimsMax: number;
  /** By the agents' answers, not by the hosts' books. */
  readonly overcommittedHosts: number;
}

const flavors = [1, 1, 2, 2, 4, 8].map((size) => ({
  ...aFlavor,
  ...{ vcpus: size, memoryMiB: 2_048 * size, diskGiB: 10 * size },
}));
const kinds = ['vcpus', 'memoryMiB', 'diskGiB'] as const;
const sum = (numbers: readonly number[]): number => numbers.reduce((total, one) => total + one, 0);

export const simulatePlacement = async (options: PlacementOptions): Promise<PlacementOutcome> => {
  const random = seeded(options.seed);
  const wanted = Array.from(
    { length: options.servers },
    () => flavors[Math.floor(random() * flavors.length)],
  );
  const ids = Array.from({ length: options.hosts }, (_, index) => hostNamed(index));
  const sizes = ids.map((_, index) => options.sizes[index % options.sizes.length]);
  const vcpusPerSize = sum(wanted.map(({ vcpus }) => vcpus)) / options.fill / sum(sizes);

  let nowMs = 0;
  const queue = eventQueue();
  const clock = { wallMs: () => nowMs, monotonicMs: () => nowMs };
  const after = (delayMs, work) => {
    let isWanted = true;
    queue.push(nowMs + delayMs, () => isWanted && work());
    return () => {
      isWanted = false;
    };
  };
  const advance = (forMs: number): void => {
    const endMs = nowMs + forMs;
    while (queue.nextMs() <= endMs) {
      nowMs = queue.nextMs();
      queue.pop()();
    }
    nowMs = endMs;
  };
  const runtime = { clock, chance: { random }, log: { ...fakeLog(), info() {} } };

  // Gossip shows all agents the same stale loads, which is the worst case: they all prefer the same hosts.
  const view = ids.map((hostId) => ({ hostId, name: hostId, state: 'alive', vitals: undefined }));
  const members = { list: () => view };
  const claimsOf = new Map<string, number>();
  const hosts = new Map(
    ids.map((id, index) => {
      const vcpus = Math.round(vcpusPerSize * sizes[index]);
      const capacity: Room = { vcpus: 2 * vcpus, memoryMiB: 2_048 * vcpus, diskGiB: 20 * vcpus };
      const claims = openClaims(memoryKeyValue());
      const handlers = new Map();
      const rpc = { handle: (method, handler) => handlers.set(method, handler) };
      serveHostCalls({ rpc, runtime: { clock }, claims, host: {}, capacity: () => capacity });
      const publisher = vitalsPublisher({
        ...{ clock, timers: { after }, incarnation: () => 1 },
        gossip: {
          isOn: () => true,
          publish() {
            view[index] = {
              ...view[index],
              vitals: { ...vitalsOf(claims, capacity, { name: 'fake' }), atMs: nowMs },
            };
          },
        },
      });
      for (const other of ids) publisher.meet(other);
      after(random() * 100 * secondMs, () => publisher.set({ hypervisors: [] }));
      return [id, { capacity, handlers, placed: [] }];
    }),
  );
  advance(100 * secondMs);

  const request = (to, method, body) => {
    claimsOf.set(body.serverId, (claimsOf.get(body.serverId) ?? 0) + 1);
    return hosts.get(to).handlers.get(method)(to, body);
  };
  const placer = openPlacer({
    fleet: { get: async () => ({ aggregates: [], services: {} }), zones: async () => undefined },
    groups: { reserve: async (_server, [first]) => first },
    ports: { ofDevice: async () => [], hostFilter: async () => undefined },
  });
  const agents = ids.map(() => {
    const promises = openPromises({ clock, members });
    const { steps } = createSaga({ runtime, members, placer, promises, hosts: openHostCalls({ request }) });
    return steps.filter(({ name }) => name === 'choose' || name === 'claim');
  });

  let unplaced = 0;
  for (let first = 0; first < wanted.length; first += agents.length) {
    const place = async (flavor, agent) => {
      let state = { server: aServer({ flavor }), host: null };
      for (const step of agents[agent]) state = await step.act(state);
      if (state.host === null) unplaced++;
      else hosts.get(state.host).placed.push(flavor);
    };
    await Promise.all(wanted.slice(first, first + agents.length).map(place));
    advance(secondMs);
  }

  const isOvercommitted = ({ capacity, placed }): boolean =>
    kinds.some((kind) => sum(placed.map((flavor) => flavor[kind])) > capacity[kind]);
  return {
    unplaced,
    claimsPerServer: sum([...claimsOf.values()]) / options.servers,
    claimsMax: claimsOf.values().reduce((most, count) => Math.max(most, count), 0),
    overcommittedHosts: [...hosts.values()].filter(isOvercommitted).length,
  };
};
