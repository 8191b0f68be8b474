/**
 * Limits the CPU time of a machine's vCPUs. Each vCPU's thread gets a group of its own inside the machine's, so the
 * hypervisor's threads for disks, network and migration neither use up the guest's time nor wait for it.
 */

import { join } from 'node:path';
import { isPresent } from '../../base/absent.ts';
import { configureGroup, recordedGroups } from '../../base/cgroup.ts';
import type { CpuLimits } from '../cpu-limits.ts';

type Bandwidth = NonNullable<CpuLimits['bandwidth']>;

const v1Settings = (thread: number, { quotaUs, periodUs }: Bandwidth): Record<string, string> => ({
  'cpu.cfs_period_us': String(periodUs),
  'cpu.cfs_quota_us': String(quotaUs),
  tasks: String(thread),
});

const v2Settings = (thread: number, { quotaUs, periodUs }: Bandwidth): Record<string, string> => ({
  'cgroup.type': 'threaded',
  '../cgroup.subtree_control': '+cpu',
  'cpu.max': `${quotaUs} ${periodUs}`,
  'cgroup.threads': String(thread),
});

/** `threads` has the thread id of each vCPU. Idempotent. Throws if the machine has no group with a CPU controller. */
export const limitVcpus = async (
  folder: string,
  pid: number,
  threads: readonly number[],
  { quotaUs, periodUs }: Bandwidth,
): Promise<void> => {
  const groups = await recordedGroups(folder);
  const v1 = groups.find((group) => isPresent(join(group, 'cpu.cfs_quota_us')));
  const parent = v1 ?? groups.find((group) => isPresent(join(group, 'cpu.max')));
  if (!parent) throw new Error('The machine has no cgroup with a CPU controller');
  // An emulator may run several vCPUs in one thread.
  for (const [index, [thread, { length }]] of [...Map.groupBy(threads, (id) => id)].entries()) {
    // The ids come from the hypervisor, which a guest may have taken over.
    if (!Number.isInteger(thread) || !isPresent(`/proc/${pid}/task/${thread}`))
      throw new Error(`Thread ${thread} does not belong to the machine`);
    const bandwidth = { quotaUs: quotaUs * length, periodUs };
    await configureGroup(join(parent, `vcpu${index}`), (v1 ? v1Settings : v2Settings)(thread, bandwidth));
  }
};
