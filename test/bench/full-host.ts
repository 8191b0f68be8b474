/**
 * One real agent with 1 and with 10 million chunks of 64 bytes, each with its reference row. They show the cost of a chunk
 * apart from its bytes; `large-chunks.ts` shows that of the bytes. The first host is also filled with as many containers as
 * one of 200 TB has. The page cache is warm as far as memory allows.
 */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { census } from '../../agent/chunk/local/census.ts';
import { openChunkFiles } from '../../agent/chunk/local/chunk-files.ts';
import { compareWith } from '../../agent/chunk/repair/compare.ts';
import { askOver } from '../../agent/chunk/replica/ask.ts';
import { serveOwner } from '../../agent/chunk/replica/serve-owner.ts';
import { defaultSettings } from '../../agent/ring/settings.ts';
import { systemRuntime } from '../../agent/runtime/system/runtime.ts';
import { openKeyValue } from '../../agent/store/lmdb-key-value.ts';
import { sub } from '../../agent/store/namespace.ts';
import { pidOf, startAgent, stopAgent } from '../../cli/dev/agent-process.ts';
import { KiB, MiB, secondMs } from '../../proto/units.ts';
import { startCluster } from './cluster.ts';
import { containerFolderOf } from './fill/containers.ts';
import { fillFirstHost, scrubbedPerSecond, secondsOf } from './filled-host.ts';
import { benchLargeChunks } from './large-chunks.ts';
import type { BenchOptions } from './main.ts';
import { sized } from './size.ts';
import { printTable, round } from './table.ts';
import { quantile } from './times.ts';

const chunkBytes = 64;
const manyContainers = 200_000;
/** Start-up and the comparison are the median of this many. */
const repeats = sized(3, 1);

const anonymousMiB = (pid: number | null): number =>
  (Number(/^RssAnon:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) * KiB) / MiB;

/** Both sides of a comparison of all partitions, one after the other over the stopped host's index. No network is between them. */
const compareSeconds = async (dataDir: string, count: number): Promise<number> => {
  const store = openKeyValue({ directory: join(dataDir, 'rows') });
  try {
    const files = await openChunkFiles(
      { ...systemRuntime({ level: 'error' }), store: sub(store, 'chunks') },
      { directories: [join(dataDir, 'chunks')], reserveBytes: 0 },
    );
    if (files.held().chunks !== count)
      throw new Error(`the host holds ${files.held().chunks} of ${count} chunks`);
    const ring = { splits: 0, partitionCount: 2 ** defaultSettings.partitionBits };
    const handlers = new Map();
    const rpc = {
      handle: (method, handler) => handlers.set(method, handler),
      request: (to, method, body) => handlers.get(method)(to, body),
    };
    const held = census({ files, ring });
    serveOwner({ rpc, of: 'chunk', ring, files, census: held });
    const compare = compareWith({ ask: askOver(rpc), digest: held.digest, files, ring });
    const partitions = Array.from({ length: ring.partitionCount }, (_, partition) => partition);
    const differs = () => Promise.reject(new Error('a host differs from itself'));
    return await secondsOf(() => compare('other', partitions, differs, new AbortController().signal));
  } finally {
    await store.close();
  }
};

const measure = async (
  count: number,
  seconds: number,
  perContainer?: number,
): Promise<Record<string, number>> => {
  await using cluster = await startCluster(1);
  const startMs = performance.now();
  const host = await fillFirstHost(cluster, count, chunkBytes, perContainer);
  const filled = (performance.now() - startMs) / secondMs;
  const [starts, comparisons]: number[][] = [[], []];
  for (let repeat = 0; repeat < repeats; repeat++)
    comparisons.push(await compareSeconds(host.dataDir, count));
  starts.push(await secondsOf(() => startAgent(host)));
  const scrubbed = await scrubbedPerSecond(cluster, host, seconds);
  const memory = anonymousMiB(pidOf(host));
  while (starts.length < repeats) {
    await stopAgent(host);
    starts.push(await secondsOf(() => startAgent(host)));
  }
  const stop = await secondsOf(() => stopAgent(host));
  return {
    chunks: count,
    containers: readdirSync(containerFolderOf(host.dataDir)).length,
    'fill, s': filled,
    'store, MiB': (statSync(join(host.dataDir, 'rows', 'data.mdb')).blocks * 512) / MiB,
    'start, s': quantile(starts, 0.5),
    'stop, s': stop,
    'memory, MiB': memory,
    'comparison, ms': quantile(comparisons, 0.5) * secondMs,
    'scrubbed/s': scrubbed,
  };
};

export const benchFullHost = async ({ seconds, chunks, sizeMiB }: BenchOptions): Promise<void> => {
  const results: Record<string, number>[] = [];
  for (const count of chunks) results.push(await measure(count, 4 * seconds));
  const [first, last] = [results[0], results.at(-1)];
  if (first && last) {
    const spread = await measure(first.chunks, 4 * seconds, Math.ceil(first.chunks / manyContainers));
    const rows = Object.keys(first).map((name) => [
      name,
      ...[...results.map((result) => result[name]), last[name] / first[name], spread[name]].map(round),
    ]);
    printTable(['', ...chunks.map(() => ''), 'last / first', 'many containers'], rows);
    console.log('targets: start, memory and comparison grow at most 1.5 times; scrub holds its rate');
  }
  await benchLargeChunks(sizeMiB * MiB);
};
