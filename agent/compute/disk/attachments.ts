/**
 * Attaching and detaching volumes. The server's record says which volumes it should have, and its host makes that true.
 * A volume is reserved in Block Storage before the record lists it and freed before the record drops it. If a host
 * dies in between, the sweeper frees the reservation, or the server's host repeats its step.
 */

import { hasCode, ShoalError } from '../../../proto/error.ts';
import { type HostId, newRequestId } from '../../../proto/ids.ts';
import { GiB } from '../../../proto/units.ts';
import type { Principal } from '../../http/port.ts';
import type { Formats } from '../../membership/formats.ts';
import type { Members } from '../../membership/port.ts';
import type { Runtime } from '../../runtime/ports.ts';
import type { Volume, Volumes } from '../../volume/port.ts';
import { disksOf, type VolumeAttachments, type VolumeDisk } from '../host/description.ts';
import type { HostCalls } from '../host/host-calls.ts';
import { withoutTaken } from '../host/taken-volumes.ts';
import { requireFeatures } from '../place/offers.ts';
import { findServer, type Records, type Server } from '../records.ts';
import type { History } from '../server/history.ts';
import { hostStatusOf, requireHost } from '../server/host-status.ts';
import { requireState, requireUnlocked } from '../server/server-state.ts';
import { callerFrom, type Servers } from '../server/servers.ts';
import { findVolume, trustedCaller, type VolumeOptions, withVolume } from './volume-disks.ts';

export interface Attachments {
  /** Throws NOT_FOUND unless the server has the volume. */
  show(principal: Principal, serverId: string, volumeId: string): Promise<VolumeDisk>;
  /** The volume becomes `in-use` once the host has plugged it in, or at once if the server has no host. */
  attach(
    principal: Principal,
    serverId: string,
    volumeId: string,
    options: Omit<VolumeOptions, 'role'>,
  ): Promise<VolumeDisk>;
  /** The volume becomes `available` once the guest has given it up. */
  detach(principal: Principal, serverId: string, volumeId: string): Promise<void>;
  setDeleteOnTermination(
    principal: Principal,
    serverId: string,
    volumeId: string,
    value: boolean,
  ): Promise<void>;
}

interface Parts {
  readonly records: Records;
  readonly members: Members;
  readonly volumes: Volumes;
  readonly hosts: HostCalls;
}

const requireVolume = (server: Server, volumeId: string): VolumeDisk => {
  const disk = findVolume(server, volumeId);
  if (disk) return disk;
  throw new ShoalError('NOT_FOUND', `Instance ${server.id} is not attached to volume ${volumeId}`);
};

const changeVolume = (server: Server, volumeId: string, change: Partial<VolumeDisk>): Server => {
  const disk = requireVolume(server, volumeId);
  return { ...server, disks: disksOf(server).map((one) => (one === disk ? { ...disk, ...change } : one)) };
};

/** How a server's host reports to Block Storage. */
export const reportAttachments = ({
  volumes,
  members,
}: Pick<Parts, 'volumes' | 'members'>): VolumeAttachments => ({
  complete: ({ id, host }, { volumeId, device }) =>
    volumes.attachments.attach(volumeId, id, { device, hostName: members.get(host as HostId)?.name ?? null }),
  release: ({ id }, { volumeId }) => volumes.attachments.detach(volumeId, id),
  isHeld: ({ id }, { volumeId }) => volumes.attachments.isHeld(volumeId, id),
});

/** After a forced detach. The server's host would find out by itself, but later, and an offloaded server has none. */
export const forgetVolume = async (
  { records, hosts }: Parts,
  attachmentId: string,
  serverId: string,
): Promise<void> => {
  const found = await findServer(records, serverId);
  if (!found) return;
  const server = await records.servers.change(
    found.projectId,
    serverId,
    (current) => current && withoutTaken(current, attachmentId),
  );
  if (server?.host) hosts.poke(server.host, serverId);
};

