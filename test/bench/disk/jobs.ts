/** Six fio jobs in the order in which a disk ages: filled, read, overwritten at random, and read again. */
import { MiB } from '../../../proto/units.ts';
import { startCeph } from '../ceph.ts';
import type { BenchOptions } from '../main.ts';
import { printTable, round } from '../table.ts';
import { type FioTarget, forSeconds, nbdTarget, runFio } from './fio.ts';
import { startDiskHosts } from './hosts.ts';

const jobsOf = ({ seconds, agingSeconds }: BenchOptions) => {
  const timed = `--time_based ${forSeconds(seconds)}`;
  const stream = `--rw=read --bs=1M --iodepth=8 ${forSeconds(seconds)}`;
  const aging = `--rw=randwrite --bs=4k --iodepth=32 --fsync=32 --time_based ${forSeconds(agingSeconds)}`;
  return [
    { name: '1 MiB write, MB/s', target: 1, options: '--rw=write --bs=1M --iodepth=8 --end_fsync=1' },
    { name: '1 MiB read, fresh, MB/s', target: 1, options: stream },
    { name: '4 KiB random write, depth 32, IOPS', target: 8, options: aging },
    {
      name: '4 KiB write with a flush each, IOPS',
      target: 3,
      options: `--rw=randwrite --bs=4k --fsync=1 ${timed}`,
    },
    {
      name: '4 KiB random read, depth 32, IOPS',
      target: 2,
      options: `--rw=randread --bs=4k --iodepth=32 ${timed}`,
    },
    { name: '1 MiB read after random overwrites, MB/s', target: 0.7, options: stream },
  ];
};

const runJobs = async (options: BenchOptions, target: FioTarget, cpuMs: () => Promise<number>) => {
  const results = [];
  for (const job of jobsOf(options)) {
    const beforeMs = await cpuMs();
    const { iops, megabytesPerSecond, requests, longestMs } = await runFio(target, job.options);
    const cpuMicroseconds = (1000 * ((await cpuMs()) - beforeMs)) / requests;
    results.push({
      speed: job.name.endsWith('IOPS') ? iops : megabytesPerSecond,
      cpuMicroseconds,
      longestMs,
    });
  }
  return results;
};

const onShoal = async (options: BenchOptions) => {
  await using hosts = await startDiskHosts();
  const uri = await hosts.attachNew('disk', options.sizeMiB * MiB);
  return await runJobs(options, nbdTarget(options.sizeMiB, uri), hosts.cpuMs);
};

const onCeph = async (options: BenchOptions) => {
  const { sizeMiB } = options;
  await using ceph = await startCeph();
  await ceph.createImage('disk', sizeMiB);
  const job = ['--ioengine=rbd', '--pool=rbd', '--rbdname=disk', '--clientname=admin'];
  return await runJobs(options, { jobs: [job], sizeMiB, env: ceph.env }, ceph.cpuMs);
};

/** One after the other, so that each has the machine and its page cache to itself. */
export const benchJobs = async (options: BenchOptions): Promise<void> => {
  const own = await onShoal(options);
  const ceph = options.againstCeph ? await onCeph(options) : undefined;
  const rows = jobsOf(options).map(({ name, target }, index) => {
    const [{ speed, cpuMicroseconds, longestMs }, other] = [own[index], ceph?.[index]];
    const beside = other ? [other.speed, speed / other.speed, target, other.cpuMicroseconds] : [];
    return [name, ...[longestMs, cpuMicroseconds, speed, ...beside].map(round)];
  });
  const beside = ceph ? ['Ceph RBD', 'ratio', 'target', "Ceph's CPU µs"] : [];
  printTable([`${options.sizeMiB} MiB disk`, 'longest ms', 'CPU µs', 'shoal', ...beside], rows);
};
