/** A whole cluster in the virtual world, whose hosts join, leave and lose their disks. */

import type { Judge } from '../../agent/chunk/port.ts';
import { codeOf } from '../../agent/chunk/stripe/name.ts';
import type { KeyValueWriter } from '../../agent/store/key-value.ts';
import type { ChunkId, HostId } from '../../proto/ids.ts';
import { hourMs, minuteMs, secondMs } from '../../proto/units.ts';
import { damaged, rowKind } from './check/cluster.ts';
import { forkWatch } from './check/fork.ts';
import { idOf, isReadable } from './check/kept.ts';
import { type CopyWatch, settleWatch } from './check/settle.ts';
import { rosters } from './live-roster.ts';
import type { Harm } from './nemesis.ts';
import { fairWeather, type Network, network } from './network.ts';
import { type Node, node } from './node.ts';
import { operatorHarms } from './operator.ts';
import { type Prng, prng } from './prng.ts';
import { type ClusterHost, type ClusterParts, clusterHost } from './program/cluster-host.ts';
import { keptOn, rotCopy } from './stored-chunks.ts';
import type { World } from './world.ts';

export interface Cluster {
  readonly world: World;
  readonly network: Network;
  readonly nodes: Node<ClusterHost>[];
  readonly fork: ReturnType<typeof forkWatch>;
  join(id: HostId): void;
  /** For good, where that can lose nothing: false when it would. */
  remove(): boolean;
  /** For good, whatever is lost. */
  expel(victim: Node<ClusterHost>): void;
  /** Has everyone who is left heard that it is off the roster? */
  isOff(host: HostId): boolean;
  /** Could others tell a host what one of its rows was? */
  isMendable(): boolean;
  /** Until then rows of that host may go bad any moment. */
  awaitRot(victim: Node<ClusterHost>, done: Promise<unknown>): void;
  /** Takes its disk, likewise. */
  wipe(victim: Node<ClusterHost>): boolean;
  /** Nobody lies about content, and nothing that was said by one who did is on its way. */
  isHonest(): boolean;
  lie(host: Node<ClusterHost>, isLying: boolean): void;
  /** From now on no host and no disk is lost for good: there may be fewer copies than that could do without. */
  keepAll(): void;
  /** May operators drain hosts? Then none is removed: a layout of two could be left of which one is gone, and only force helps (0004). */
  mayDrain(): boolean;
}

/** A clock that is off by more: twenty seconds in a thousand. */
const driftNoted = 0.02;

const rosterSalt = 0x2057e2;
const batchSalt = 0xbad5ec7;
const stallSalt = 0x57a11;
/** Far longer than anything waits for a disk that it does not ask. */
const stallMs = 2 * secondMs;
const pageRows = 10;
/** Longer than any request and its retries. */
const lieEchoMs = 20 * secondMs;

