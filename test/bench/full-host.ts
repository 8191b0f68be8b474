/**
 * One real agent with 100,000 and with 1,000,000 chunks, each with its reference row: start-up time, memory, scrub, a
 * walk over all names, and how fast a second host that has only the rows copies the chunks. They have 64 bytes, so the rates are the
 * fixed cost of a chunk; with large chunks the throttles of scrub and repair decide. The page cache is warm.
 */
import { globSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { census } from '../../agent/chunk/disk/census.ts';
import { openChunkFiles } from '../../agent/chunk/disk/chunk-files.ts';
import { partitionOf } from '../../agent/ring/partition.ts';
import { systemRuntime } from '../../agent/runtime/system/runtime.ts';
import { hostArguments, pidOf, runAgentCommand, startAgent, stopAgent } from '../../cli/dev/agent-process.ts';
import { ensureRehearsal, openRehearsal } from '../../cli/dev/rehearsal.ts';
import { KiB, MiB, secondMs } from '../../proto/units.ts';
import { until } from '../until.ts';
import { type Cluster, startCluster } from './cluster.ts';
import { chunkFolderOf, chunkIds, fillChunks, fillRows } from './fill-host.ts';
import type { BenchOptions } from './main.ts';
import { sized } from './size.ts';
import { printTable, round } from './table.ts';

const sizes = sized([100_000, 1_000_000], [200]);
const runtime = systemRuntime({ level: 'error' });

const secondsOf = async (work: () => Promise<unknown>): Promise<number> => {
  const startMs = performance.now();
  await work();
  return (performance.now() - startMs) / secondMs;
};

const anonymousMiB = (pid: number | null): number =>
  (Number(/^RssAnon:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) * KiB) / MiB;

/** What each side of a comparison does. */
const walkSeconds = async (dataDir: string): Promise<number> => {
  const files = await openChunkFiles(runtime, { directories: [join(dataDir, 'chunks')], reserveBytes: 0 });
  const ring = { splits: 0, partitionOf: (id: string) => partitionOf(id, 8) };
  return secondsOf(() => census({ clock: runtime.clock, files, ring }).digests(true));
};

const json = async (cluster: Cluster, ...words: string[]) =>
  JSON.parse(await cluster.shoal(...words, '--output', 'json'));

/** The first scrub starts with the agent. */
const scrubbedPerSecond = async (cluster: Cluster): Promise<number> => {
  const [{ state }] = await json(cluster, 'scrub', 'status');
  return state.bytes > 0 ? (state.bytesPerSecond * state.chunks) / state.bytes : 0;
};

/** The seconds until the first chunk arrives, and the chunks per second from then on. */
const timeRepair = async (
  cluster: Cluster,
  seconds: number,
  addRows: (dataDir: string) => Promise<void>,
): Promise<number[]> => {
  const directory = dirname(cluster.directories[0]);
  const rehearsal = ensureRehearsal(directory, { hosts: 2, port: openRehearsal(directory).hosts[0].port });
  const added = rehearsal.hosts[1];
  const { token } = await json(cluster, 'invite');
  await runAgentCommand(['join', token, ...hostArguments(rehearsal, added)]);
  await addRows(added.dataDir);
  await startAgent(added);
  const copied = (): number => globSync(`${chunkFolderOf(added.dataDir)}/*/*`).length;
  const firstAfter = await secondsOf(() => until('the first chunk is copied', () => copied() > 0));
  const before = copied();
  await sleep(seconds * secondMs);
  return [firstAfter, (copied() - before) / seconds];
};

const measure = async (chunks: number, seconds: number): Promise<number[]> => {
  await using cluster = await startCluster(1);
  const [host] = openRehearsal(dirname(cluster.directories[0])).hosts;
  const [{ hostId }] = await json(cluster, 'dev', 'status');
  await stopAgent(host);
  const [ids, stamp] = [chunkIds(chunks), { wallMs: Date.now(), count: 0, host: hostId }];
  const addRows = (dataDir: string): Promise<void> => fillRows(dataDir, ids, stamp);
  fillChunks(host.dataDir, ids);
  await addRows(host.dataDir);
  const rowBytes = statSync(join(host.dataDir, 'rows', 'data.mdb')).blocks * 512;
  const walk = await walkSeconds(host.dataDir);
  const start = await secondsOf(() => startAgent(host));
  await sleep(seconds * secondMs);
  const scrubbed = await scrubbedPerSecond(cluster);
  const memory = anonymousMiB(pidOf(host));
  const copied = await timeRepair(cluster, seconds, addRows);
  return [
    chunks,
    ...[start, memory, anonymousMiB(pidOf(host)), rowBytes / MiB, walk, scrubbed, ...copied].map(round),
  ];
};

export const benchFullHost = async ({ seconds }: BenchOptions): Promise<void> => {
  const head = [
    'chunks',
    'start, s',
    'MiB',
    'MiB in repair',
    'rows, MiB',
    'walk, s',
    'scrubbed/s',
    'first repair, s',
    'repaired/s',
  ];
  for (const chunks of sizes) printTable(head, [await measure(chunks, 4 * seconds)]);
};
