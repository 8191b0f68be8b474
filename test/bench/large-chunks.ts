/**
 * Scrub and repair of 4 MiB chunks on an idle cluster, beside what `dd` gets from the same disk past the page cache.
 * Repair fills a second host. Both hosts share this machine's disk and cores, so its limit is a copy from the disk to itself.
 */
import { execFileSync } from 'node:child_process';
import { readdirSync, rmSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { chunkBytesMax } from '../../agent/chunk/limits.ts';
import { hostArguments, runAgentCommand, startAgent } from '../../cli/dev/agent-process.ts';
import { ensureRehearsal, openRehearsal } from '../../cli/dev/rehearsal.ts';
import { minuteMs, secondMs } from '../../proto/units.ts';
import { type Cluster, startCluster } from './cluster.ts';
import { containerFolderOf } from './fill/containers.ts';
import { fillFirstHost, json, scrubbedPerSecond, secondsOf, stateOf } from './filled-host.ts';
import { share } from './rate.ts';
import { printTable, round } from './table.ts';

const pollMs = 200;
/** Of each measurement. A slower disk gives the rate up to then. */
const secondsMax = 120;

const dd = (...operands: string[]): unknown =>
  execFileSync('dd', [`bs=${chunkBytesMax}`, 'status=none', ...operands]);

/** In bytes per second. Leaves none of the containers in the page cache. */
const diskRates = async (dataDir: string): Promise<{ readonly read: number; readonly copy: number }> => {
  const paths = readdirSync(containerFolderOf(dataDir)).map((name) => join(containerFolderOf(dataDir), name));
  const bytes = paths.reduce((sum, path) => sum + statSync(path).size, 0);
  const rateOf = async (work: (path: string, at: number) => unknown): Promise<number> =>
    bytes / (await secondsOf(async () => paths.forEach(work)));
  for (const path of paths) dd(`if=${path}`, 'iflag=nocache', 'count=0');
  const read = await rateOf((path) => dd(`if=${path}`, 'iflag=direct', 'of=/dev/null'));
  const copyOf = (at: number): string => join(dataDir, `copy-${at}`);
  const copy = await rateOf((path, at) =>
    dd(`if=${path}`, 'iflag=direct', `of=${copyOf(at)}`, 'oflag=direct', 'conv=fdatasync'),
  );
  for (const at of paths.keys()) rmSync(copyOf(at));
  execFileSync('sync', ['--file-system', dataDir]);
  return { read, copy };
};

/** In bytes per second, from the last look before the first chunk arrives. */
const repairRate = async (cluster: Cluster, bytes: number): Promise<number> => {
  const directory = dirname(cluster.directories[0]);
  const rehearsal = ensureRehearsal(directory, { hosts: 2, port: openRehearsal(directory).hosts[0].port });
  const added = rehearsal.hosts[1];
  const { token } = await json(cluster, 'invite');
  await runAgentCommand(['join', token, ...hostArguments(rehearsal, added)]);
  const started = startAgent(added);
  const giveUpMs = performance.now() + 5 * minuteMs;
  for (let sinceMs = performance.now(); ; await sleep(pollMs)) {
    const repaired = (await stateOf(cluster, 'repair', added))?.repairedBytes ?? 0;
    const seconds = (performance.now() - sinceMs) / secondMs;
    if (repaired >= bytes || (repaired > 0 && seconds > secondsMax))
      return started.then(() => repaired / seconds);
    if (repaired > 0) continue;
    sinceMs = performance.now();
    if (sinceMs > giveUpMs) throw new Error('the second host has repaired nothing');
  }
};

export const benchLargeChunks = async (bytes: number): Promise<void> => {
  const count = Math.ceil(bytes / chunkBytesMax);
  await using cluster = await startCluster(1);
  const host = await fillFirstHost(cluster, count, chunkBytesMax);
  const disk = await diskRates(host.dataDir);
  await startAgent(host);
  const scrub = chunkBytesMax * (await scrubbedPerSecond(cluster, host, secondsMax));
  const repair = await repairRate(cluster, count * chunkBytesMax);
  const line = (what: string, rate: number, limit: number) => [
    what,
    round(rate / 1e6),
    round(limit / 1e6),
    share(rate, limit),
  ];
  printTable(
    [`${count} chunks of 4 MiB`, 'MB/s', 'disk, MB/s', 'of the disk'],
    [line('scrub, beside a read', scrub, disk.read), line('repair, beside a copy', repair, disk.copy)],
  );
  console.log('target: at least half of the disk');
};
