/** Backups of a volume on three hosts to a directory, beside restic on a file with the same content. */
import { mkdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { GiB, MiB } from '../../proto/units.ts';
import { folderBytes, mustRun, serveVolume, writeRandom } from '../backup/served-volume.ts';
import { startCloud } from '../e2e/cloud.ts';
import { lacking } from '../skip.ts';
import { measureFirstBoot } from './backup-boot.ts';
import type { BenchOptions } from './main.ts';
import { printTable, round } from './table.ts';

/** Ways to change 1 % of a disk. */
const patterns = [
  { name: 'in one piece', job: { rw: 'write', bs: '64k' } },
  { name: 'in 64 KiB pieces', job: { rw: 'randwrite', bs: '64k' } },
  { name: 'in 4 KiB pieces', job: { rw: 'randwrite', bs: '4k' } },
];

const memoryMiBOf = (pid) =>
  /^RssAnon:\s*(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1] / 1_024;

/** The time of the whole command, and how much the folder grew. */
const measure = async (folder: string, work: () => Promise<unknown>) => {
  const before = folderBytes(folder);
  const startMs = performance.now();
  await work();
  return { seconds: (performance.now() - startMs) / 1_000, bytes: folderBytes(folder) - before };
};

const measureRuns = async (cloud, sizeMiB: number, tiny: boolean) => {
  const [target, repository, file] = ['target', 'restic', 'disk.raw'].map((name) =>
    join(cloud.directory, name),
  );
  const pids = (await cloud.hosts()).map(({ pid }) => pid);
  const restic = (...args) =>
    mustRun('restic', ['--repo', repository, ...args], {
      RESTIC_PASSWORD: 'bench',
      RESTIC_CACHE_DIR: join(cloud.directory, 'restic-cache'),
    });
  mkdirSync(target);
  await cloud.shoalOk('backup', 'target', 'add', 'bench', '--url', target, '--key-file', `${target}.key`);
  // Nothing is pruned, so the folder grows by what is sent.
  await cloud.shoalOk('backup', 'target', 'set', 'bench', '--keep-last', '100');
  await restic('init');

  const backUp = async () => {
    const beforeMiB = Math.max(...pids.map(memoryMiBOf));
    let peakMiB = beforeMiB;
    const sampling = setInterval(() => {
      peakMiB = Math.max(peakMiB, ...pids.map(memoryMiBOf));
    }, 50);
    const run = await measure(target, () => cloud.shoalOk('backup', 'run', '--wait')).finally(() =>
      clearInterval(sampling),
    );
    return { ...run, beforeMiB, peakMiB };
  };
  const addVolume = async (name: string, mib: number) => {
    await cloud.shoalOk('volume', 'create', name, '--size', String(Math.ceil((mib * MiB) / GiB)), '--wait');
    return serveVolume(cloud.directory, name);
  };
  const memoryRow = (mib, { beforeMiB, peakMiB }) => [
    `${mib} MiB`,
    `${round(beforeMiB)} MiB`,
    `${round(peakMiB)} MiB`,
  ];
  const comparedRow = (name, changedBytes, ours, theirs) => [
    ...[
      name,
      `${round(ours.bytes / MiB)} MiB`,
      changedBytes ? round(ours.bytes / changedBytes) : '',
      `${round(ours.seconds)} s`,
    ],
    ...[
      `${round(theirs.bytes / MiB)} MiB`,
      `${round(theirs.seconds)} s`,
      round(theirs.seconds / ours.seconds),
    ],
  ];
  const resticBackUp = () => measure(repository, () => restic('backup', '--quiet', file));

  const smallMiB = Math.ceil(sizeMiB / 4);
  {
    await using small = await addVolume('small', smallMiB);
    await writeRandom(small.uri, 1, { size: `${smallMiB}M` });
  }
  const memory = [memoryRow(smallMiB, await backUp())];
  await cloud.shoalOk('volume', 'delete', 'small');

  await using volume = await addVolume('large', sizeMiB);
  const writeBoth = async (seed, job) => {
    for (const where of [volume.uri, file]) await writeRandom(where, seed, { size: `${sizeMiB}M`, ...job });
  };
  await writeBoth(2, {});
  const first = await backUp();
  memory.push(memoryRow(sizeMiB, first));
  const runs = [comparedRow('first', sizeMiB * MiB, first, await resticBackUp())];
  const changedBytes = Math.ceil((sizeMiB * MiB) / 100 / 65_536) * 65_536;
  for (const [index, { name, job }] of patterns.slice(0, tiny ? 1 : undefined).entries()) {
    await writeBoth(3 + index, { ...job, io_size: changedBytes });
    runs.push(comparedRow(`1 % changed, ${name}`, changedBytes, await backUp(), await resticBackUp()));
  }
  await mustRun('qemu-img', ['compare', '-f', 'raw', '-F', 'raw', file, volume.uri]);
  for (const path of [repository, file]) rmSync(path, { recursive: true });

  printTable(['run', 'sent', 'sent / changed', 'time', 'restic sent', 'restic time', 'times faster'], runs);
  console.log('Goals with 1 % changed: sent / changed at most 1.5, and 10 times faster.\n');
  printTable(['first run of', 'largest agent before', 'at its peak'], memory);
};

export const benchBackup = async ({ sizeMiB, tiny }: BenchOptions): Promise<void> => {
  const obstacle = lacking('restic', 'fio', 'qemu-utils');
  if (obstacle) return console.log(`backup: not measured, ${obstacle}`);
  const cloud = await startCloud(tiny ? 1 : 3);
  try {
    await measureRuns(cloud, sizeMiB, tiny);
  } finally {
    await cloud.stop();
  }
  if (!tiny) await measureFirstBoot(sizeMiB);
};
