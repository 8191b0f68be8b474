/** Power cuts, for hosts on loop disks. Each fault ends with all agents launched, and does nothing else to help them. */
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { GiB, minuteMs } from '../../proto/units.ts';
import { type AgentHost, current } from '../agents/host.ts';
import { textOf } from '../agents/processes.ts';
import type { Prng } from '../sim/prng.ts';
import { makeSparse } from '../store/sparse.ts';
import { until } from '../until.ts';
import type { NemesisWorld } from './nemesis.ts';

/** About as long as an agent takes from locking its data directory to serving. */
const startMs = 1_500;
/** About as many as a compaction has. */
const compactionFlushes = 6;

/** Those that need no more than a cluster of today's release. */
export const powerCuts = [
  'power cut',
  'power cut of all, one returns late',
  'power cut of all, again at start',
];

export const runsGuest = (host: AgentHost): boolean =>
  host.programs().some((name) => name.startsWith('qemu-system'));

export const powerFaults = ({ town, api, progress }: NemesisWorld, hold: (draw: Prng) => Promise<void>) => {
  const cycle = async (hosts: readonly AgentHost[], late?: AgentHost): Promise<void> => {
    await town.cutPower(hosts);
    for (const host of hosts) if (host !== late) host.launch();
  };
  const isStarting = ({ dataDir, pid }: AgentHost): boolean =>
    Number.parseInt(textOf(join(dataDir, 'agent.lock')), 10) === pid;

  return {
    async 'power cut'(host: AgentHost, draw: Prng) {
      await town.cutPower([host]);
      await hold(draw);
      host.launch();
    },
    /** The other zones must carry every workload by themselves. */
    async 'loss of a zone'({ zone }: AgentHost) {
      const lost = town.hosts.filter((host) => host.zone === zone);
      await town.cutPower(lost);
      await progress();
      for (const host of lost) host.launch();
    },
    'power cut of all': () => cycle(town.hosts),
    /** The others must have all that was acknowledged, also of a guest that ran on the missing host. */
    async 'power cut of all, one returns late'(host: AgentHost) {
      const late = town.hosts.find(runsGuest) ?? host;
      await cycle(town.hosts, late);
      await progress();
      late.launch();
    },
    async 'power cut of all, again at start'(_host: AgentHost, draw: Prng) {
      await cycle(town.hosts);
      await api.waitFor('an agent starts', () => town.hosts.some(isStarting));
      await sleep(draw.between(0, startMs));
      await cycle(town.hosts);
    },
    /** An agent compacts a sparse store when it starts on a disk that is filling. */
    async 'power cut during a compaction'(host: AgentHost, draw: Prng) {
      const rows = join(host.dataDir, 'rows');
      await host.stop();
      await makeSparse(rows);
      await host.leaveFree(1.5 * GiB);
      host.launch();
      await until(`${host.name} compacts its store`, () => existsSync(join(rows, 'compact')));
      await host.hangDisk(minuteMs, draw.int(compactionFlushes));
      await town.cutPower([host]);
      await host.start();
      host.freeDisk();
      if (readdirSync(host.dataDir).some((name) => name.startsWith('rows.')))
        throw new Error(`${host.name} has set its metadata aside, see ${host.logFile}`);
    },
    async 'power cut of all, during a join'() {
      await town.grow();
      await api.waitFor('data moves to the new host', async () => {
        const { layout } = await api.call('GET', '/cluster/v1/layout');
        return layout.members.length === town.hosts.length;
      });
      await cycle(town.hosts);
    },
    /** Upgrades the next host. After the last one, the cut comes as the format is raised. */
    async 'power cut of all, during an upgrade'() {
      const [host, next] = town.hosts.filter(({ release }) => release !== current);
      const format = host.format();
      await host.stop();
      host.release = current;
      await host.start();
      if (!next)
        await api.waitFor('the format is raised', () => town.hosts.some((each) => each.format() > format));
      await cycle(town.hosts);
    },
  };
};
