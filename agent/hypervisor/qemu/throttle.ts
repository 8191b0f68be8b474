/**
 * Limits on disk I/O. QEMU throttles at the guest's device, so local and replicated disks are limited alike, and the
 * agent's own copies are not. The limits are set through the monitor, which needs no reboot.
 */
import { isDeepStrictEqual } from 'node:util';
import { isDiskFull } from '../../base/disk-full.ts';
import type { IoLimits, LimitName } from '../../disk/io-limits.ts';
import { findMachineProcess, isSuspended } from '../machine-process.ts';
import type { DiskLimits } from '../port.ts';
import { slotIds } from './components.ts';
import { type QemuDefinition, saveDefinition } from './definition.ts';
import { type Machine, requireDefinition } from './machine.ts';
import { slotOf } from './slots.ts';

const qemuNames: Readonly<Record<LimitName, string>> = {
  total_bytes_sec: 'bps',
  read_bytes_sec: 'bps_rd',
  write_bytes_sec: 'bps_wr',
  total_iops_sec: 'iops',
  read_iops_sec: 'iops_rd',
  write_iops_sec: 'iops_wr',
  total_bytes_sec_max: 'bps_max',
  read_bytes_sec_max: 'bps_rd_max',
  write_bytes_sec_max: 'bps_wr_max',
  total_iops_sec_max: 'iops_max',
  read_iops_sec_max: 'iops_rd_max',
  write_iops_sec_max: 'iops_wr_max',
  size_iops_sec: 'iops_size',
};

interface BlockInfo {
  readonly qdev?: string;
  readonly inserted?: Readonly<Record<string, unknown>>;
}

const parametersOf = (limits: IoLimits = {}): [string, number][] =>
  Object.entries(qemuNames).map(([name, parameter]) => [parameter, limits[name as LimitName] ?? 0]);

/** Gives the process the limits of the definition. A disk that is being copied is not found, and keeps its own meanwhile. */
export const applyLimits = async ({ qemu }: Machine, definition: QemuDefinition): Promise<void> => {
  if (!definition.diskLimits) return;
  const blocks = (await qemu.execute('query-block')) as BlockInfo[];
  for (const disk of definition.disks) {
    const { backend } = slotIds(slotOf(definition, disk));
    const { qdev, inserted } = blocks.find((block) => block.inserted?.['node-name'] === backend) ?? {};
    const wanted = parametersOf(definition.diskLimits[disk.id]);
    if (qdev && wanted.some(([parameter, value]) => (inserted?.[parameter] ?? 0) !== value))
      await qemu.execute('block_set_io_throttle', { id: qdev, ...Object.fromEntries(wanted) });
  }
};

export const limitDisks = async (machine: Machine, diskLimits: DiskLimits): Promise<void> => {
  const before = await requireDefinition(machine);
  if (!before.diskLimits && Object.keys(diskLimits).length === 0) return;
  const after = { ...before, diskLimits };
  // A machine must be able to start on a full disk. The next call stores the limits.
  if (!isDeepStrictEqual(before.diskLimits, diskLimits))
    await saveDefinition(machine.folder, after).catch((error: unknown) => {
      if (!isDiskFull(error)) throw error;
    });
  const found = await findMachineProcess(machine.folder, machine.id);
  if (found && !(await isSuspended(found))) await applyLimits(machine, after);
};
