/**
 * Moves the rows of wide tables out of the ordinary partitions: freeze, copy, switch, delete the originals.
 * Every step can be repeated, and several hosts may run the steps at once.
 */
import { backoffMs } from '../../base/backoff.ts';
import { mapLimit } from '../../base/map-limit.ts';
import type { Chance, Clock } from '../../runtime/ports.ts';
import type { Entry, Registers } from '../port.ts';
import type { Leaders } from '../registers/leaders.ts';
import { type GroupListWorld, openGroupList } from './list-groups.ts';
import { type Stage, wideFormat } from './stage.ts';

/** Time for the other hosts to learn the format level and finish their writes, which the freeze would fail. */
const drainMs = 1_000;
/** One host moves the rows. If it has not finished by then, a few others join in. */
const helpAfterMs = 30_000;
const retry = { baseMs: 50, capMs: 2_000 };
/** 8 × 32 rows are in flight at most. */
const groupsAtOnce = 8;
const pageRows = 32;

export interface MovingTable<Row = unknown> {
  readonly old: Pick<Registers<Row>, 'range'>;
  /** Must lose against any change made after the switch, however late it arrives. */
  copy(partitionKey: string, entry: Entry<Row>): Promise<void>;
  deleteOld(partitionKey: string, entry: Entry<Row>): Promise<unknown>;
}

export interface MoverWorld extends GroupListWorld {
  readonly leaders: Pick<Leaders, 'of'>;
  readonly clock: Clock;
  readonly chance: Chance;
}

export interface Mover {
  start(): void;
  /** Resolves once `stopping` has ended the work. */
  stopped(): Promise<void>;
  /** True while writes to wide tables have to wait. */
  isMoving(): boolean;
}

export const openMover = (
  world: MoverWorld,
  stage: Stage,
  tables: ReadonlyMap<string, MovingTable>,
): Mover => {
  const { ring, formats, timers, clock, log, stopping } = world;
  const listGroups = openGroupList(world);
  let running: Promise<void> | undefined;
  let isMoving = false;

  const forEachRow = async (action: 'copy' | 'deleteOld'): Promise<void> => {
    await mapLimit(
      await listGroups([...tables.keys()]),
      groupsAtOnce,
      async ({ table: name, partitionKey }) => {
        const table = tables.get(name);
        if (!table) return;
        let after: string | undefined;
        do {
          stopping.throwIfAborted();
          const page = await table.old.range(partitionKey, {
            limit: pageRows,
            ...(after !== undefined && { after }),
          });
          await Promise.all(page.entries.map((entry) => table[action](partitionKey, entry)));
          after = page.more ? page.entries.at(-1)?.sortKey : undefined;
        } while (after !== undefined);
      },
    );
  };

  const move = async (): Promise<void> => {
    const isNewCluster = (await listGroups([...tables.keys()])).length === 0;
    if (!isNewCluster) await timers.sleep(drainMs, stopping);
    await stage.freeze();
    await forEachRow('copy');
    await stage.advance('moved');
    isMoving = false;
    log.info('wide tables are in place');
  };

  const isMover = (waitedMs: number): boolean => {
    const [partition = 0] = ring.partitions;
    return waitedMs < helpAfterMs
      ? world.leaders.of({ partition }) === ring.self
      : ring.owners(partition).includes(ring.self);
  };

  /** Resolves with true when nothing is left to do. */
  const attempt = async (waitedMs: number): Promise<boolean> => {
    const progress = await stage.progress();
    isMoving = progress === undefined;
    if (progress === 'cleaned') return true;
    if (!isMover(waitedMs)) return false;
    if (isMoving) await move();
    await forEachRow('deleteOld');
    await stage.advance('cleaned');
    return true;
  };

  const run = async (): Promise<void> => {
    const startMs = clock.monotonicMs();
    for (let attempts = 0; !stopping.aborted; attempts++)
      try {
        await timers.sleep(backoffMs(attempts, { ...retry, random: world.chance.random }), stopping);
        if (await attempt(clock.monotonicMs() - startMs)) return;
      } catch (error) {
        if (isMoving && !stopping.aborted) log.info('cannot move the wide tables yet', { error });
      }
  };
  const runIfDue = (): void => {
    if (tables.size > 0 && formats.level() >= wideFormat) running ??= run();
  };

  return {
    start() {
      stopping.addEventListener('abort', formats.onChange(runIfDue));
      runIfDue();
    },
    stopped: async () => running,
    isMoving: () => isMoving,
  };
};
