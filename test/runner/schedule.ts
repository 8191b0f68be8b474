/** Which test files share a process, in which order they start, and how many run at once. */
import { type Cost, isSlow } from './costs.ts';

export interface Batch {
  readonly files: readonly string[];
  /** How many of the machine's slots it occupies. */
  readonly slots: number;
}

/** Quick files wait for sockets and timers about half of the time. */
export const slotsPerCore = 2;
/** A file's load is an average. The cores stay busy through its quiet phases only if they are a little overbooked. */
const overbooking = 1.2;
/** Bounds the clusters that run at once. A recorded cost also lacks the processes that end with their PID namespace. */
const slowSlotsMin = 1;
/** A longer batch would still run when all others have ended. */
const batchSecondsMax = 120;

/** Cuts a list into consecutive parts of at most `secondsMax`. A longer file is a part of its own. */
const cutByTime = (files: readonly string[], costOf: (file: string) => Cost, secondsMax: number) => {
  const parts: string[][] = [];
  let seconds = Number.POSITIVE_INFINITY;
  for (const file of files) {
    if (seconds + costOf(file).wallSeconds > secondsMax) {
      parts.push([]);
      seconds = 0;
    }
    parts.at(-1).push(file);
    seconds += costOf(file).wallSeconds;
  }
  return parts;
};

/** The quick files of a module share a process, and each slow file has its own. Quick ones come first, and of each kind the longest. */
export const planBatches = (files: readonly string[], costOf: (file: string) => Cost): Batch[] => {
  const modules = Map.groupBy(
    files.filter((file) => !isSlow(file)),
    (file) => file.split('/')[1],
  );
  const quick = [...modules.values()]
    .flatMap((own) => cutByTime(own, costOf, batchSecondsMax))
    .map((part) => ({ files: part, slots: 1 }));
  const slow = files.filter(isSlow).map((file) => {
    const { cpuSeconds, wallSeconds } = costOf(file);
    return { files: [file], slots: Math.max(slowSlotsMin, (slotsPerCore * cpuSeconds) / wallSeconds) };
  });
  const seconds = (batch: Batch) => batch.files.reduce((sum, file) => sum + costOf(file).wallSeconds, 0);
  return [quick, slow].flatMap((kind) => kind.sort((a, b) => seconds(b) - seconds(a)));
};

/**
 * Starts each batch in turn, when it fits. One that needs more slots than there are runs alone. If light batches filled
 * the gaps, no gap would grow large enough for a heavy one, and the longest would start last.
 */
export const runInSlots = async (
  batches: readonly Batch[],
  slots: number,
  run: (batch: Batch) => Promise<void>,
) => {
  const waiting = new Set(batches);
  const running = new Map<Batch, Promise<unknown>>();
  while (waiting.size + running.size > 0) {
    for (const batch of waiting) {
      const used = running.keys().reduce((sum, each) => sum + each.slots, batch.slots);
      if (running.size > 0 && used > overbooking * slots) break;
      waiting.delete(batch);
      running.set(
        batch,
        run(batch).then(() => running.delete(batch)),
      );
    }
    await Promise.race(running.values());
  }
};
