/**
 * Decides, before any other step, whether the process of one of this host's servers may go on. It may not if the server
 * has been elsewhere since, or if a disk has lost writes that the guest saw succeed.
 */
import type { ShoalError } from '../../../proto/error.ts';
import type { LeaseHolder } from '../lease/holder.ts';
import type { Server } from '../records.ts';
import { hasLocalDisks, needsLease } from './description.ts';
import { type DiskParts, machineExports, releaseExports } from './machine-disks.ts';

interface CheckParts extends DiskParts {
  readonly lease: LeaseHolder;
}

const isOutdated = async (parts: CheckParts, { id, epoch }: Server): Promise<boolean> => {
  if (machineExports(parts, id).some(({ state, writer }) => state === 'lost' || writer.epoch !== epoch))
    return true;
  const machineEpoch = (await parts.hypervisor.definition(id))?.epoch ?? epoch;
  return machineEpoch !== epoch && (await parts.hypervisor.power(id)) !== 'stopped';
};

/** Unless the outcome is `current`, the caller looks again. */
export const checkCopy = async (
  parts: CheckParts,
  server: Server,
): Promise<'current' | 'killed' | 'changed'> => {
  const { id, projectId, epoch, host } = server;
  if (await isOutdated(parts, server)) {
    parts.runtime.log.warn('killing an outdated copy of a server', { server: id });
    if (await parts.hypervisor.definition(id))
      await parts.hypervisor.setPower(id, 'stopped', { isForced: true });
    await releaseExports(parts, id);
    return 'killed';
  }
  if (!needsLease(server)) return 'current';
  const leaseTerm = await parts.lease.hold();
  if (server.leaseTerm === leaseTerm) {
    await parts.lease.guard(id, leaseTerm);
    return 'current';
  }
  // Either this or a failover from an earlier term changes the record, never both.
  await parts.records.servers.change(projectId, id, (current) =>
    current?.epoch === epoch && current.host === host ? { ...current, leaseTerm } : current,
  );
  return 'changed';
};

/**
 * Whether a failed step is tried again, instead of putting the server in ERROR. A start fails in many ways while a disk
 * is not served, as when the host finds after a power cut that its export is lost.
 */
export const isTransient = (parts: DiskParts, server: Server, error: ShoalError): boolean =>
  error.retryable ||
  (error.code === 'DISK_FULL' && !hasLocalDisks(server)) ||
  machineExports(parts, server.id).some(({ state }) => state !== 'serving');
