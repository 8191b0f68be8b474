/** Notices when a guest changes its UEFI variables or its TPM's state. */
import { type FSWatcher, watch } from 'node:fs';
import { join } from 'node:path';
import { machineFiles } from '../machine-folder.ts';
import type { Hardware } from '../port.ts';

export interface FirmwareWatch {
  /** For a machine with a process. Does nothing while it watches. */
  start(hardware: Hardware | undefined): void;
  stop(): void;
}

/** `onChange` may miss changes where the kernel has no watch left. */
export const watchFirmware = (folder: string, onChange: () => void): FirmwareWatch => {
  const watchers = new Map<string, FSWatcher>();
  return {
    start(hardware = {}) {
      for (const name of [
        hardware.firmware && machineFiles[hardware.secureBoot ? 'secureVariables' : 'uefiVariables'],
        hardware.tpm && machineFiles.tpm,
      ]) {
        if (!name || watchers.has(name)) continue;
        try {
          const watcher = watch(join(folder, name), { persistent: false }, onChange);
          watchers.set(
            name,
            watcher.on('error', () => watchers.delete(name)),
          );
          onChange();
        } catch {
          // The next pass of the maintenance tries again.
        }
      }
    },
    stop() {
      for (const watcher of watchers.values()) watcher.close();
      watchers.clear();
    },
  };
};
