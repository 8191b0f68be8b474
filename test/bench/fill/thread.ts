/** One thread's share of a step of `fill-host.ts`. */
import { workerData } from 'node:worker_threads';
import { openBulkStore } from './bulk-store.ts';
import { nameChunks } from './made-chunks.ts';
import { fillRows } from './reference-rows.ts';

const { job, chunks, dataDir, stamp, thread, threads } = workerData;
if (job === 'names') {
  const [from, to] = [thread, thread + 1].map((each) => Math.floor((chunks.count * each) / threads));
  nameChunks(chunks, from, to);
} else {
  const store = openBulkStore(dataDir);
  await fillRows(store, chunks, { stamp, first: thread, step: threads });
  await store.close();
}
