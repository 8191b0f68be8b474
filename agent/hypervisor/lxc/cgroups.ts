/** LXC removes a container's cgroups unless `lxc-start` is killed, and always leaves the group `lxc.pivot`. */

import { readdir, readFile, rm, rmdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isPresent, unlessAbsent } from '../../base/absent.ts';
import { groupFolder } from '../../base/cgroup.ts';
import { signalProcess } from '../../base/processes.ts';
import { processPollMs } from '../limits.ts';
import type { Machine } from '../local/backend.ts';
import type { HostFacts } from './config.ts';

/** The groups under which LXC makes the container's, one on each line. */
const parentsFile = 'cgroup-parents';
/** A group stays busy while its processes exit. */
const removeAttemptsMax = 100;

/** Also records where the groups will be, because the agent that removes them may itself run in others. */
export const prepareCgroups = async ({
  folder,
}: Machine): Promise<Omit<HostFacts, 'rootId' | 'hasAppArmor'>> => {
  const lines = [
    ...(await readFile('/proc/self/cgroup', 'utf8')).matchAll(/^\d+:(?:name=)?([^:\n]*):(.*)$/gm),
  ];
  const paths = lines.map(([, list, own = '']) => join(list || 'unified', own));
  const memory = paths.find((path) => path.startsWith('memory'));
  await writeFile(join(folder, parentsFile), memory ? paths.join('\n') : '.');
  // v2 limits swap on every kernel that has swap. The agent's own group may lack the file, as the root does.
  const swapFile = memory ? await groupFolder(join(memory, 'memory.memsw.limit_in_bytes')) : '/proc/swaps';
  return { hasCgroupV1: memory !== undefined, canLimitSwap: isPresent(swapFile) };
};

const killMembers = async (group: string): Promise<void> => {
  await writeFile(join(group, 'freezer.state'), 'THAWED', { flag: 'r+' }).catch(() => undefined);
  const pids = ((await readFile(join(group, 'cgroup.procs'), 'utf8').catch(unlessAbsent)) ?? '')
    .split('\n')
    .map(Number);
  for (const pid of pids.filter((each) => each > 1)) signalProcess(pid, 'SIGKILL');
};

/** Resolves with whether the group is gone. */
const removeTree = async (group: string): Promise<boolean> => {
  await killMembers(group);
  for (const entry of (await readdir(group, { withFileTypes: true }).catch(unlessAbsent)) ?? [])
    if (entry.isDirectory()) await removeTree(join(group, entry.name));
  return rmdir(group).then(
    () => true,
    (error: NodeJS.ErrnoException) => error.code === 'ENOENT',
  );
};

export const removeContainerCgroups = async ({ id, folder, runtime }: Machine): Promise<void> => {
  const record = (await readFile(join(folder, parentsFile), 'utf8').catch(unlessAbsent)) ?? '';
  const parents = await Promise.all(record.split('\n').filter(Boolean).map(groupFolder));
  const groups = parents.flatMap((parent) =>
    [`shoal-${id}`, `shoal-${id}-monitor`].map((name) => join(parent, name)),
  );
  for (let attempt = 0; attempt < removeAttemptsMax; attempt++) {
    if ((await Promise.all(groups.map(removeTree))).every(Boolean)) break;
    await runtime.timers.sleep(processPollMs);
  }
  for (const parent of parents)
    for (const name of ['lxc.pivot/lxc.pivot', 'lxc.pivot'])
      await rmdir(join(parent, name)).catch(() => undefined);
  await rm(join(folder, parentsFile), { force: true });
};
