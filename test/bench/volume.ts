/** fio over NBD on a replicated disk of three hosts, beside qemu-nbd on one local file. */
import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { GiB, MiB } from '../../proto/units.ts';
import { startAgents } from '../disk/agents.ts';
import { nbdUri, runProgram } from '../disk/rig.ts';
import { until } from '../until.ts';
import { sized } from './size.ts';
import { printTable, round } from './table.ts';

const sizeMiB = sized(512, 8);
const busyDisks = sized(20, 2);

const fio = async (uris: string[], options: string) => {
  const common = `--ioengine=nbd --size=${sizeMiB}M --refill_buffers --randrepeat=0 --group_reporting --output-format=json`;
  const jobs = uris.flatMap((uri) => ['--name=job', `--uri=${uri}`]);
  const output = await runProgram('fio', ...`${common} ${options}`.split(' '), ...jobs);
  const { read, write } = JSON.parse(output.slice(output.indexOf('{'))).jobs[0];
  return { iops: read.iops + write.iops, requests: read.total_ios + write.total_ios };
};

const timeMs = async (work: () => Promise<unknown>): Promise<number> => {
  const startMs = performance.now();
  await work();
  return round(performance.now() - startMs);
};

export const benchVolume = async ({ seconds }: { readonly seconds: number }): Promise<void> => {
  await using cluster = await startAgents(3);
  const { agents } = cluster;
  const [first, second] = agents;
  const cpuMs = async () =>
    (await Promise.all(agents.map((agent) => agent.call('usage')))).reduce(
      (sum, each) => sum + each.cpuMs,
      0,
    );
  const create = (id: string, sizeBytes: number, source?: unknown) =>
    first.call('create', { id, projectId: 'bench', sizeBytes, source });

  const [file, socket] = [join(first.dataDir, 'plain.raw'), first.socketOf('plain')];
  await runProgram('qemu-img', 'create', file, `${sizeMiB}M`);
  using _plain = spawn('qemu-nbd', ['--persistent', '--format=raw', `--socket=${socket}`, file]);
  await until('qemu-nbd listens', () => existsSync(socket));
  await create('small', GiB);
  const uri = await first.attach('small');

  const timed = `--time_based --runtime=${Math.ceil(seconds * 1000)}ms`;
  const jobs = {
    '1 MiB write, depth 8': '--rw=write --bs=1M --iodepth=8 --end_fsync=1',
    '4 KiB random write, depth 1, flush each': `--rw=randwrite --bs=4k --fsync=1 ${timed}`,
    '4 KiB random write, depth 32, flush every 32': `--rw=randwrite --bs=4k --iodepth=32 --fsync=32 ${timed}`,
    '4 KiB random read, depth 32': `--rw=randread --bs=4k --iodepth=32 ${timed}`,
    '1 MiB read, depth 8': '--rw=read --bs=1M --iodepth=8',
  };
  const rows = [];
  for (const [name, options] of Object.entries(jobs)) {
    const beforeMs = await cpuMs();
    const { iops, requests } = await fio([uri], options);
    const microseconds = (1000 * ((await cpuMs()) - beforeMs)) / requests;
    rows.push([name, round(iops), round((await fio([nbdUri(socket)], options)).iops), round(microseconds)]);
  }
  printTable(['job', 'IOPS', 'qemu-nbd IOPS', 'CPU of all agents, µs per request'], rows);

  const snapshot = { diskId: 'small', snapshotId: 'base' };
  const figures = [['snapshot in use, ms', await timeMs(() => second.call('snapshot', snapshot))]];
  await second.attach('small', 2, { follow: true });
  figures.push(['hand-over to another host, ms', await timeMs(() => second.attach('small', 2))]);
  for (const gibibytes of [1, 1024]) {
    const id = `clone-${gibibytes}`;
    figures.push([
      `clone to ${gibibytes} GiB, ms`,
      await timeMs(() => create(id, gibibytes * GiB, { snapshot })),
    ]);
    figures.push([`open ${gibibytes} GiB, ms`, await timeMs(() => first.attach(id))]);
  }

  const uris = [];
  while (uris.length < busyDisks) {
    await create(`busy-${uris.length}`, GiB);
    uris.push(await first.attach(`busy-${uris.length}`));
  }
  let residentBytes = 0;
  const sampler = setInterval(async () => {
    residentBytes = Math.max(residentBytes, (await first.call('usage')).residentBytes);
  }, 100);
  await fio(
    uris,
    `--rw=randrw --bssplit=4k/90:256k/10 --iodepth=16 --fsync=32 --time_based --runtime=${Math.ceil(seconds * 3000)}ms`,
  ).finally(() => clearInterval(sampler));
  figures.push([`most memory with ${busyDisks} busy disks, MiB`, round(residentBytes / MiB)]);
  console.log();
  printTable(['figure', 'value'], figures);
};
