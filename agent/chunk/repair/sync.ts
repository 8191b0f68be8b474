/**
 * The ring's hook: before a layout version counts as settled here, this host holds what it newly owns.
 *
 * Every acknowledged chunk is on a quorum of each older version's owners. A set of owners that meets every quorum
 * has `owners - quorum + 1` members; when so many have shown all their ids of a partition, none that was acknowledged
 * is unknown here. This host counts for itself, and so looks at its own ids too: of a stripe the new version may give it
 * other fragments than it has, and whoever else knows of it may be silent (split seed 180012). The round is repeated
 * until it ends without a gap.
 */
import { ShoalError } from '../../../proto/error.ts';
import type { ChunkId, HostId } from '../../../proto/ids.ts';
import type { DataSize, OwnerSet, Partition, Ring, Syncer } from '../../ring/port.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { comparedOwnersMax, idsPerMessageMax, repairEveryMs } from '../limits.ts';
import type { ChunkFiles } from '../local/chunk-files.ts';
import type { Compare } from './compare.ts';
import { type Forecast, forecast } from './forecast.ts';
import type { Repair } from './repair.ts';
import type { RepairQueue } from './repair-queue.ts';

interface Source {
  readonly partition: Partition;
  readonly sets: readonly OwnerSet[];
  /** If not, what was acknowledged is on a quorum of the new owners already. Their order decides who has which fragment. */
  readonly hasMoved: boolean;
}

export interface ChunkSyncer extends Syncer {
  /** 0 while no sync runs. Undefined while one runs and cannot tell yet. */
  bytesLeft(): number | undefined;
}

export const chunkSyncer = ({
  name,
  runtime,
  ring,
  files,
  compare,
  gaps,
  repair,
  queue,
  held,
}: {
  readonly name: string;
  readonly runtime: Pick<Runtime, 'timers' | 'log'>;
  readonly ring: Ring;
  readonly files: Pick<ChunkFiles, 'removalsDone'>;
  readonly compare: Compare;
  /** What this host has a part of, and should have more of; ascending. Default none. */
  gaps?(): AsyncIterable<ChunkId>;
  readonly repair: Repair;
  readonly queue: RepairQueue;
  held(): DataSize;
}): ChunkSyncer => {
  let running: Forecast | undefined;

  /** Partitions of `layoutVersion` here, with the older live versions that hold their content. */
  const sources = (layoutVersion: number): Source[] => {
    const found: Source[] = [];
    for (let partition = 0; partition < ring.partitionCount; partition++) {
      const sets = ring.ownerSets(partition);
      const wanted = sets.find((set) => set.layoutVersion === layoutVersion);
      const older = sets.filter((set) => set.layoutVersion < layoutVersion);
      if (!wanted?.owners.includes(ring.self) || older.length === 0) continue;
      const hasMoved = older.some(({ owners }) => owners.join() !== wanted.owners.join());
      found.push({ partition, sets: older, hasMoved });
    }
    // In a small cluster a forced removal can shrink a set, and bring no new owner.
    const hosts = new Set(found.flatMap(({ sets }) => sets.flatMap(({ owners }) => owners)));
    return hosts.size > comparedOwnersMax ? found.filter(({ hasMoved }) => hasMoved) : found;
  };

  /** Of what this host knows itself. */
  const fetchOwn = async (
    wanted: readonly Source[],
    fetch: (ids: readonly ChunkId[]) => Promise<void>,
  ): Promise<void> => {
    if (!gaps) return;
    const partitions = new Set(wanted.map(({ partition }) => partition));
    let page: ChunkId[] = [];
    for await (const id of gaps()) {
      if (partitions.has(ring.partitionOf(id))) page.push(id);
      if (page.length < idsPerMessageMax) continue;
      await fetch(page);
      page = [];
    }
    await fetch(page);
  };

  /** Undefined: all is here. Otherwise why not yet. */
  const round = async (layoutVersion: number, signal: AbortSignal): Promise<string | undefined> => {
    // A stray that this version gives back may be on its way out, and must not count as held.
    await files.removalsDone();
    const wanted = sources(layoutVersion);
    const byHost = new Map<HostId, Partition[]>();
    for (const { partition, sets } of wanted)
      for (const host of new Set(sets.flatMap(({ owners }) => owners)))
        if (host !== ring.self) {
          const partitions = byHost.get(host) ?? [];
          byHost.set(host, partitions);
          partitions.push(partition);
        }

    const gained = wanted.filter(({ sets }) => !sets.some(({ owners }) => owners.includes(ring.self)));
    const estimate = forecast((gained.length > 0 ? gained : wanted).map(({ partition }) => partition));
    running = estimate;

    let later = 0;
    const answered = new Set<HostId>([ring.self]);
    const fetch = async (ids: readonly ChunkId[]): Promise<void> => {
      const outcomes = await repair.mend(ids, signal, estimate.fetched);
      const lost = ids.filter((id) => outcomes.get(id) === 'lost');
      // Its owner lists it and cannot read it: no reason to hold the layout up for ever, one to show in `status`.
      if (lost.length > 0) await queue.add(lost, 'missing');
      later += ids.filter((id) => outcomes.get(id) === 'later').length;
    };
    await fetchOwn(wanted, (ids) => {
      estimate.found(ids.length);
      return fetch(ids);
    });
    const fetchListed = (ids: readonly ChunkId[]): Promise<void> => {
      estimate.listed(ids);
      return fetch(ids);
    };
    for (const [host, partitions] of byHost)
      try {
        estimate.begin(partitions);
        await compare(host, partitions, fetchListed, signal);
        estimate.end();
        answered.add(host);
      } catch (thrown) {
        signal.throwIfAborted();
        runtime.log.info('cannot compare chunks with another replica', { host, thrown });
      }
    if (later > 0) return `${later} chunks could not be fetched`;
    const open = wanted.filter(({ sets }) =>
      sets.some(
        ({ owners, quorum }) =>
          owners.filter((host) => answered.has(host)).length < owners.length - quorum + 1,
      ),
    );
    return open.length > 0 ? `${open.length} partitions have too few owners that answer` : undefined;
  };

  return {
    name,
    held,
    progress() {
      const bytes = running?.bytesLeft();
      return bytes === undefined ? undefined : { rows: 0, bytes };
    },
    bytesLeft: () => (running ? running.bytesLeft() : 0),
    async sync(layoutVersion, signal) {
      try {
        for (;;) {
          signal.throwIfAborted();
          if (layoutVersion > ring.newest)
            throw new ShoalError(
              'BAD_REQUEST',
              `Cannot sync layout ${layoutVersion}: ${ring.newest} is the newest`,
            );
          const gap = await round(layoutVersion, signal);
          if (gap === undefined) return;
          runtime.log.info('chunks of the new layout are not all here yet', { layoutVersion, gap });
          await runtime.timers.sleep(repairEveryMs, signal);
        }
      } finally {
        running = undefined;
      }
    },
  };
};