export const buildCluster = (
  world: World,
  ids: readonly HostId[],
  parts: ClusterParts,
  judge?: Judge,
  copying?: CopyWatch,
): Cluster => {
  const { random } = world;
  const [founder] = ids as [HostId];
  const settle = settleWatch(world.fail, copying);
  const fork = forkWatch(world.fail);
  const calm = { ...fairWeather, lossRate: random.pick([0, 0.01]), duplicateRate: random.pick([0, 0.02]) };
  const net = network(world, calm);
  const roster = rosters(world, net, founder, prng(world.seed ^ rosterSalt));
  const nodes: Node<ClusterHost>[] = [];
  const settled = new Set<HostId>();
  const removed = new Set<HostId>();
  const zones = random.pick([1, 1, 3]);
  const ring = { partitionBits: 3, startWaitMs: 0, deadRemoveMs: random.pick([hourMs, 10 * secondMs]) };
  const slowDisks = random.chance(0.3);
  const stall = prng(world.seed ^ stallSalt).chance(0.3) ? stallMs : undefined;
  let isKept = false;
  let isDrained = false;
  let lastLieMs = Number.NEGATIVE_INFINITY;

  /** So many of those who vote on the layout may be gone or have lost their disks at once (agent/ring/rebirth.ts). */
  const canLoseVoter = (victim: Node<ClusterHost>): boolean => {
    const rings = nodes.flatMap(({ program }) => program?.calls?.ring ?? []);
    const members = rings.find(({ newest }) => newest === fork.newest)?.describe().members ?? [];
    const knowing = new Set(rings.filter(({ isVoter }) => isVoter).map(({ self }) => self));
    const missing = members.filter(({ hostId }) => hostId !== victim.id && !knowing.has(hostId)).length;
    return missing + 1 <= Math.floor((Math.min(members.length, 7) - 1) / 2);
  };

  let rotting: Node<ClusterHost>['program'];
  /** Everyone has all that it should have, and each partition so many owners, none of them gone for good. */
  const areWhole = (ownersMin: number): boolean =>
    damaged(nodes, true).length === 0 &&
    !nodes.some(({ program }) => program !== undefined && program === rotting) &&
    nodes.every(({ program, paused }) => {
      const { tables, ring: own } = program?.calls ?? {};
      if (!tables || !own || paused || !tables.status().whole) return false;
      const partitions = Array.from({ length: own.partitionCount }, (_, partition) => partition);
      return partitions
        .flatMap((partition) => own.ownerSets(partition))
        .every(({ owners }) => owners.length >= ownersMin && !owners.some((id) => removed.has(id)));
    });
  const isSafeToLose = (victim: Node<ClusterHost>): boolean =>
    !isKept &&
    areWhole(3) &&
    keptOn(victim.disk).every((name) => isReadable(without(nodes, victim), idOf(name)));

  const expel = (victim: Node<ClusterHost>): void => {
    world.tell('remove', victim.id);
    removed.add(victim.id);
    nodes.splice(nodes.indexOf(victim), 1);
    roster.remove(victim.id);
  };

  return {
    world,
    network: net,
    nodes,
    fork,
    isHonest: () => nodes.every(({ isLying }) => !isLying) && world.nowMs() - lastLieMs > lieEchoMs,
    lie(host, isLying) {
      host.isLying = isLying;
      lastLieMs = world.nowMs();
    },
    keepAll() {
      isKept = true;
    },
    mayDrain() {
      isDrained ||= removed.size === 0;
      return isDrained;
    },
    // Operators who want fewer copies, or fewer hosts, could leave that one alone with it.
    isMendable: () => !isKept && areWhole(isDrained ? 3 : 2),
    awaitRot({ program }, done) {
      rotting = program;
      const end = (): void => {
        if (rotting === program) rotting = undefined;
      };
      done.then(end, end);
    },
    wipe(victim) {
      if (!canLoseVoter(victim) || !isSafeToLose(victim)) return false;
      victim.crash();
      victim.disk.wipe();
      return true;
    },
    join(id) {
      if (id !== founder) world.fault('joined host');
      roster.add(id);
      const clockRate = random.between(0.95, 1.05);
      if (Math.abs(clockRate - 1) > driftNoted) world.fault('drifting clock');
      const each = node(
        { world, network: net },
        id,
        (host) =>
          clusterHost(host, {
            ...{
              everyone: ids,
              roster: roster.of(id),
              isFounder: id === founder,
              parts,
              ring,
              settle,
              judge,
            },
            zone: `z${ids.indexOf(id) % zones}`,
            life: { isFirst: !settled.has(id), ended: async () => void settled.add(id) },
            watch(level, message, fields) {
              const isBroken =
                message.includes('fork') ||
                message === 'a table operation failed' ||
                message.includes(' range');
              if (message === 'split a range') world.fault('split range');
              if (message === 'cleared deleted registers') world.fault('cleared registers');
              if (level === 'error' && isBroken)
                world.fail(new Error(`${id}: ${message} ${String(fields.error ?? '')}`));
            },
            changed(own) {
              world.tell(id, 'has layouts', own.oldest, 'to', own.newest);
              fork.look(id, own);
              settle.look(own);
            },
          }),
        {
          clockRate,
          syncMs: { min: 0.5, max: slowDisks ? 40 : 5, stall },
        },
      );
      nodes.push(each);
      each.start();
    },
    remove() {
      const victim = random.pick(nodes);
      if (isDrained || nodes.length < 4 || !canLoseVoter(victim) || !isSafeToLose(victim)) return false;
      world.fault('removed host');
      expel(victim);
      return true;
    },
    expel,
    isOff: (host) => nodes.every(({ id }) => !roster.of(id).has(host)),
  };
};

