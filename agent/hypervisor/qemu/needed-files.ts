/** What a running QEMU needs in its folder. */
import { recordFile } from '../../base/cgroup.ts';
import { processFile } from '../../base/processes.ts';
import { isLocal } from '../devices.ts';
import type { NeededFiles } from '../lost-files.ts';
import { diskSocketFile, machineFiles } from '../machine-folder.ts';
import { isSuspended, type MachineProcess } from '../machine-process.ts';
import { isLegacyProcess } from './connections.ts';
import { diskFile, loadDefinition } from './definition.ts';
import type { Machine } from './machine.ts';

const { monitor, legacyMonitor, serial, vnc } = machineFiles;

export const neededFiles = async ({ id, folder }: Machine, found: MachineProcess): Promise<NeededFiles> => {
  const definition = await loadDefinition(folder);
  // A frozen machine may have lost its disks to another host.
  const served = (await isSuspended(found)) ? [] : (definition?.disks.filter((disk) => !isLocal(disk)) ?? []);
  return {
    disks: [
      ...(definition?.disks.filter(isLocal).map((disk) => diskFile(definition, disk)) ?? []),
      ...(definition?.hasConfigDrive ? [machineFiles.configDrive] : []),
    ],
    others: [
      ...served.map((disk) => diskSocketFile(disk.id)),
      ...(isLegacyProcess(folder) ? [] : [monitor, legacyMonitor, serial, vnc]),
      ...(processFile(found.pid, 'cgroup').includes(id) ? [recordFile] : []),
    ],
  };
};
