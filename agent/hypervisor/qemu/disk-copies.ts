/**
 * A machine's local disks at one instant, as changes since an earlier one. For a machine with a process, a backup job
 * copies the clusters that a dirty bitmap names into a file, so that the guest never waits for the reader. The bitmaps
 * last as long as the process. The files of a stopped machine are read in place.
 */
import { randomBytes } from 'node:crypto';
import type { BigIntStats } from 'node:fs';
import { type FileHandle, open, stat, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ShoalError } from '../../../proto/error.ts';
import { MiB } from '../../../proto/units.ts';
import { deadline } from '../../base/deadline.ts';
import { orAbort } from '../../base/or-abort.ts';
import { isLocal } from '../devices.ts';
import { layerChanges, openLayer } from '../disk-layer.ts';
import { copyReserveBytes, pausedMsMax } from '../limits.ts';
import { findMachineProcess } from '../machine-process.ts';
import type { CopyRequest, Disk, DiskCopies, DiskCopy, Power } from '../port.ts';
import {
  type Backup,
  type BlockNode,
  blockNodesOf,
  clearCopies,
  copyFileOf,
  runBackups,
} from './block-jobs.ts';
import { slotIds } from './components.ts';
import { diskFile, type QemuDefinition } from './definition.ts';
import { hasLiveGuest } from './hot-plug.ts';
import { createQcow2 } from './local-disks.ts';
import { grant, type Machine, requireDefinition } from './machine.ts';
import { powerOf } from './power.ts';
import { slotOf } from './slots.ts';
import { startWatchdog } from './watchdog.ts';

/** The unit of a backup job, and of qcow2. A bitmap takes 2 MiB for each TiB. */
const granularity = 64 * 1024;
/** A bitmap that is in use by a job cannot record, so the job gets a copy under this name. */
const changedBitmap = 'changed';

interface Source {
  readonly machine: Machine;
  readonly definition: QemuDefinition;
  readonly disks: readonly Disk[];
  readonly request: CopyRequest;
  /** Keeps a file open until the copies are disposed of. */
  openFile(name: string): Promise<FileHandle>;
}

const copyOf = async (
  { id, source }: Disk,
  file: FileHandle,
  facts: Pick<DiskCopy, 'mark' | 'isIncremental'>,
): Promise<DiskCopy> => {
  const layer = await openLayer(file);
  const below = facts.isIncremental ? 'unchanged' : source.kind === 'image' ? source : 'zeros';
  return { diskId: id, sizeBytes: layer.sizeBytes, ...facts, changes: () => layerChanges(layer, below) };
};

const stampOf = ({ ino, size, mtimeNs }: BigIntStats): string => `file-${ino}-${size}-${mtimeNs}`;

const copyStopped = async ({
  machine,
  definition,
  disks,
  request,
  openFile,
}: Source): Promise<DiskCopy[]> => {
  const copies: DiskCopy[] = [];
  for (const disk of disks) {
    const file = await openFile(diskFile(definition, disk));
    const mark = stampOf(await file.stat({ bigint: true }));
    const isIncremental = mark === request.since[disk.id];
    const copy = await copyOf(disk, file, { mark, isIncremental });
    async function* changes(): ReturnType<DiskCopy['changes']> {
      if (!isIncremental) yield* copy.changes();
      const hasStarted = await findMachineProcess(machine.folder, machine.id);
      if (hasStarted || stampOf(await file.stat({ bigint: true })) !== mark)
        throw new ShoalError(
          'BUSY',
          `Cannot copy the disks of machine ${machine.id}: it was started meanwhile`,
        );
    }
    copies.push({ ...copy, changes });
  }
  await request.onCut();
  return copies;
};

const pausedForCopy = new WeakSet<Machine>();

/** The short pause of a copy is the driver's own, and the reconciler must not end it. */
export const powerBesideCopy = async (machine: Machine): Promise<Power> => {
  const wasPaused = pausedForCopy.has(machine);
  const power = await powerOf(machine);
  return power === 'paused' && (wasPaused || pausedForCopy.has(machine)) ? 'running' : power;
};

/** If the agent dies, a watchdog resumes the guest. */
const whilePaused = async (machine: Machine, work: () => Promise<void>): Promise<void> => {
  if ((await powerOf(machine)) !== 'running') return work();
  const program = [process.execPath, fileURLToPath(new URL('./resume-process.ts', import.meta.url))];
  const watchdog = startWatchdog(machine.folder, 3 * pausedMsMax, program);
  pausedForCopy.add(machine);
  try {
    await machine.qemu.execute('stop');
    await work();
  } finally {
    await machine.qemu.execute('cont').finally(() => {
      watchdog.dismiss();
      pausedForCopy.delete(machine);
    });
  }
};

