/** Writes a machine's memory or one of its local disks to a file in its folder. */
import { createReadStream } from 'node:fs';
import { type FileHandle, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { ShoalError } from '../../../proto/error.ts';
import { MiB } from '../../../proto/units.ts';
import { unlessAbsent } from '../../base/absent.ts';
import { fillFileAtomic } from '../../base/atomic-file.ts';
import { removePath } from '../../base/durable-path.ts';
import { lackToContinue } from '../cpu.ts';
import { machineFiles } from '../machine-folder.ts';
import type { AtInstant } from '../port.ts';
import { clearCopies, runBackups } from './block-jobs.ts';
import { saveDefinition } from './definition.ts';
import { convertConfined, createQcow2 } from './local-disks.ts';
import { grant, type Machine, requireDefinition } from './machine.ts';
import { awaitMemory, describe, receiveMemory, sendMemory } from './migration.ts';
import { endProcess, powerOf } from './power.ts';
import { slotOf } from './slots.ts';

const exists = (path: string): Promise<boolean> => stat(path).catch(unlessAbsent).then(Boolean);

export const suspend = async (machine: Machine, signal: AbortSignal): Promise<void> => {
  const path = join(machine.folder, machineFiles.memory);
  const power = await powerOf(machine);
  if (!(await exists(path)) && power !== 'stopped' && power !== 'off') {
    // An attempt that was cut short may have left it migrated, and QEMU does not send its memory twice.
    if (power === 'migrated') await machine.qemu.execute('cont');
    await machine.guest.thawedFor(() => machine.qemu.execute('stop'));
    // With the exact machine type, which an upgrade of QEMU would otherwise change.
    await saveDefinition(machine.folder, (await describe(machine)).definition);
    using stop = new DisposableStack();
    const sending = stop.adopt(new AbortController(), (controller) => controller.abort());
    const fill = async (file: FileHandle): Promise<void> => {
      for await (const piece of await sendMemory(machine, AbortSignal.any([signal, sending.signal])))
        await file.writeFile(piece);
    };
    await fillFileAtomic(path, fill, { mode: 0o600, draft: `${path}.tmp` });
  }
  await endProcess(machine);
};

export const restore = async (machine: Machine, signal: AbortSignal): Promise<void> => {
  const path = join(machine.folder, machineFiles.memory);
  if (!(await exists(path))) return;
  const { cpu, machineType } = await requireDefinition(machine);
  const lack = cpu && lackToContinue(machine.programs.offer, { ...cpu, machineType });
  if (lack)
    throw new ShoalError(
      'CONFLICT',
      `Cannot resume server ${machine.id}: its host now lacks ${lack}. A hard reboot starts it without its saved memory`,
      { details: { isMemoryKept: true } },
    );
  await awaitMemory(machine);
  await receiveMemory(machine, createReadStream(path, { highWaterMark: MiB }), signal);
  // Once the guest runs, its disks no longer match this memory.
  await removePath(path);
};

/** Resolves with the path of the copy. The caller removes it. */
export const copyDisk = async (
  machine: Machine,
  diskId: string,
  signal: AbortSignal,
  atInstant: AtInstant = (cut) => cut(),
): Promise<string> => {
  const definition = await requireDefinition(machine);
  const disk = definition.disks.find(({ id }) => id === diskId);
  if (!disk) throw new ShoalError('NOT_FOUND', `Machine ${machine.id} has no disk ${diskId}`);
  const path = join(machine.folder, machineFiles.diskCopy);
  const isLive = (await powerOf(machine)) !== 'stopped';
  await clearCopies(machine);
  try {
    await createQcow2(machine, path, disk.source.sizeBytes);
    await grant(machine, [machineFiles.diskCopy]);
    const backup = { slot: slotOf(definition, disk), file: machineFiles.diskCopy, scope: { sync: 'full' } };
    if (isLive) await runBackups(machine, [backup], atInstant, signal);
    else
      await convertConfined(
        machine,
        diskId,
        ['-n', '--target-is-zero', '-O', 'qcow2', machineFiles.diskCopy],
        signal,
      );
    return path;
  } catch (error) {
    await rm(path, { force: true });
    throw error;
  }
};
