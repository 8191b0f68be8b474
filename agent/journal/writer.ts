/**
 * Events on their way to the disk: queued at once, appended in batches, never in the way of the change they tell of.
 */
import type { Log, Timers } from '../runtime/ports.ts';
import { encodeBlock, eventBytes } from './block.ts';
import {
  batchEventsMax,
  blockBytesMax,
  blockEventsMax,
  eventBytesMax,
  gatherMs,
  plainEventBytes,
  queueEventsMax,
  targetLengthMax,
} from './limits.ts';
import type { JournalEvent } from './port.ts';

export type Event = Omit<JournalEvent, 'host'>;

export interface JournalWriter {
  push(fitted: Fitted): void;
  /** Resolves when all that was pushed is on disk or was given up (and logged). */
  flush(): Promise<void>;
}

export interface Fitted {
  readonly event: Event;
  readonly bytes: number;
}

/** At most, of numbers and texts, as nearly all have; undefined for what has to be encoded to be weighed. */
const flatBytes = (detail: object): number | undefined => {
  let bytes = 0;
  for (const [name, value] of Object.entries(detail))
    if (typeof value === 'string') bytes += 3 * (name.length + value.length) + 10;
    else if (typeof value === 'number' || typeof value === 'boolean') bytes += 3 * name.length + 14;
    else return undefined;
  return bytes;
};

/** One that is too large, or cannot be encoded, loses its detail. Only a detail is worth weighing. */
export const trim = (event: Event): Fitted => {
  if (event.target.length > targetLengthMax)
    return trim({ ...event, target: event.target.slice(0, targetLengthMax) });
  const { detail, ...rest } = event;
  const restBytes = plainEventBytes + rest.target.length;
  if (detail === undefined) return { event: rest, bytes: restBytes };
  const flat = restBytes + (flatBytes(detail) ?? Number.POSITIVE_INFINITY);
  if (flat <= eventBytesMax) return { event, bytes: flat };
  try {
    const bytes = eventBytes(event);
    if (bytes <= eventBytesMax) return { event, bytes };
  } catch {
    // As one that is too large.
  }
  return { event: { ...rest, detail: { leftOut: true } }, bytes: restBytes };
};

/**
 * Other hosts ask for each block by itself, prove and store it: events that share a block cost them a tenth.
 * At least one event a block, however large.
 */
const blocksOf = (batch: readonly Fitted[]): Uint8Array[] => {
  const blocks: Event[][] = [];
  let bytes = 0;
  for (const fitted of batch) {
    const last = blocks.at(-1);
    bytes += fitted.bytes;
    if (last && last.length < blockEventsMax && bytes <= blockBytesMax) last.push(fitted.event);
    else {
      blocks.push([fitted.event]);
      ({ bytes } = fitted);
    }
  }
  return blocks.map(encodeBlock);
};

export const journalWriter = (world: {
  readonly log: Log;
  readonly timers: Timers;
  readonly append: (blocks: readonly Uint8Array[]) => Promise<unknown>;
  /** Makes what was appended durable. It reports its own failures. */
  readonly sync: () => Promise<void>;
  /** Events were given up, and appending works again. */
  readonly recovered: (lostCount: number) => void;
}): JournalWriter => {
  const queue: Fitted[] = [];
  let lost = 0;
  let running: Promise<void> | undefined;

  /** Begins with the oldest event in the queue, also while an earlier batch is being written. */
  let gathered = Promise.resolve();
  let hurry = (): void => {};

  /** Events of the same moment go together: an append costs the same for one as for many. A full one waits no more. */
  const gather = (): Promise<void> =>
    new Promise((resolve) => {
      const cancel = world.timers.after(gatherMs, resolve);
      hurry = () => {
        cancel();
        resolve();
      };
    });

  const drain = async (): Promise<void> => {
    while (queue.length > 0) {
      await gathered;
      const batch = queue.splice(0, batchEventsMax);
      try {
        await world.append(blocksOf(batch));
        await world.sync();
        const lostCount = lost;
        lost = 0;
        if (lostCount > 0) world.recovered(lostCount);
      } catch (thrown) {
        lost += batch.length;
        world.log.error('journal events lost', { count: batch.length, lost, error: thrown });
      }
    }
    running = undefined;
  };

  return {
    push(fitted) {
      if (queue.length >= queueEventsMax) {
        lost++;
        if (lost % 1_000 === 1) world.log.error('journal events lost: the disk is behind', { lost });
        return;
      }
      if (queue.length === 0) gathered = gather();
      queue.push(fitted);
      if (queue.length >= batchEventsMax) hurry();
      running ??= drain();
    },
    async flush() {
      while (running) {
        hurry();
        await running;
      }
    },
  };
};
