/**
 * Decides, before any other step, whether the process of one of this host's servers may go on. It may not if the server
 * has been elsewhere since, if a disk has lost writes that the guest saw succeed or is served no more, or if it keeps a volume
 * that was taken away.
 */

import { isTransient, type ShoalError } from '../../../proto/error.ts';
import { deadline } from '../../base/deadline.ts';
import { orAbort } from '../../base/or-abort.ts';
import { takenVolumesOf, withoutTaken } from '../disk/taken-volumes.ts';
import { type LeaseHolder, noTerm } from '../lease/holder.ts';
import { forcedDetachGraceMs } from '../limits.ts';
import { type DiskParts, machineExports, releaseExports } from '../machine/machine-disks.ts';
import { changeServer, isStillHere } from '../record/change-server.ts';
import { hasLocalDisks, needsLease } from '../record/disks.ts';
import type { Server, VolumeDisk } from '../record/server.ts';

interface CheckParts extends DiskParts {
  readonly lease: LeaseHolder;
}

const isOutdated = async (parts: CheckParts, { id, epoch }: Server): Promise<boolean> => {
  if (machineExports(parts, id).some(({ state, writer }) => state === 'lost' || writer.epoch !== epoch))
    return true;
  const machineEpoch = (await parts.hypervisor.definition(id))?.epoch ?? epoch;
  return machineEpoch !== epoch && (await parts.hypervisor.power(id)) !== 'stopped';
};

/** As after the loss of this host's metadata. The guest may rely on writes that it had not flushed, so it must boot again. */
const lacksExport = async (parts: CheckParts, { id }: Server): Promise<boolean> => {
  const disks = (await parts.hypervisor.definition(id))?.disks ?? [];
  const exported = new Set(machineExports(parts, id).map(({ diskId }) => diskId));
  if (disks.every((disk) => disk.source.kind !== 'nbd' || exported.has(disk.id))) return false;
  const power = await parts.hypervisor.power(id);
  return power !== 'stopped' && power !== 'off';
};

/** Whether the guest gave the disk up in time. */
const unplug = async (parts: CheckParts, server: Server, disk: VolumeDisk): Promise<boolean> => {
  if (disk.role === 'root' || server.move) return false;
  using limit = deadline('unplug a volume', forcedDetachGraceMs, undefined, parts.runtime.timers.after);
  return await orAbort(parts.hypervisor.detach(server.id, disk.id, limit.signal), limit.signal).then(
    () => true,
    () => false,
  );
};

const kill = async (parts: CheckParts, id: string, why: string): Promise<'killed'> => {
  parts.runtime.log.warn(why, { server: id });
  if (await parts.hypervisor.definition(id))
    await parts.hypervisor.setPower(id, 'stopped', { isForced: true });
  await releaseExports(parts, id);
  return 'killed';
};

/** Undefined if there was nothing to do. */
const giveUpTakenVolumes = async (
  parts: CheckParts,
  server: Server,
): Promise<'killed' | 'changed' | undefined> => {
  const { id } = server;
  for (const disk of await takenVolumesOf(parts, server)) {
    if (disk.role !== 'root' && disk.state !== 'detaching') {
      await changeServer(parts.records, server, isStillHere(server), (current) =>
        withoutTaken(current, disk.attachmentId),
      );
      return 'changed';
    }
    const exported = machineExports(parts, id).find(({ diskId }) => diskId === disk.id);
    if (!exported) continue;
    // QEMU flushes a disk that is unplugged, and its monitor hangs if nobody serves that disk.
    if (exported.state !== 'serving' || !(await unplug(parts, server, disk)))
      return kill(parts, id, 'killing a server whose volume was detached by force');
    await parts.disks.release(disk.id);
    return 'changed';
  }
  return undefined;
};

/** Unless the outcome is `current`, the caller looks again. */
export const checkCopy = async (
  parts: CheckParts,
  server: Server,
): Promise<'current' | 'killed' | 'changed'> => {
  const { id } = server;
  const outcome = await giveUpTakenVolumes(parts, server);
  if (outcome) return outcome;
  if (await isOutdated(parts, server)) return kill(parts, id, 'killing an outdated copy of a server');
  if (await lacksExport(parts, server)) return kill(parts, id, 'killing a server whose disk is not served');
  if (!needsLease(server)) {
    if (parts.hypervisor.guard.permits().machines[id] !== noTerm) return 'current';
    await kill(parts, id, 'killing a server that no other host has taken');
    await parts.lease.unguard(id);
    return 'killed';
  }
  const leaseTerm = await parts.lease.hold();
  if (parts.lease.isOvertaken(id) && ((await parts.hypervisor.power(id)) ?? 'stopped') !== 'stopped')
    return kill(parts, id, 'killing a server that a copy of this host may have run');
  if (server.leaseTerm === leaseTerm) {
    await parts.lease.guard(id, leaseTerm);
    return 'current';
  }
  // Either this or a failover from an earlier term changes the record, never both.
  await changeServer(parts.records, server, isStillHere(server), (current) => ({ ...current, leaseTerm }));
  return 'changed';
};

/**
 * Whether a failed step is tried again, instead of putting the server in ERROR. A start fails in many ways while a disk
 * is not served, as when the host finds after a power cut that its export is lost.
 */
export const shouldRetryStep = (parts: DiskParts, server: Server, error: ShoalError): boolean =>
  isTransient(error, { also: hasLocalDisks(server) ? [] : ['DISK_FULL'] }) ||
  machineExports(parts, server.id).some(({ state }) => state !== 'serving');
