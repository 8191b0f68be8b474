/** For background work that goes through the records of all projects: however many they are, requests keep most of the host's time. */
import type { Timers } from '../../runtime/ports.ts';

export const batchRecords = 100;
const pauseMs = 50;

/** Pauses after each batch of records. Throws when `signal` aborts a pause. */
export async function* paced<Item>(
  timers: Pick<Timers, 'sleep'>,
  source: AsyncIterable<Item>,
  signal?: AbortSignal,
): AsyncGenerator<Item, void> {
  let count = 0;
  for await (const item of source) {
    yield item;
    if (++count % batchRecords === 0) await timers.sleep(pauseMs, signal);
  }
}