/** The bitmap `since` goes on recording, so a copy that fails later loses nothing. */
const backupOf = (slot: number, mark: string, since: string | undefined): Backup => {
  const node = slotIds(slot).backend;
  const add = (name: string, disabled: boolean) => ({
    type: 'block-dirty-bitmap-add',
    data: { node, name, granularity, disabled },
  });
  const merge = { type: 'block-dirty-bitmap-merge', data: { node, target: changedBitmap, bitmaps: [since] } };
  return {
    slot,
    file: copyFileOf(slot),
    scope: since ? { sync: 'bitmap', bitmap: changedBitmap, 'bitmap-mode': 'never' } : { sync: 'top' },
    actions: [add(mark, false), ...(since ? [add(changedBitmap, true), merge] : [])],
  };
};

/** Removes the others. Resolves with the bytes that it covers, or undefined if the disk has no such bitmap. */
const keepBitmap = async ({ qemu }: Machine, node: BlockNode, wanted: string | undefined) => {
  const bitmaps = node['dirty-bitmaps'] ?? [];
  const kept = bitmaps.find(({ name, recording }) => name && name === wanted && recording);
  for (const { name } of bitmaps)
    if (name && name !== kept?.name)
      await qemu.execute('block-dirty-bitmap-remove', { node: node['node-name'], name });
  return kept?.count;
};

/** A full file system would pause every guest of the host. */
const requireRoom = async ({ id, folder }: Machine, neededBytes: number): Promise<void> => {
  const { bavail, bsize } = await statfs(folder);
  if (bavail * bsize >= neededBytes + copyReserveBytes) return;
  const needed = Math.ceil((neededBytes + copyReserveBytes) / MiB);
  throw new ShoalError(
    'DISK_FULL',
    `Cannot copy the disks of machine ${id}: its host needs ${needed} MiB of free space`,
  );
};

const copyLive = async (source: Source, signal: AbortSignal): Promise<DiskCopy[]> => {
  const { machine, definition, disks, request } = source;
  const mark = `since-${randomBytes(8).toString('hex')}`;
  const nodes = await blockNodesOf(machine);
  const plans: { disk: Disk; backup: Backup; isIncremental: boolean }[] = [];
  let neededBytes = 0;
  for (const disk of disks) {
    const slot = slotOf(definition, disk);
    const node = nodes.find((each) => each['node-name'] === slotIds(slot).backend);
    if (!node) throw new ShoalError('BUSY', `Machine ${machine.id} does not have its disk ${disk.id} now`);
    const changedBytes = await keepBitmap(machine, node, request.since[disk.id]);
    const isIncremental = changedBytes !== undefined;
    neededBytes +=
      changedBytes ?? (await stat(join(machine.folder, diskFile(definition, disk)))).blocks * 512;
    const backup = backupOf(slot, mark, isIncremental ? request.since[disk.id] : undefined);
    await createQcow2(machine, join(machine.folder, backup.file), node.image['virtual-size']);
    await grant(machine, [backup.file]);
    plans.push({ disk, backup, isIncremental });
  }
  await requireRoom(machine, neededBytes);
  const atInstant = (cut: () => Promise<void>): Promise<void> => {
    const work = (): Promise<void> => cut().then(request.onCut);
    return request.pauses ? whilePaused(machine, work) : work();
  };
  await runBackups(
    machine,
    plans.map(({ backup }) => backup),
    atInstant,
    signal,
  );
  const copies: DiskCopy[] = [];
  for (const { disk, backup, isIncremental } of plans)
    copies.push(await copyOf(disk, await source.openFile(backup.file), { mark, isIncremental }));
  return copies;
};

/** Call it under the machine's lock. The copies do not need the lock, and leave nothing behind if the agent dies. */
export const copyDisks = async (
  machine: Machine,
  request: CopyRequest,
  signal: AbortSignal,
): Promise<DiskCopies> => {
  const definition = await requireDefinition(machine);
  const disks = request.diskIds.map((id) => {
    const disk = definition.disks.find((each) => each.id === id);
    if (disk && isLocal(disk)) return disk;
    throw new ShoalError('BUSY', `Machine ${machine.id} does not have the local disk ${id} now`);
  });
  await using files = new AsyncDisposableStack();
  const openFile = async (name: string): Promise<FileHandle> =>
    files.use(await open(join(machine.folder, name)));
  const onCut = async (): Promise<void> => {
    using limit = deadline(`hold machine ${machine.id} until its other disks are cut`, pausedMsMax, signal);
    await orAbort(request.onCut(), limit.signal);
  };
  const source = { machine, definition, disks, request: { ...request, onCut }, openFile };
  const hasProcess = (await hasLiveGuest(machine)) || (await powerOf(machine)) === 'off';
  await clearCopies(machine);
  const copies = await (hasProcess ? copyLive(source, signal) : copyStopped(source)).finally(() =>
    clearCopies(machine),
  );
  const kept = files.move();
  return { copies, [Symbol.asyncDispose]: () => kept.disposeAsync() };
};
