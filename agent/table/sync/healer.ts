/**
 * Healing: bringing a partition on this host and on one other owner to the same rows. From the roots down to the
 * leaves only what differs is looked at; then rows are fetched and merged here, and what is newer here is
 * pushed there. Both ends apply the same merge, so it does not matter who began, or if both did.
 *
 *   roots ── nodes ── leaves ── key digests and marks ── fetch ── merge ── push
 */
import type { HostId } from '../../../proto/ids.ts';
import type { NamedRow } from '../../../proto/message/row.ts';
import { mapLimit } from '../../base/map-limit.ts';
import type { Partition } from '../../ring/port.ts';
import {
  healBytesMax,
  healLeavesInFlightMax,
  healPartitionsInFlightMax,
  healPassesMax,
  healRowsMax,
  leafRowsMax,
  rootsMax,
  settlesInFlightMax,
} from '../limits.ts';
import { withCompanions } from '../owner/companions.ts';
import { mergeRows, rowBytes } from '../owner/merge-rows.ts';
import type { OwnerWorld } from '../owner/owner-world.ts';
import { healRoot } from '../owner/tombstones.ts';
import type { Outbox } from '../quorum/outbox.ts';
import { digestBytes } from '../storage/keys.ts';
import { noMark } from '../storage/row.ts';
import { readByDigest, scanLeaf } from '../storage/row-store.ts';
import { childrenOf, differences, fanOut } from '../storage/tree.ts';
import { type Ahead, openAdoption, sourceCheck } from './adoption.ts';

export interface HealerWorld extends OwnerWorld {
  readonly outbox: Outbox;
  /** The layout version that goes with messages. */
  layout(): number;
  /** Runs `work`; a row of that partition that cannot be read is mended (`row-repair.ts`). */
  watch<T>(partition: Partition, work: () => T): T;
  /** A register that an owner could not take a copy of: settle it by a full round. */
  settle(row: NamedRow): Promise<void>;
}

interface Healed {
  /** Rows that came here, and that went there. */
  readonly pulled: number;
  readonly pushed: number;
  /** Registers on which the two did not agree to the last: they have promised more than what they were to take. */
  readonly left: number;
  /** Both had collected as much before: neither had to adopt from the other. */
  readonly isEven: boolean;
}

export interface Healer {
  /** The partitions in which this host and the other differ. */
  compare(peer: HostId, partitions: readonly Partition[]): Promise<readonly Partition[]>;
  /** Afterwards both hold all that either held before. `found` hears of differing rows, `healed` of each done. */
  heal(peer: HostId, partition: Partition, progress?: HealProgress): Promise<Healed>;
  /** Afterwards this host holds all that the other held before, and the other what it held. */
  copy(peer: HostId, partition: Partition, signal: AbortSignal): Promise<void>;
  /** Compares, then heals what differs. */
  healAll(peer: HostId, partitions: readonly Partition[], progress?: HealProgress): Promise<Healed>;
  /** True while `heal` or `copy` runs for the partition. */
  isHealing(partition: Partition): boolean;
}

interface HealProgress {
  found(rows: number): void;
  done(rows: number): void;
  readonly signal?: AbortSignal;
}

const unwatched: HealProgress = { found: () => {}, done: () => {} };

