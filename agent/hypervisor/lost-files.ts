/** Finds the files that were deleted from under running machines. */
import { lstat } from 'node:fs/promises';
import { join } from 'node:path';
import { unlessAbsent } from '../base/absent.ts';
import { deletedOpenFiles } from '../base/processes.ts';
import { machineFiles } from './machine-folder.ts';
import { findMachineProcess, type MachineProcess } from './machine-process.ts';
import type { LostFile } from './port.ts';

/** Names in a machine's folder. Any other file that its process holds open counts too. */
export interface NeededFiles {
  readonly disks: readonly string[];
  readonly others: readonly string[];
}

export const lostFilesOf = async (
  { id, folder }: { readonly id: string; readonly folder: string },
  neededBy: (found: MachineProcess) => Promise<NeededFiles>,
): Promise<LostFile[]> => {
  const found = await findMachineProcess(folder, id);
  if (!found) return [];
  const { disks, others } = await neededBy(found);
  const lost: LostFile[] = [];
  for (const name of new Set([
    machineFiles.pid,
    ...disks,
    ...others,
    ...(await deletedOpenFiles(found.pid, folder)),
  ])) {
    const path = join(folder, name);
    if (!(await lstat(path).catch(unlessAbsent))) lost.push({ id, path, isDisk: disks.includes(name) });
  }
  return lost;
};
