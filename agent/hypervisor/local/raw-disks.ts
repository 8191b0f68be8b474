/** Disks as sparse raw files, for hypervisors that read no qcow2. The host never mounts one. */
import { open, rename, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ShoalError } from '../../../proto/error.ts';
import { GiB } from '../../../proto/units.ts';
import { runConfined } from '../../base/run-confined.ts';
import { formatCommand } from '../devices.ts';
import { formatTimeoutMs } from '../limits.ts';
import type { Disk } from '../port.ts';
import { type Backend, localFiles, type Machine, runFor } from './backend.ts';

export const rawFile = ({ id }: Pick<Disk, 'id'>): string => `disk-${id}.raw`;

const baseCopy = 'base.tmp';

/** A tenant's qcow2 is parsed only by a confined process, which gets a copy of its own. */
const convertBase = async (
  machine: Machine,
  name: string,
  sizeBytes: number,
  signal: AbortSignal,
): Promise<void> => {
  const { id, folder } = machine;
  await rename(join(folder, name), join(folder, baseCopy));
  await writeFile(join(folder, name), '', { mode: 0o600 });
  const { status, stderr } = await runConfined(
    ['qemu-img', 'convert', '-f', 'qcow2', '-O', 'raw', baseCopy, name],
    {
      folder,
      files: [baseCopy, name],
      timeoutMs: formatTimeoutMs,
      memoryBytes: 2 * GiB,
      fileBytes: sizeBytes + GiB,
      signal,
    },
    (output) => Array.fromAsync(output),
  );
  if (status !== 0)
    throw new ShoalError('INTERNAL', `Cannot make the disk of machine ${id}: ${stderr || status}`);
  await runFor(machine, 'make the disk', ['rm', baseCopy]);
  await runFor(machine, 'make the disk', ['chown', '0:0', name]);
};

export const createRawDisk = async (machine: Machine, disk: Disk, signal: AbortSignal): Promise<void> => {
  const [{ source }, name] = [disk, rawFile(disk)];
  const path = join(machine.folder, name);
  await writeFile(path, '', { mode: 0o600 });
  if (source.kind === 'image') {
    await runFor(
      machine,
      'make the disk',
      ['cp', '--reflink=auto', '--sparse=always', '--', source.baseFile, name],
      { signal },
    );
    if (source.baseFormat === 'qcow2') await convertBase(machine, name, source.sizeBytes, signal);
  }
  await truncate(path, Math.ceil(source.sizeBytes / 512) * 512);
  if (source.kind === 'blank' && source.format)
    await runFor(machine, 'format the disk', [...formatCommand({ ...source, format: source.format }), name], {
      signal,
    });
};

export const emptyImage: Backend['trialImage'] = async (machine, path, signal) => {
  await runFor(machine, 'make the image', ['qemu-img', 'create', '-f', 'qcow2', path, '1M'], { signal });
  return 'qcow2';
};

/** Whether the disk begins with an MBR, which a GPT disk also has. */
export const isPartitioned = async ({ folder }: Machine, disk: Disk): Promise<boolean> => {
  await using file = await open(join(folder, rawFile(disk)));
  const { buffer } = await file.read(Buffer.alloc(512), 0, 512, 0);
  return buffer.readUInt16BE(510) === 0x55aa;
};

export const rawSnapshots: Pick<Backend, 'copyDisk' | 'packCopy'> = {
  async copyDisk(machine, id, signal) {
    const command = ['cp', '--reflink=auto', '--sparse=always', rawFile({ id }), localFiles.copy];
    await runFor(machine, 'copy the disk', command, { signal });
  },
  async packCopy(machine, signal) {
    const command = ['qemu-img', 'convert', '-f', 'raw', '-O', 'qcow2', localFiles.copy, baseCopy];
    await runFor(machine, 'convert the disk', command, { signal });
    await rename(join(machine.folder, baseCopy), join(machine.folder, localFiles.copy));
  },
};