export const healer = (world: HealerWorld): Healer => {
  const { keyValue, outbox } = world;
  const adoption = openAdoption(world);
  const running = new Set<{ readonly partition: Partition }>();

  const differingLeaves = async (
    peer: HostId,
    partition: Partition,
    ahead: Ahead,
  ): Promise<readonly number[]> => {
    const differing = async (level: 0 | 1, index: number): Promise<readonly number[]> => {
      const theirs = await outbox.ask<'nodes'>(peer, world.layout(), {
        ...{ do: 'nodes', partition, level, index, ...sourceCheck(ahead) },
      });
      return differences(childrenOf(keyValue, partition, level, index), theirs).map(
        (child) => index * fanOut + child,
      );
    };
    const nodes = await differing(0, 0);
    return (await Promise.all(nodes.map((node) => differing(1, node)))).flat();
  };

  const theirLeaf = async (
    peer: HostId,
    partition: Partition,
    leaf: number,
    ahead: Ahead,
  ): Promise<ReadonlyMap<string, Uint8Array>> => {
    const marks = new Map<string, Uint8Array>();
    let after: Uint8Array | null = null;
    for (;;) {
      const page: { rows: Uint8Array; complete: boolean } = await outbox.ask<'leaf'>(peer, world.layout(), {
        ...{ do: 'leaf', partition, leaf, after, ...sourceCheck(ahead) },
      });
      const { rows } = page;
      for (let at = 0; at + 2 * digestBytes <= rows.length; at += 2 * digestBytes) {
        after = Uint8Array.from(rows.subarray(at, at + digestBytes));
        marks.set(Buffer.from(after).toString('latin1'), rows.slice(at + digestBytes, at + 2 * digestBytes));
      }
      if (page.complete || rows.length === 0) return marks;
    }
  };

  const myLeaf = (partition: Partition, leaf: number): ReadonlyMap<string, Uint8Array> => {
    const marks = new Map<string, Uint8Array>();
    let after: Uint8Array | null = null;
    for (;;) {
      const { rows, complete } = scanLeaf(keyValue, partition, leaf, after, leafRowsMax);
      for (const [key, mark] of rows) {
        marks.set(key, mark);
        after = Buffer.from(key, 'latin1');
      }
      if (complete) return marks;
    }
  };

  /** Fetches rows by digest and merges them. Gives the registers that could not be taken. */
  const pull = async (
    peer: HostId,
    partition: Partition,
    keys: readonly string[],
    ahead: Ahead,
  ): Promise<NamedRow[]> => {
    const { upTo, cleared } = ahead;
    const how = upTo === undefined ? 'copy' : 'adopted';
    const refusedRows: NamedRow[] = [];
    for (let at = 0; at < keys.length;) {
      const wanted = keys.slice(at, at + healRowsMax).map((key) => Buffer.from(key, 'latin1'));
      const { rows, taken } = await outbox.ask<'fetch'>(peer, world.layout(), {
        ...{ do: 'fetch', partition, keys: wanted, ...sourceCheck(ahead) },
      });
      const { refused } = await mergeRows(world, partition, rows, how, cleared);
      refusedRows.push(...refused.flatMap((index) => rows[index] ?? []));
      at += Math.max(1, taken);
    }
    return refusedRows;
  };

  /** Sends rows by digest, those that are (still) here. Gives the registers that were not taken. */
  const push = async (peer: HostId, partition: Partition, keys: readonly string[]): Promise<NamedRow[]> => {
    const refusedRows: NamedRow[] = [];
    for (let at = 0; at < keys.length;) {
      const rows: NamedRow[] = [];
      for (let bytes = 0; at < keys.length && rows.length < healRowsMax && bytes < healBytesMax; at++) {
        const row = readByDigest(keyValue, partition, Buffer.from(keys[at] ?? '', 'latin1'));
        if (!row) continue;
        for (const each of withCompanions(world.findPlace, keyValue, row)) {
          rows.push(each);
          bytes += rowBytes(each);
        }
      }
      if (rows.length === 0) continue;
      const { refused } = await outbox.ask<'push'>(peer, world.layout(), { do: 'push', partition, rows });
      refusedRows.push(...refused.flatMap((index) => rows[index] ?? []));
    }
    return refusedRows;
  };

  const healLeaf = async (
    peer: HostId,
    partition: Partition,
    leaf: number,
    progress: HealProgress,
    ahead: Ahead,
  ) => {
    const theirs = await theirLeaf(peer, partition, leaf, ahead);
    const mine = myLeaf(partition, leaf);
    const same = (key: string): boolean => {
      const [a, b] = [mine.get(key), theirs.get(key)];
      return a !== undefined && b !== undefined && Buffer.compare(a, b) === 0;
    };
    const here = new Set([...mine.keys()].filter((key) => !same(key)));
    const there = [...theirs.keys()].filter((key) => !same(key));
    const rows = new Set([...here, ...there]).size;
    progress.found(rows);
    await adoption.forget(partition, [...here], theirs, ahead);
    const stuck = await pull(peer, partition, there, ahead);
    // After the merge: of rows that both have, what is here now is the newer one.
    const merged = myLeaf(partition, leaf);
    const news = [...merged.keys()].filter((key) => {
      const [a, b] = [merged.get(key), theirs.get(key)];
      return here.has(key) && a !== undefined && !(b && Buffer.compare(a, b) === 0);
    });
    stuck.push(...(await push(peer, partition, news)));
    progress.done(rows);
    return { pulled: there.length, pushed: news.length, stuck };
  };

  const adopting: typeof adoption.run = async (peer, partition, work) => {
    world.checkReady(partition);
    const run = { partition };
    running.add(run);
    const result = await world
      .watch(partition, () => adoption.run(peer, partition, work))
      .finally(() => running.delete(run));
    // After a split this host's side of the comparison was incomplete.
    world.checkReady(partition);
    return result;
  };
  const heal = async (peer: HostId, partition: Partition, progress = unwatched): Promise<Healed> => {
    const { done, isEven } = await adopting(peer, partition, (ahead) =>
      healUp(peer, partition, progress, ahead),
    );
    return { ...done, isEven };
  };

  const healUp = async (
    peer: HostId,
    partition: Partition,
    progress: HealProgress,
    ahead: Ahead,
  ): Promise<Omit<Healed, 'isEven'>> => {
    let [pulled, pushed, left] = [0, 0, 0];
    for (let pass = 0; pass < healPassesMax; pass++) {
      const stuck: NamedRow[] = [];
      const leaves = await differingLeaves(peer, partition, ahead);
      const parts = await mapLimit(
        leaves,
        healLeavesInFlightMax,
        (leaf) => healLeaf(peer, partition, leaf, progress, ahead),
        progress.signal,
      );
      for (const part of parts) {
        pulled += part.pulled;
        pushed += part.pushed;
        stuck.push(...part.stuck);
      }
      left = stuck.length;
      if (left === 0) break;
      await mapLimit(stuck, settlesInFlightMax, (row) => world.settle(row), progress.signal);
    }
    return { pulled, pushed, left };
  };

  const compare = async (peer: HostId, partitions: readonly Partition[]): Promise<readonly Partition[]> => {
    const differing: Partition[] = [];
    for (let at = 0; at < partitions.length; at += rootsMax) {
      const part = partitions.slice(at, at + rootsMax);
      for (const partition of part) world.checkReady(partition);
      const digests = Buffer.concat(part.map((partition) => healRoot(keyValue, partition)));
      differing.push(
        ...(await outbox.ask<'roots'>(peer, world.layout(), { do: 'roots', partitions: part, digests })),
      );
    }
    return differing.filter((partition) => partitions.includes(partition));
  };

  return {
    compare,
    heal,
    isHealing: (partition) => running.values().some((run) => run.partition === partition),
    async copy(peer, partition, signal) {
      await adopting(peer, partition, async (ahead) => {
        let left = 0;
        const copyLeaf = async (leaf: number): Promise<void> => {
          const theirs = await theirLeaf(peer, partition, leaf, ahead);
          const mine = myLeaf(partition, leaf);
          const keysNotIn = (from: ReadonlyMap<string, Uint8Array>, to: ReadonlyMap<string, Uint8Array>) =>
            [...from]
              .filter(([key, mark]) => Buffer.compare(mark, to.get(key) ?? noMark) !== 0)
              .map(([key]) => key);
          await adoption.forget(partition, keysNotIn(mine, theirs), theirs, ahead);
          const refused = await pull(peer, partition, keysNotIn(theirs, mine), ahead);
          left += refused.length;
        };
        await mapLimit(
          await differingLeaves(peer, partition, ahead),
          healLeavesInFlightMax,
          copyLeaf,
          signal,
        );
        return { left };
      });
    },
    async healAll(peer, partitions, progress = unwatched) {
      const differing = await compare(peer, partitions);
      const parts = await mapLimit(
        differing,
        healPartitionsInFlightMax,
        (partition) => heal(peer, partition, progress),
        progress.signal,
      );
      return {
        pulled: parts.reduce((sum, part) => sum + part.pulled, 0),
        pushed: parts.reduce((sum, part) => sum + part.pushed, 0),
        left: parts.reduce((sum, part) => sum + part.left, 0),
        isEven: parts.every((part) => part.isEven),
      };
    },
  };
};
