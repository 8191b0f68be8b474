/** Compute's part of a restore: frees the servers, groups and aggregates from the old hosts, and builds the indexes. */
import { drawUuid } from '../../base/uuid.ts';
import type { RestoreDraft } from '../../flow/restore-draft.ts';
import { bootstrapped } from '../flavor/flavors.ts';
import { noLease } from '../lease/lease.ts';
import { idsPerMs } from '../move/migration-log.ts';
import type { ServerGroup } from '../place/group-policy.ts';
import { backupHost } from '../place/server-zone.ts';
import { pack } from '../quota/ledger.ts';
import { hasFirmware, rowOf, type SavedFirmware } from '../record/firmware-rows.ts';
import { bootKey, flavorPartition, indexPartition, indexTable, type KeyPair } from '../record/records.ts';
import type { Flavor, Server } from '../record/server.ts';
import { restoreFleet } from './restore-fleet.ts';
import { type RestoredServer, restoredServer } from './restored-server.ts';

/** What the backup has besides the records. */
export interface ComputeFacts {
  readonly keepsStopped: boolean;
  /** The record and the firmware's stores at the instant of the disks, and the ids of the own disks that were saved. */
  captureOf(serverId: string):
    | {
        readonly record: Server;
        readonly diskIds: readonly string[];
        readonly firmware?: SavedFirmware | undefined;
      }
    | undefined;
  /** The volume's disk, unless the volume is gone or was saved with another server. */
  diskOfVolume(volumeId: string, serverId: string): string | undefined;
}

const restoreServers = (draft: RestoreDraft, facts: ComputeFacts): RestoredServer[] => {
  const { clock, chance } = draft.runtime;
  // A backup of an earlier release has them among its rows too, from another instant.
  draft.take('server-uefi');
  const takenVolumes = new Set<string>();
  let moveId = clock.wallMs() * idsPerMs;
  return draft.take<Server>('server').flatMap((latest) => {
    const { id, projectId, name, metadata, tags = [], description = null, lock = null } = latest;
    const capture = facts.captureOf(id);
    if (latest.wanted === 'deleted') return [];
    if (latest.vmState === 'building' && !capture) {
      draft.leaveOut('server', latest, 'Dropped, because it was still being built.');
      return [];
    }
    // Without a ledger, a server counts against the quota only if it needs no admission.
    const saved = {
      ...(capture?.record ?? latest),
      name,
      metadata,
      tags,
      description,
      lock,
      needsAdmission: false,
    };
    const restored = restoredServer(saved, {
      nowMs: clock.wallMs(),
      keepsStopped: facts.keepsStopped,
      hasOwnDisk: (diskId) => capture?.diskIds.includes(diskId) ?? false,
      diskOfVolume: (volumeId) => (takenVolumes.has(volumeId) ? undefined : facts.diskOfVolume(volumeId, id)),
      newId: () => drawUuid(chance),
      newMoveId: () => moveId--,
    });
    const { server, notes } = restored;
    for (const disk of server.disks ?? []) if (disk.storage === 'volume') takenVolumes.add(disk.volumeId);
    for (const [kind, text] of notes)
      if (kind === 'left out') draft.leaveOut('server', server, text);
      else draft.note(kind, 'server', server, text);
    draft.set('server', projectId, id, server);
    draft.set(indexTable, indexPartition(id), id, { projectId });
    if (capture?.firmware && hasFirmware(capture.firmware))
      draft.set('server-uefi', id, bootKey, rowOf(capture.firmware));
    if (server.host !== null) draft.set('server-by-host', backupHost, id, { projectId });
    return restored;
  });
};

const restoreGroups = (draft: RestoreDraft, servers: readonly Server[]): void => {
  const members = Map.groupBy(servers, ({ groupId }) => groupId);
  const groups = draft.take<ServerGroup>('server-group');
  for (const group of groups) {
    const { id, projectId } = group;
    const memberIds = members.get(id)?.map((server) => server.id) ?? [];
    draft.set('server-group', projectId, id, { ...group, memberIds, reservations: [] });
    draft.set('server-group-index', 'group', id, { projectId });
  }
  for (const [projectId, own] of Map.groupBy(groups, (group) => group.projectId)) {
    const items = own.map(({ id, userId }) => ({ id, userId, vcpus: 0, memoryMiB: 0 }));
    draft.set('compute-ledger', projectId, 'groups', pack(items));
  }
};

export const restoreCompute = (draft: RestoreDraft, facts: ComputeFacts): RestoredServer[] => {
  const restored = restoreServers(draft, facts);
  restoreGroups(
    draft,
    restored.map(({ server }) => server),
  );
  restoreFleet(draft);
  // No machine runs there, so nobody has to wait for the lease to run out.
  draft.set('host-lease', backupHost, 'lease', { ...noLease, durationMs: 0 });
  for (const { partitionKey, sortKey, row } of draft.list<KeyPair>('key-pair'))
    draft.set('key-pair', partitionKey, sortKey, { ...row, needsAdmission: false });
  for (const { row } of draft.list<Flavor>('flavor'))
    draft.set('flavor-name', flavorPartition, row.name, { id: row.id });
  draft.set('flavor-name', flavorPartition, bootstrapped, { id: '' });
  return restored;
};
