/** As QEMU's trial: a machine that nothing is wrong with takes the same way as any other, from its image to its start. */
import { join } from 'node:path';
import { MiB } from '../../../proto/units.ts';
import { isPresent } from '../../base/absent.ts';
import { deadline } from '../../base/deadline.ts';
import { removePath } from '../../base/durable-path.ts';
import { programTimeoutMs } from '../limits.ts';
import { createFolder } from '../machine-folder.ts';
import type { Backend, Machine } from './backend.ts';
import { end, setPower } from './power.ts';

/** Also for what an agent that died has left. */
export const clearTrial = async (backend: Backend, machine: Machine): Promise<void> => {
  if (!isPresent(machine.folder)) return;
  await end(backend, machine, []);
  await removePath(machine.folder);
};

export const tryStart = async (backend: Backend, machine: Machine): Promise<void> => {
  const { id, folder } = machine;
  try {
    await clearTrial(backend, machine);
    await createFolder(machine);
    // No other trial can find the repair while this one hangs.
    using limit = deadline('make a trial machine', programTimeoutMs);
    const baseFile = join(folder, 'image');
    const baseFormat = await backend.trialImage(machine, baseFile, limit.signal);
    const disks = [
      { id: 'root', source: { kind: 'image', baseFile, baseFormat, sizeBytes: 16 * MiB } } as const,
    ];
    const shape = { id, vcpus: 1, memoryMiB: 64, disks, nics: [] };
    await backend.create(machine, { ...shape, configDrive: null }, limit.signal);
    await setPower(backend, machine, { ...shape, hasConfigDrive: false }, 'running', {});
  } catch (cause) {
    throw new Error((cause as Error).message.replace(`machine ${id}`, 'a trial machine'), { cause });
  } finally {
    await clearTrial(backend, machine);
  }
};
