/** What a guest sees of restarts and neighbours, and what disks cost. Each case gives rows of name, value and target. */
import { setTimeout as sleep } from 'node:timers/promises';
import { GiB } from '../../../proto/units.ts';
import { runProgram } from '../../disk/rig.ts';
import { sized } from '../size.ts';
import { forSeconds, nbdTarget, runFio } from './fio.ts';
import type { DiskHosts } from './hosts.ts';

type Figure = readonly [name: string, value: number, target?: number];
type Case = (hosts: DiskHosts, seconds: number) => Promise<Figure[]>;

const sizeMiB = sized(512, 8);
const randomWrites = '--rw=randwrite --bs=4k --iodepth=32 --fsync=32 --time_based';
const flushes = '--rw=randwrite --bs=4k --fsync=1 --time_based';
const fill = '--rw=write --bs=1M --iodepth=8 --end_fsync=1';

const timeMs = async (work: () => Promise<unknown>): Promise<number> => {
  const startMs = performance.now();
  await work();
  return performance.now() - startMs;
};

/** The most memory of the writer's host during the work, in MB. */
const withPeakMemory = async <T>(hosts: DiskHosts, work: Promise<T>): Promise<[T, number]> => {
  let mostBytes = 0;
  const ended = work.then(
    () => true,
    () => true,
  );
  do mostBytes = Math.max(mostBytes, await hosts.writerResidentBytes());
  while (!(await Promise.race([ended, sleep(100, false)])));
  return [await work, mostBytes / 1e6];
};

/** Every agent dies at once, while a guest reads, writes and flushes as fast as it can. */
const restart: Case = async (hosts) => {
  const disk = nbdTarget(sizeMiB, await hosts.attachNew('restart'));
  await runFio(disk, fill);
  const [beforeMs, awayMs, afterSeconds] = sized([2_000, 5_000, 8], [300, 100, 1]);
  const seconds = (beforeMs + awayMs) / 1000 + afterSeconds;
  const restartAgents = async (): Promise<void> => {
    await sleep(beforeMs);
    await Promise.all(hosts.agents.map((agent) => agent.kill()));
    await sleep(awayMs);
    await Promise.all(hosts.agents.map((agent) => agent.start()));
  };
  const load = `--rw=randrw --bs=4k --iodepth=32 --fsync=32 --time_based ${forSeconds(seconds)}`;
  const [{ longestMs }] = await Promise.all([runFio(disk, load), restartAgents()]);
  return [['longest pause when all agents are killed and start 5 s later, ms', longestMs, 2_000]];
};

/** fio does not reconnect, so this guest is QEMU's client. */
const replace: Case = async (hosts) => {
  await runFio(
    nbdTarget(sizeMiB, await hosts.attachNew('replace')),
    `${randomWrites} ${forSeconds(sized(3, 0.2))}`,
  );
  const image = `driver=nbd,server.type=unix,server.path=${hosts.writer.socketOf('replace')},reconnect-delay=60`;
  const commands = Array.from({ length: sized(600, 100) }, (_, block) => [
    `write -f ${block * 4096} 4k`,
    'sleep 10',
  ]);
  const guest = runProgram(
    'qemu-io',
    '--image-opts',
    image,
    ...commands.flat().flatMap((each) => ['-c', each]),
  );
  const [output] = await Promise.all([guest, sleep(300).then(() => hosts.writer.call('replaceProcesses'))]);
  const rates = [...output.matchAll(/([\d.]+) ops\/sec/g)].map(([, rate]) => Number(rate));
  if (rates.length !== commands.length) throw new Error(`Some writes failed: ${output.slice(-500)}`);
  return [['longest pause when the disk process is replaced, ms', 1000 / Math.min(...rates), 3_000]];
};

