/** What only operators ask of a ring: to look ahead and back, to hold it, to shape it, and to override its voters. */
import { ShoalError } from '../../proto/error.ts';
import type { HostId } from '../../proto/ids.ts';
import type { Layout, LayoutMember } from '../../proto/message/layout.ts';
import type { HeldZone } from '../../proto/rest/cluster/layout.ts';
import { coalesce } from '../base/coalesce.ts';
import type { Formats } from '../membership/formats.ts';
import { majorityOf, type Voters } from '../register/voters.ts';
import type { Clock, Log } from '../runtime/ports.ts';
import { weighDraft } from './draft-weights.ts';
import { forcedLayout, storesWithout } from './forced.ts';
import { checkPartitionCount } from './growth.ts';
import { acceptorsOf, isMember } from './layout.ts';
import type { History } from './layout-history.ts';
import type { Plan } from './layout-plan.ts';
import {
  type LayoutDescription,
  type LayoutHistoryEntry,
  type LayoutPlanDescription,
  reportHistory,
  reportLayout,
  reportPlan,
} from './layout-report.ts';
import type { LayoutStore } from './layout-store.ts';
import type { Moving, moving } from './moving.ts';
import type { OwnerIndex } from './owner-index.ts';
import type { DataSize } from './port.ts';
import type { WishBook } from './wish-book.ts';
import { drainOf, isDrained, released } from './wishes.ts';

export interface RingOperator {
  describe(): LayoutDescription;
  /** Who votes on the next version. Nobody before a layout is known. */
  voters(): Voters;
  /** What the next version would be, and what it waits for. Throws BUSY before a layout is known. */
  plan(): LayoutPlanDescription;
  /** Newest first, as far back as this host keeps them. */
  history(): readonly LayoutHistoryEntry[];
  /** What this host holds: an estimate. */
  held(): DataSize;
  /** What it has yet to fetch; null: nothing, or not known. */
  moving(): Moving | null;

  /**
   * The wishes: confirmed when a majority of the layout's voters has them on disk, kept over restarts of all hosts.
   * `by`: who asks, for people. All throw BUSY before a layout is known, QUORUM_MISSED when the majority is not there.
   *
   * Paused: no version is agreed but by force, and nothing is copied for one that settles.
   */
  pause(paused: boolean, by: string): Promise<void>;
  /** Copies of everything, 1 to 7; fewer while fewer hosts store. Throws BAD_REQUEST. */
  setReplicas(replicas: number, by: string): Promise<void>;
  /**
   * Raises the partition count, which otherwise follows the number of hosts. Throws BAD_REQUEST for a count that is not
   * possible, and CONFLICT before all hosts are upgraded.
   */
  setPartitions(count: number, by: string): Promise<void>;
  /** The host takes no new load and leaves the next layout, unless it is retained; it serves on. `false` takes it back. */
  drain(host: HostId, drained: boolean, by: string): Promise<void>;
  /** The drained hosts that keep their replicas, because too few other hosts could take them. */
  retained(): readonly HostId[];
  /** Lets a drained host leave the layout even if that costs a replica. False if it is not drained. */
  release(host: HostId, by: string): Promise<boolean>;
  /**
   * Removes a host, without the vote of the acceptors where too few of them are there. Older owner
   * sets then count without it: what only that host held is given up. Throws NOT_FOUND, CONFLICT.
   */
  force(removeHost: HostId): Promise<void>;
  /** Throws CONFLICT if force would leave no host with storage. */
  checkForce(removeHost: HostId): void;
}

const replicasMost = 7;

