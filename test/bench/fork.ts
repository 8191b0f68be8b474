/** Forks a project of running servers with large thin disks. Their guests halt at once, so booting costs nothing. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { logFile } from '../../cli/dev/agent-process.ts';
import { MiB } from '../../proto/units.ts';
import { qemuMissing } from '../e2e/cloud.ts';
import { startDevCloud } from '../network/dev-cloud.ts';
import { until } from '../until.ts';
import { sized } from './size.ts';
import { printTable, round } from './table.ts';

const [serverCount, diskGiB, runCount] = [sized(20, 2), 50, sized(3, 1)];

/** Its boot sector is `cli; hlt`. */
const haltingDisk = (): Buffer => {
  const disk = Buffer.alloc(MiB);
  disk.set([0xfa, 0xf4]);
  disk.set([0x55, 0xaa], 510);
  return disk;
};

export const benchFork = async (): Promise<void> => {
  if (qemuMissing()) return console.log(`fork: not measured, ${qemuMissing()}`);
  const cloud = await startDevCloud(3);
  try {
    // A small machine has too few vCPUs for the servers and their copies.
    for (const { name, dataDir } of cloud.hosts) {
      const config = join(dataDir, 'config.json');
      writeFileSync(config, JSON.stringify({ ...JSON.parse(readFileSync(config, 'utf8')), vcpuRatio: 32 }));
      await cloud.shoalOk('dev', 'kill', name);
      await cloud.shoalOk('dev', 'start', name);
    }
    await until('all hosts are up', { catches: true }, async () => {
      const { hypervisors } = await cloud.nova('GET', '/os-hypervisors/detail');
      return hypervisors.filter(({ state }) => state === 'up').length === cloud.hosts.length;
    });
    const file = join(cloud.directory, 'halt.raw');
    writeFileSync(file, haltingDisk());
    const imageRef = await cloud.addImage(file);
    const network = await cloud.addNetwork({ cidr: '10.1.0.0/24' });
    const flavor = { name: 'bench', ram: 64, vcpus: 1, disk: diskGiB };
    const flavorRef = (await cloud.nova('POST', '/flavors', { flavor })).flavor.id;
    const server = {
      name: 'bench',
      imageRef,
      flavorRef,
      networks: [{ uuid: network.id }],
      min_count: serverCount,
    };
    await cloud.nova('POST', '/servers', { server });
    await until('the servers run', { catches: true }, async () => {
      const { servers } = await cloud.nova('GET', '/servers?status=ACTIVE');
      return servers.length === serverCount;
    });

    const seconds: number[] = [];
    for (let run = 0; run < runCount; run++) {
      const name = `fork-${run}`;
      const fork = JSON.parse(
        await cloud.shoalOk('project', 'fork', 'admin', '--as', name, '--wait', '--output', 'json'),
      );
      seconds.push((fork.endedAtMs - fork.startedAtMs) / 1_000);
      await cloud.shoalOk('project', 'delete', name, '--purge');
    }
    const logs = cloud.hosts.map((host) => readFileSync(logFile(host), 'utf8')).join();
    const pauses = Array.from(logs.matchAll(/Held the writes.*tookMs\D+(\d+)/g), ([, ms]) => Number(ms));
    printTable(
      ['fork', 'worst', 'goal', 'each'],
      [
        [
          `${serverCount} servers of ${diskGiB} GiB, until all run`,
          `${round(Math.max(...seconds))} s`,
          '< 10 s',
          seconds.map((each) => round(each)).join(', '),
        ],
        [
          'from the first hold to the last release',
          `${Math.max(...pauses)} ms`,
          '< 200 ms',
          pauses.join(', '),
        ],
      ],
    );
  } finally {
    await cloud.stop();
  }
};