const mainThread: Case = async (hosts, seconds) => {
  const disk = nbdTarget(sizeMiB, await hosts.attachNew('main-thread'));
  const figures: Figure[] = [];
  const jobs = {
    '1 MiB writes': `${fill} --loops=2`,
    'random writes': `${randomWrites} ${forSeconds(seconds / 2)}`,
    'random reads': `--rw=randread --bs=4k --iodepth=32 --time_based ${forSeconds(seconds / 4)}`,
  };
  for (const [name, options] of Object.entries(jobs)) {
    const before = await hosts.writerCpuSeconds();
    await runFio(disk, options);
    const { all, main } = await hosts.writerCpuSeconds();
    const share = (main - before.main) / (all - before.all);
    figures.push([`the main thread's share of its host's CPU time, ${name}, %`, 100 * share, 5]);
  }
  return figures;
};

const busyAgent: Case = async (hosts, seconds) => {
  const disk = nbdTarget(sizeMiB, await hosts.attachNew('busy-agent'));
  const flush = async () => (await runFio(disk, `${flushes} ${forSeconds(seconds / 4)}`)).flushP99Ms;
  await flush();
  const idleMs = await flush();
  const [busyMs] = await Promise.all([flush(), hosts.writer.call('keepBusy', seconds * 250 + 300)]);
  return [
    ['99th percentile of a flush, ms', idleMs],
    ["the same with the agent's main thread busy, ms", busyMs, 3 * idleMs],
  ];
};

const neighbour: Case = async (hosts, seconds) => {
  const [quiet, loud] = [await hosts.attachNew('quiet'), await hosts.attachNew('loud')];
  const time = `--time_based ${forSeconds(seconds / 4)}`;
  const figures: Figure[] = [];
  const loads = {
    'a stream of writes': '--rw=write --bs=1M --iodepth=32',
    'a deep queue of reads': '--rw=randread --bs=64k --iodepth=128',
  };
  for (const [name, load] of Object.entries(loads)) {
    const [{ flushP99Ms }] = await Promise.all([
      runFio(nbdTarget(sizeMiB, quiet), `${flushes} ${time}`),
      runFio(nbdTarget(sizeMiB, loud), `${load} ${time}`),
    ]);
    figures.push([`99th percentile of a flush beside ${name}, ms`, flushP99Ms]);
  }
  return figures;
};

const thin: Case = async (hosts, seconds) => {
  const disk = nbdTarget(100 * 1024, await hosts.attachNew('thin', 100 * GiB));
  const load = runFio(disk, `${randomWrites} --norandommap ${forSeconds(2 * seconds)}`);
  const [{ iops, longestMs }, megabytes] = await withPeakMemory(hosts, load);
  return [
    ['random writes over a thin 100 GiB disk, IOPS', iops],
    ['their longest pause, ms', longestMs, 200],
    ['most memory of their host, MB', megabytes],
  ];
};

const twenty: Case = async (hosts, seconds) => {
  const uris = [];
  while (uris.length < sized(20, 2)) uris.push(await hosts.attachNew(`busy-${uris.length}`));
  const load = `--rw=randrw --bssplit=4k/90:256k/10 --iodepth=16 --fsync=32 --time_based ${forSeconds(seconds)}`;
  const [, megabytes] = await withPeakMemory(hosts, runFio(nbdTarget(sizeMiB, ...uris), load));
  return [[`most memory of a host with ${uris.length} busy disks, MB`, megabytes, 700]];
};

const clone: Case = async (hosts) => {
  const [first, second] = hosts.agents;
  await runFio(nbdTarget(sizeMiB, await hosts.attachNew('parent')), fill);
  const snapshot = { diskId: 'parent', snapshotId: 'base' };
  const figures: Figure[] = [['snapshot in use, ms', await timeMs(() => second.call('snapshot', snapshot))]];
  await second.attach('parent', 2, { follow: true });
  figures.push(['hand-over to another host, ms', await timeMs(() => second.attach('parent', 2))]);
  for (const size of [1, 1024]) {
    const id = `clone-${size}`;
    figures.push([
      `clone to ${size} GiB, ms`,
      await timeMs(() => hosts.create(id, size * GiB, { snapshot })),
    ]);
    figures.push([`open ${size} GiB, ms`, await timeMs(() => first.attach(id))]);
  }
  return figures;
};

export const figureCases: Readonly<Record<string, Case>> = {
  restart,
  replace,
  'main-thread': mainThread,
  'busy-agent': busyAgent,
  neighbour,
  thin,
  twenty,
  clone,
};
