/** Reads a server as a restore point or a backup keeps it. */

import { isDeepStrictEqual } from 'node:util';
import { ShoalError } from '../../../proto/error.ts';
import type { HostId } from '../../../proto/ids.ts';
import { isUuid } from '../../base/uuid.ts';
import type { Members } from '../../membership/port.ts';
import type { Volumes } from '../../volume/port.ts';
import { hasStores } from '../machine/firmware-copies.ts';
import { backupHost } from '../place/server-zone.ts';
import { hasLocalDisks, pluggedDisksOf } from '../record/disks.ts';
import { firmwareOf, newestFirmware } from '../record/firmware-rows.ts';
import { bootKey, findServer, type Records } from '../record/records.ts';
import type { Coverage, CoverageOptions, SavedServer } from '../record/saved-server.ts';
import type { Server } from '../record/server.ts';
import { volumesOf } from '../record/volume-disks.ts';
import { type Ports, portsOf } from '../server/server-ports.ts';
import { isReplacingDisks } from './rewind-plan.ts';

export interface SaveParts {
  readonly records: Records;
  readonly members: Members;
  readonly ports: Ports;
  readonly volumes: Volumes;
}

export const findLiveServer = async (
  { records }: SaveParts,
  id: string,
  projectId?: string,
): Promise<Server | undefined> => {
  if (!isUuid(id)) return undefined;
  const server = await (projectId ? records.servers.get(projectId, id) : findServer(records, id));
  return server?.wanted === 'deleted' ? undefined : server;
};

/** Leaves out a volume that was detached by force. */
export const saveServer = async (parts: SaveParts, record: Server): Promise<SavedServer> => {
  const { records, volumes } = parts;
  const held = async ({ volumeId }: { readonly volumeId: string }) =>
    (await volumes.attachments.isHeld(volumeId, record.id)) ? volumes.rewinds.find(volumeId) : undefined;
  const [boot, firmware, ports, attached] = await Promise.all([
    records.boots.get(record.id, bootKey),
    hasStores(record) ? newestFirmware(records, record.id) : undefined,
    portsOf(parts.ports, record),
    Promise.all(volumesOf(record).map(held)),
  ]);
  return {
    record,
    boot: boot ?? { userData: null, adminPassword: '' },
    ...firmwareOf(firmware?.saved ?? {}),
    nics: ports.map(({ id, macAddress, networkId, securityGroupIds, portSecurity }) => ({
      id,
      macAddress,
      networkId,
      securityGroupIds,
      ...(portSecurity && securityGroupIds.length === 0 && { isClosed: true }),
    })),
    volumes: attached.filter((volume) => volume !== undefined),
  };
};

/** Members must not get at another project's volume that an admin has attached, so only backups include it. */
const coveredDisksOf = ({ record, volumes }: SavedServer, isBackup: boolean) =>
  pluggedDisksOf(record).filter((disk) => {
    if (disk.storage !== 'volume') return disk.role !== 'rescue';
    const volume = volumes.find(({ id }) => id === disk.volumeId);
    return volume !== undefined && (isBackup || volume.projectId === record.projectId);
  });

/** Changes whenever a disk comes, goes, or gets other content than the guest's. */
const stateOf = (saved: SavedServer, isBackup: boolean): unknown => [
  saved.record.rebuiltAtMs,
  saved.record.rewoundAtMs,
  coveredDisksOf(saved, isBackup).map((disk) => [disk.id, disk.storage === 'volume' && disk.attachmentId]),
];

/** A user's point has no secrets, which user data may hold. */
const forUsers = (saved: SavedServer): SavedServer => ({
  ...saved,
  boot: { userData: null, adminPassword: '', ...(saved.boot.image && { image: saved.boot.image }) },
  volumes: saved.volumes.filter(({ projectId }) => projectId === saved.record.projectId),
});

export const coverServer = async (
  parts: SaveParts,
  server: Server,
  { isBackup, isUndo }: CoverageOptions,
): Promise<Coverage> => {
  const { id, projectId, host, wanted } = server;
  const changing = (): ShoalError =>
    new ShoalError('BUSY', `Cannot take a point of server ${id} while its disks are being changed`);
  if (!isUndo && isReplacingDisks(server)) {
    if (server.vmState !== 'error' || server.taskState) throw changing();
    // Not BUSY: this lasts until its owner acts, and a backup would wait for it.
    throw new ShoalError(
      'CONFLICT',
      `Cannot take a point of server ${id}: it is in ERROR, and a change of its disks has stopped halfway. Rewind or rebuild it`,
    );
  }
  // A restored server that still waits for a host has no writer.
  if (host && host !== backupHost && wanted !== 'stopped' && !parts.members.isReachable(host as HostId))
    throw new ShoalError('UNREACHABLE', `Cannot take a point of server ${id}: its host is down`);
  const before = await saveServer(parts, server);
  const covered = coveredDisksOf(before, isBackup);
  return {
    diskIds: covered.filter(({ storage }) => storage !== 'local').map((disk) => disk.id),
    volumeIds: Object.fromEntries(volumesOf({ disks: covered }).map((disk) => [disk.id, disk.volumeId])),
    hasLocalCopies: hasLocalDisks(server),
    async save() {
      const now = await findLiveServer(parts, id, projectId);
      if (!now) return undefined;
      const after = await saveServer(parts, now);
      if (!isDeepStrictEqual(stateOf(after, isBackup), stateOf(before, isBackup))) throw changing();
      return isBackup ? after : forUsers(after);
    },
  };
};
