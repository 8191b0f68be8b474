/** Three hosts with replicated disks, and what their agents and disk processes cost. */
import { diskProcessIds } from '../../../agent/disk/process/run-directory.ts';
import { GiB } from '../../../proto/units.ts';
import { startAgents } from '../../disk/agents.ts';
import { cpuSecondsOf, residentBytesOf } from '../cluster.ts';

const sumOf = async (pids: readonly number[], of: (pid: number) => Promise<number>): Promise<number> =>
  (await Promise.all(pids.map((pid) => of(pid)))).reduce((sum, each) => sum + each, 0);

export const startDiskHosts = async () => {
  const cluster = await startAgents(3);
  const { agents } = cluster;
  const [writer] = agents;
  const pidsOf = (agent): number[] => [agent.pid, ...diskProcessIds(agent.dataDir)];
  const create = (id: string, sizeBytes: number, source?: unknown) =>
    writer.call('create', { id, projectId: 'bench', sizeBytes, source });
  return {
    ...cluster,
    writer,
    create,
    /** Resolves with the NBD URI of a new disk on the writer's host. */
    async attachNew(id: string, sizeBytes = GiB): Promise<string> {
      await create(id, sizeBytes);
      return writer.attach(id);
    },
    cpuMs: async () => 1000 * (await sumOf(agents.flatMap(pidsOf), cpuSecondsOf)),
    /** Of the writer's host: all its processes, and its agent's main thread. */
    writerCpuSeconds: async () => ({
      all: await sumOf(pidsOf(writer), cpuSecondsOf),
      main: await cpuSecondsOf(`${writer.pid}/task/${writer.pid}`),
    }),
    writerResidentBytes: () => sumOf(pidsOf(writer), residentBytesOf),
  };
};

export type DiskHosts = Awaited<ReturnType<typeof startDiskHosts>>;
