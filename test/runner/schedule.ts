/** Which test files share a process, in which order they start, and how many run at once. */
import { type Cost, isSlow } from './costs.ts';

export interface Batch {
  readonly files: readonly string[];
  /** How many of the machine's slots it occupies. */
  readonly slots: number;
}

/** Quick files wait for sockets and timers about half of the time. */
export const slotsPerCore = 2;
/** A slow file that uses more cores than this on average needs two in its busy phases. */
const lightCoresMax = 0.6;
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

/** The quick files of a module share a process, and each slow file has its own. Among equals, the longest is first. */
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
    return { files: [file], slots: (cpuSeconds > lightCoresMax * wallSeconds ? 2 : 1) * slotsPerCore };
  });
  const seconds = (batch: Batch) => batch.files.reduce((sum, file) => sum + costOf(file).wallSeconds, 0);
  return [...quick, ...slow].sort((a, b) => a.slots - b.slots || seconds(b) - seconds(a));
};

/** Starts the batches in order, each when its slots are free. One that needs more than there are runs alone. */
export const runInSlots = async (
  batches: readonly Batch[],
  slots: number,
  run: (batch: Batch) => Promise<void>,
) => {
  const running = new Set<Promise<void>>();
  let free = slots;
  for (const batch of batches) {
    while (running.size > 0 && free < batch.slots) await Promise.race(running);
    free -= batch.slots;
    const ended = run(batch).finally(() => {
      free += batch.slots;
      running.delete(ended);
    });
    running.add(ended);
  }
  await Promise.all(running);
};