/** Tells the guest that its volume has grown. A host that is down sees the size in the record later. */
export const growVolume = async (
  {
    records,
    members,
    hosts,
    history,
    runtime,
  }: Parts & { readonly history: History; readonly runtime: Runtime },
  volume: Volume,
  serverId: string,
): Promise<void> => {
  const found = await findServer(records, serverId);
  if (!found) return;
  const server = await records.servers.change(found.projectId, serverId, (current) =>
    current && findVolume(current, volume.id)
      ? changeVolume(current, volume.id, { sizeBytes: volume.sizeGib * GiB })
      : current,
  );
  if (server && hostStatusOf(members, server) === 'up')
    await hosts.reconcile(server.host as HostId, serverId);
  const { userId, projectId, host } = found;
  const action = { name: 'extend_volume', requestId: newRequestId(), userId, projectId, host, task: null };
  await history.add(serverId, { kind: 'action', ...action, atMs: runtime.clock.wallMs() });
};

export const openAttachments = (
  parts: Parts & { readonly servers: Servers; readonly formats: Formats },
): Attachments => {
  const { members, volumes, servers, hosts } = parts;

  const requireReady = (principal: Principal, server: Server, action: string): void => {
    requireUnlocked(principal, server);
    requireFeatures(members, server, 'nbd');
    requireState(server, action, ['active', 'paused', 'stopped', 'shelved', 'shelved_offloaded']);
    if (server.host !== null) requireHost(members, server, 'change the volumes of');
  };

  /** No host has the volume open. If this is cut short, the user's next attempt or the next host finishes it. */
  const detachOffloaded = async (principal: Principal, serverId: string, volumeId: string): Promise<void> => {
    await volumes.attachments.detach(volumeId, serverId);
    await servers.update(principal, serverId, (server) => ({
      ...server,
      disks: disksOf(server).filter(
        (disk) => disk !== findVolume(server, volumeId) || disk.state !== 'detaching',
      ),
    }));
  };

  const alreadyAttached = (volumeId: string): ShoalError =>
    new ShoalError('BAD_REQUEST', `Invalid volume: volume ${volumeId} already attached`);

  return {
    show: async (principal, serverId, volumeId) =>
      requireVolume(await servers.show(principal, serverId), volumeId),
    async attach(principal, serverId, volumeId, options) {
      parts.formats.require(2, 'attach a volume');
      const server = await servers.show(principal, serverId);
      requireReady(principal, server, 'attach_volume');
      if (findVolume(server, volumeId)) throw alreadyAttached(volumeId);
      // `purgeServer` passes on `deleteOnTermination`, so an attach that fails can never delete the volume.
      const { id } = await volumes.attachments.reserve(callerFrom(principal), volumeId, {
        serverId,
        deleteOnTermination: false,
      });
      try {
        const volume = await volumes.get(trustedCaller(server), volumeId);
        const after = await servers.update(principal, serverId, (current) => {
          if (findVolume(current, volumeId)?.attachmentId === id) return current;
          requireReady(principal, current, 'attach_volume');
          if (findVolume(current, volumeId)) throw alreadyAttached(volumeId);
          return {
            ...current,
            disks: withVolume(disksOf(current), volume, id, { ...options, role: 'data' }),
          };
        });
        const disk = requireVolume(after, volumeId);
        if (after.host === null) await reportAttachments(parts).complete(after, disk);
        else hosts.poke(after.host, serverId);
        return disk;
      } catch (thrown) {
        // After any other error the record may have changed, and the sweeper decides.
        if (hasCode(thrown, 'CONFLICT', 'FORBIDDEN', 'NOT_FOUND'))
          await volumes.attachments.detach(volumeId, serverId);
        throw thrown;
      }
    },
    async detach(principal, serverId, volumeId) {
      const { host } = await servers.update(principal, serverId, (server) => {
        if (requireVolume(server, volumeId).role === 'root')
          throw new ShoalError('BAD_REQUEST', 'Cannot detach a root device volume');
        requireReady(principal, server, 'detach_volume');
        return changeVolume(server, volumeId, { state: 'detaching' });
      });
      if (host === null) return detachOffloaded(principal, serverId, volumeId);
      await volumes.attachments.beginDetach(volumeId, serverId);
      hosts.poke(host, serverId);
    },
    async setDeleteOnTermination(principal, serverId, volumeId, deleteOnTermination) {
      await servers.update(principal, serverId, (server) => {
        requireUnlocked(principal, server);
        return changeVolume(server, volumeId, { deleteOnTermination });
      });
    },
  };
};
