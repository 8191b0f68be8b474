/** Rewinds a server's disks, on its host. Any step may be repeated, also by the server's next host. */

import { ShoalError } from '../../../proto/error.ts';
import type { VolumeRewinds } from '../../volume/port.ts';
import { requireHeld } from '../disk/taken-volumes.ts';
import { releaseExports } from '../machine/machine-disks.ts';
import type { MachineParts } from '../machine/machines.ts';
import { changeServer, isStillHere } from '../record/change-server.ts';
import { pluggedDisksOf } from '../record/disks.ts';
import type { RewindJob } from '../record/job.ts';
import { failTask } from '../record/outcomes.ts';
import { bootKey } from '../record/records.ts';
import type { SavedServer } from '../record/saved-server.ts';
import type { Server, ServerDisk } from '../record/server.ts';
import { failed } from '../record/server-state.ts';
import { volumesOf } from '../record/volume-disks.ts';
import { survivingGuest } from './replaced-guest.ts';
import { withSavedDevices } from './rewind-plan.ts';

/** Keeps the present as the job's undo point unless the server is half rewound, and reads the job's point. Idempotent. */
export type PrepareRewind = (server: Server, job: RewindJob) => Promise<SavedServer>;

export interface RewindParts extends MachineParts {
  readonly volumes: { readonly rewinds: Pick<VolumeRewinds, 'restoreImage'> };
  readonly prepareRewind: PrepareRewind;
}

const stopMachine = async (parts: RewindParts, server: Server): Promise<void> => {
  const { disks, hypervisor } = parts;
  if (await hypervisor.definition(server.id)) await hypervisor.setPower(server.id, 'stopped');
  await releaseExports(parts, server.id);
  await parts.firmware.save(server);
  for (const { id } of pluggedDisksOf(server)) {
    // An earlier host may have died as the writer. A later one has taken the job from this host.
    const writer = (await disks.get(id))?.writer;
    if (writer && writer.epoch <= server.epoch) await disks.detach(id, server.id);
  }
};

/** With a flavor that has no disk size, a root disk is as large as its image, which may have been larger then. */
const growToFit = async ({ disks }: RewindParts, job: RewindJob): Promise<void> => {
  for (const { diskId, source } of job.disks) {
    const [{ sizeBytes }, disk] = await Promise.all([disks.describe(source), disks.get(diskId)]);
    if (disk && disk.sizeBytes < sizeBytes) await disks.grow(diskId, sizeBytes);
  }
};

/** After a failed rebuild, so that the undo point describes the disk that it holds. Undefined if the job is lost. */
const takeBackGuest = async (
  { records }: RewindParts,
  server: Server,
  isSameJob: (now: Server) => boolean,
): Promise<Server | undefined> => {
  const boot = await records.boots.get(server.id, bootKey);
  const guest = survivingGuest(server, boot);
  if (!boot || !guest) return server;
  if (guest.image) await records.boots.put(server.id, bootKey, { ...boot, image: guest.image });
  // The row leaves these out if they were undefined.
  const { hardware, chosenProperties } = guest.record;
  return changeServer(records, server, isSameJob, (now) => ({
    ...now,
    ...guest.record,
    hardware,
    chosenProperties,
  }));
};

/** What a rebuild or a change of hardware may have changed since. The flavor, the ports and the name stay as they are. */
const restoreGuest = async (
  parts: RewindParts,
  server: Server,
  saved: SavedServer,
): Promise<Partial<Server>> => {
  const { image, hardware, key, createdAtMs, rebuiltAtMs = createdAtMs, guestPassword = '' } = saved.record;
  await parts.firmware.replace(server, saved);
  const machine = { hardware, chosenProperties: saved.record.chosenProperties };
  if (rebuiltAtMs === (server.rebuiltAtMs ?? createdAtMs)) return machine;
  const { boots } = parts.records;
  const boot = await boots.get(server.id, bootKey);
  if (boot && saved.boot.image) await boots.put(server.id, bootKey, { ...boot, image: saved.boot.image });
  const root = pluggedDisksOf(server).find(({ role }) => role === 'root');
  const volume = root?.storage === 'volume' && saved.volumes.find(({ id }) => id === root.volumeId);
  if (volume) await parts.volumes.rewinds.restoreImage(volume);
  return { ...machine, image, key, guestPassword, rebuiltAtMs };
};

export const runRewind = async (
  parts: RewindParts,
  server: Server,
  job: RewindJob,
): Promise<Partial<Server>> => {
  const isSameJob = (now: Server): boolean =>
    isStillHere(server)(now) &&
    now.wanted !== 'deleted' &&
    now.job?.kind === 'rewind' &&
    now.job.undoPointId === job.undoPointId;
  const lost = new ShoalError('ABORTED', `This host no longer rewinds server ${server.id}`);
  const confirm = async (disk: ServerDisk): Promise<void> => {
    const now = await parts.records.servers.get(server.projectId, server.id);
    if (!now || !isSameJob(now)) throw lost;
    await requireHeld(parts, server, disk);
  };

  await stopMachine(parts, server);
  const present = await takeBackGuest(parts, server, isSameJob);
  if (!present) throw lost;
  const saved = await parts.prepareRewind(present, job);
  await growToFit(parts, job);
  const begun = await changeServer(parts.records, server, isSameJob, (now) => ({
    ...(parts.formats.has('guestIdentity') ? withSavedDevices(now, saved.record) : now),
    isHalfRewound: true,
  }));
  if (!begun) throw lost;
  for (const disk of volumesOf(begun)) await parts.attachments.rename(begun, disk);
  for (const disk of pluggedDisksOf(server)) {
    const source = job.disks.find(({ diskId }) => diskId === disk.id)?.source;
    if (source) await parts.disks.revert(source, { into: disk.id, confirm: () => confirm(disk) });
  }
  return {
    ...(await restoreGuest(parts, present, saved)),
    isHalfRewound: undefined,
    wanted: job.wanted,
    taskState: 'rebuild_spawning',
  };
};

/** A server whose disks are untouched goes back to what it was doing. */
export const failedRewind = (server: Server, job: RewindJob, reason: string, nowMs: number): Server =>
  server.isHalfRewound
    ? failed(server, `The rewind stopped halfway. Rewind the server again. ${reason}`, nowMs)
    : { ...failTask(server, reason), wanted: job.wanted, taskState: 'rebuild_spawning' };