export const ringOperator = (world: {
  readonly self: HostId;
  readonly log: Log;
  readonly clock: Pick<Clock, 'wallMs'>;
  readonly store: LayoutStore;
  /** By vote, as any other; undefined where too few vote. */
  agreeSoon(previous: Layout, next: Layout): Promise<Layout | undefined>;
  readonly index: OwnerIndex;
  readonly wishes: WishBook;
  readonly formats: Formats;
  readonly moving: ReturnType<typeof moving>;
  isRostered(host: HostId): boolean;
  history(): History;
  newest(): Layout | undefined;
  planNext(newest: Layout): Plan;
  heldZones(newest: Layout): HeldZone[];
  /** Takes a version over without votes; false when another one came first. */
  impose(layout: Layout): Promise<boolean>;
}): RingOperator => {
  const { self, index, wishes } = world;
  /** Hosts that only older live versions have. They still hold their data. */
  const leavingHosts = (newest: Layout): LayoutMember[] => {
    const members = world.history().live.flatMap((layout) => layout.members);
    return [...new Map(members.map((member) => [member.hostId as HostId, member]))]
      .filter(
        ([host, { capacityBytes }]) => capacityBytes > 0 && !isMember(newest, host) && world.isRostered(host),
      )
      .map(([, member]) => member);
  };
  const checkForce = (removeHost: HostId): void => {
    const newest = world.newest();
    if (newest && !storesWithout(newest, removeHost) && leavingHosts(newest).length === 0)
      throw new ShoalError(
        'CONFLICT',
        'Cannot force the host out: no other host holds the data. Start it, or restore a backup if its data is lost',
      );
  };
  /** Somebody who asks twice is told of one version. */
  const force = coalesce(async (name: string): Promise<void> => {
    const removeHost = name as HostId;
    for (let isFirst = true; ; isFirst = false) {
      const newest = world.newest();
      const { live } = world.history();
      const isLive = live.some((layout) => isMember(layout, removeHost));
      const isOut = !isLive || live.at(-1)?.forced.includes(removeHost);
      if (isOut && (isLive || !isFirst)) return;
      if (!newest || !isLive)
        throw new ShoalError('NOT_FOUND', `Cannot force "${removeHost}" out: it is not in the layout`);
      if (removeHost === self)
        throw new ShoalError('CONFLICT', `Cannot force "${removeHost}" out: it is this host`);
      checkForce(removeHost);
      const proposal = { atMs: world.clock.wallMs(), by: self };
      const layout = forcedLayout(
        newest,
        removeHost,
        proposal,
        leavingHosts(newest),
        index.assignment(newest.version),
      );
      // Others may be removing the host in the ordinary way just now: two versions of one number would part the cluster.
      const agreed = await world.agreeSoon(newest, layout);
      if (!agreed && world.newest() !== newest) continue;
      const isForced = !agreed || agreed.forced.includes(removeHost);
      if (isForced)
        world.log.error('layout FORCED by an operator: data that only the removed host held is lost', {
          version: layout.version,
          removeHost,
        });
      if (!(await world.impose(agreed ?? layout)))
        throw new ShoalError(
          'CONFLICT',
          `Cannot force "${removeHost}" out: the layout changed meanwhile. Repeat the command with this id`,
        );
      if (isForced) return;
    }
  });

  return {
    describe() {
      const newest = world.newest();
      const heldZones = newest ? world.heldZones(newest) : [];
      return { ...reportLayout(world.history(), index, wishes.held, world.moving.now), heldZones };
    },
    voters() {
      const newest = world.newest();
      return majorityOf(newest ? acceptorsOf(newest) : []);
    },
    plan() {
      const newest = world.newest();
      const before = newest && index.assignment(newest.version);
      if (!newest || !before)
        throw new ShoalError('BUSY', 'Cannot plan a layout: this host has not received one yet');
      const plan = world.planNext(newest);
      const { draft } = plan;
      const isPossible = draft?.members.some(({ capacityBytes }) => capacityBytes > 0);
      const balanced = draft && isPossible ? weighDraft(newest, draft, before) : undefined;
      return reportPlan(newest, before, plan, balanced);
    },
    history: () => reportHistory(world.store.kept(), world.history().live[0]?.version ?? 0),
    held: () => world.moving.held,
    moving: () => world.moving.now,
    pause: (paused, by) => wishes.wish('paused', Number(paused), by),
    async setReplicas(replicas, by) {
      if (!Number.isInteger(replicas) || replicas < 1 || replicas > replicasMost)
        throw new ShoalError(
          'BAD_REQUEST',
          `Cannot keep ${replicas} replicas: give a whole number from 1 to ${replicasMost}`,
        );
      await wishes.wish('replicas', replicas, by);
    },
    async setPartitions(count, by) {
      world.formats.require('partitionGrowth', 'raise the partition count');
      const newest = world.newest();
      if (newest) checkPartitionCount(newest, count);
      await wishes.wish('partitionBits', Math.log2(count), by);
    },
    drain: (host, drained, by) => wishes.wish(drainOf(host), Number(drained), by),
    retained() {
      const newest = world.newest();
      return newest ? world.planNext(newest).retained : [];
    },
    async release(host, by) {
      if (!isDrained(wishes.held, host) || !world.formats.has('retainedReplicas')) return false;
      if (wishes.held[drainOf(host)]?.value !== released) await wishes.wish(drainOf(host), released, by);
      return true;
    },
    force,
    checkForce,
  };
};