/** Does somebody know a layout in which one host alone has what a partition holds? What it rots nobody can mend. */
const someStandAlone = (nodes: readonly Node<ClusterHost>[]): boolean =>
  nodes.some(({ program }) => {
    const ring = program?.calls?.ring;
    return (
      ring !== undefined &&
      Array.from({ length: ring.partitionCount }, (_, partition) => ring.ownerSets(partition))
        .flat()
        .some(({ owners }) => owners.length < 2)
    );
  });

/** The disks that are left without that host. */
const without = (nodes: readonly Node<ClusterHost>[], victim: Node<ClusterHost>) =>
  nodes.filter((other) => other !== victim).map(({ disk }) => disk);

/** Disks of those whom everybody takes for owners of a chunk. A copy elsewhere is of before: it goes when these are heard to have theirs. */
const ownersDisks = (nodes: readonly Node<ClusterHost>[], id: ChunkId, except: Node<ClusterHost>) => {
  const rings = nodes.flatMap(({ program }) => program?.calls?.ring ?? []);
  const isOwner = (host: HostId): boolean =>
    rings.every((ring) => ring.ownerSets(ring.partitionOf(id)).every(({ owners }) => owners.includes(host)));
  return nodes.filter((other) => other !== except && isOwner(other.id)).map(({ disk }) => disk);
};

/** Harm that only disks and clocks come to, and never so much at once that nobody could do without it. */
export const harms = ({ world, nodes, wipe, lie }: Cluster): Record<string, Harm> => {
  const random = world.random.fork();
  const batches = prng(world.seed ^ batchSalt);
  return {
    'lost disk'() {
      const victim = random.pick(nodes);
      if (!wipe(victim)) return undefined;
      return { what: `lost disk of ${victim.id}`, mend: () => victim.start() };
    },
    'bit rot'() {
      const victim = random.pick(nodes);
      const ids = keptOn(victim.disk).filter((name) => isReadable(without(nodes, victim), idOf(name)));
      if (ids.length === 0) return undefined;
      const id = random.pick(ids);
      if (someStandAlone(nodes)) return undefined;
      const isStripe = codeOf(idOf(id)) !== undefined;
      if (!isStripe && !isReadable(ownersDisks(nodes, idOf(id), victim), idOf(id))) return undefined;
      rotCopy(victim.disk, id, random.int(2 ** 16));
      // A bad batch of disks: others go with it, as long as it can be read without them. A stripe cannot do without so many.
      const others = isStripe ? [] : nodes.filter((each) => each !== victim);
      const also = others.flatMap((each) => {
        const name = keptOn(each.disk).find((kept) => idOf(kept) === idOf(id));
        if (!name || !batches.chance(0.4) || !isReadable(ownersDisks(nodes, idOf(id), each), idOf(id)))
          return [];
        rotCopy(each.disk, name, batches.int(2 ** 16));
        return [each.id];
      });
      return { what: `bit rot of ${id.slice(0, 6)} on ${[victim.id, ...also].join(' ')}`, mend() {} };
    },
    lies() {
      const victim = random.pick(nodes);
      lie(victim, true);
      return { what: `${victim.id} lies about content`, mend: () => lie(victim, false) };
    },
    'full disk'() {
      const { id, disk } = random.pick(nodes);
      disk.full = true;
      const mend = (): void => {
        disk.full = false;
      };
      return { what: `full disk of ${id}`, mend };
    },
    'clock jump'() {
      const victim = random.pick(nodes);
      const byMs = Math.round(random.between(-1, 1) * random.pick([100, 10 * secondMs, 3 * hourMs]));
      victim.setClock(byMs);
      return { what: `clock of ${victim.id} wrong by ${byMs} ms`, mend: () => victim.setClock(0) };
    },
  };
};

/** A bit of some rows on one host is another one, and nobody is told. */
export const rowHarms = ({ nodes, isMendable, awaitRot }: Cluster, random: Prng): Record<string, Harm> => ({
  'rotten rows'() {
    const victim = random.pick(nodes);
    const store = victim.program?.calls?.tableStore;
    const [from, to] = [Uint8Array.of(rowKind), Uint8Array.of(rowKind + 1)];
    const rows = [...(store?.range({ from, to }) ?? [])];
    if (!store || rows.length === 0 || !isMendable()) return undefined;
    const chosen = random.sample(rows, pageRows).map(({ key, value }) => {
      const flip = { at: random.int(value.length), mask: 1 << random.int(8) };
      return { key: Uint8Array.from(key), ...flip };
    });
    // In a copy: who has just read the row keeps what it has read.
    const rot = (writer: KeyValueWriter): void => {
      for (const { key, at, mask } of chosen) {
        const [seen, written] = [store.get(key), writer.get(key)];
        if (!seen || !written || Buffer.compare(seen, written) !== 0) continue;
        const bytes = Uint8Array.from(seen);
        bytes[at] = (bytes[at] ?? 0) ^ mask;
        writer.put(key, bytes);
      }
    };
    awaitRot(victim, store.transact(rot));
    return { what: `${chosen.length} rotten rows on ${victim.id}`, mend() {} };
  },
});

/** What people do to a cluster that runs: they change its layout, and upgrade its hosts one after the other. */
export const peopleHarms = (
  { world, nodes, keepAll, mayDrain }: Cluster,
  random: Prng,
): Record<string, Harm> => {
  const wishes = operatorHarms({ world, nodes, random, ringOf: ({ program }) => program?.calls?.ring });
  return {
    ...wishes,
    drain: () => (mayDrain() ? wishes.drain?.() : undefined),
    replicas() {
      // One alone could be left, with a row that it cannot read; of a host that is down nobody knows.
      if (damaged(nodes).length > 0 || nodes.some(({ program }) => !program?.calls)) return undefined;
      keepAll();
      return wishes.replicas?.();
    },
    'version skew'() {
      const victim = random.pick(nodes);
      victim.isNewer = true;
      const mend = (): void => {
        victim.isNewer = false;
      };
      return { what: `${victim.id} runs the next version`, mend };
    },
  };
};

/** Runs until nothing is wrong any more; gives what still is when the time is up. */
export const until = async (world: World, withinMs: number, wrong: () => string[]): Promise<string[]> => {
  const endMs = world.nowMs() + withinMs;
  while (wrong().length > 0 && world.nowMs() < endMs) await world.run(world.nowMs() + secondMs);
  return wrong();
};

export const unsettled = ({ nodes }: Cluster): string[] =>
  nodes.flatMap(({ id, program }) => {
    const layout = program?.calls?.ring.describe();
    return layout?.settled && layout.members.length === nodes.length ? [] : `${id} has not settled`;
  });

/** Starts the founder, then the others, and runs until their layout has settled. */
export const joinAll = async (cluster: Cluster, ids: readonly HostId[]): Promise<void> => {
  for (const some of [ids.slice(0, 1), ids.slice(1)]) {
    for (const id of some) cluster.join(id);
    const left = await until(cluster.world, 5 * minuteMs, () => unsettled(cluster));
    if (left.length > 0) throw new Error(left.join('; '));
  }
};
