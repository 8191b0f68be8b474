/** The servers, volumes and lone snapshots that a run has to take, from Compute and the tables of Block Storage. */
import type { ServerRewinds } from '../../compute/port.ts';
import type { Formats } from '../../membership/formats.ts';
import type { Runtime } from '../../runtime/ports.ts';
import type { DeclaredTables, Tables } from '../../table/port.ts';
import { reopened } from '../../table/reopened.ts';
import { oldestFirst } from '../../table/transaction/collection.ts';
import { shards } from '../../table/transaction/keys.ts';
import { snapshots, volumes } from '../../volume/model/collections.ts';
import { openStore } from '../../volume/model/store.ts';
import type { SnapshotRecord, VolumeRecord } from '../../volume/records.ts';
import type { SavedSnapshot } from '../items.ts';
import { askOnce, type IsSealed } from '../records/sealed-rows.ts';
import type { Resource } from './units.ts';

export interface Sources {
  list(signal: AbortSignal): AsyncIterable<Resource>;
  /** False if it is gone, is being deleted, or never had a disk. */
  hasData(resource: { readonly kind: string; readonly id: string }): Promise<boolean>;
  /** Those that have been taken, oldest first. */
  snapshotsOf(volumeId: string): Promise<SavedSnapshot['record'][]>;
  /** Undefined if it is gone. */
  snapshot(id: string): Promise<SavedSnapshot['record'] | undefined>;
  /** Those that `list` cannot give during an upgrade, and that no volume brings along. */
  orphanedSnapshots(signal: AbortSignal): AsyncIterable<SnapshotRecord>;
}

export const openSources = (parts: {
  readonly runtime: Runtime;
  readonly tables: Tables & DeclaredTables;
  readonly formats: Formats;
  readonly servers: Pick<ServerRewinds, 'find' | 'walk'>;
  readonly isSealed: IsSealed;
}): Sources => {
  const tables = reopened(parts.tables);
  const store = openStore({ ...parts, tables }, () => {});

  /** Those that a transfer has left behind, each with its volume unless the new owner has deleted that. */
  async function* loneSnapshots(
    signal: AbortSignal,
  ): AsyncGenerator<[SnapshotRecord, VolumeRecord | undefined], void> {
    const isSealed = askOnce(parts.isSealed);
    for (const shard of shards)
      for await (const snapshot of store.walk<SnapshotRecord>('snapshot', shard, signal)) {
        if (!snapshot.ref || (await isSealed(snapshot.projectId))) continue;
        const volume = await volumes.get(store.reader(), snapshot.volumeId);
        if (volume?.projectId !== snapshot.projectId) yield [snapshot, volume];
      }
  }

  return {
    async *list(signal) {
      const isSealed = askOnce(parts.isSealed);
      for await (const { projectId, id, name } of parts.servers.walk())
        if (!(await isSealed(projectId))) yield { kind: 'server', projectId, id, name };
      for (const shard of shards)
        for await (const { projectId, id, name } of store.walk<VolumeRecord>('volume', shard, signal))
          if (!(await isSealed(projectId))) yield { kind: 'volume', projectId, id, name };
      if (parts.formats.has('loneSnapshotBackups'))
        for await (const [{ projectId, id, name }] of loneSnapshots(signal))
          yield { kind: 'snapshot', projectId, id, name };
    },
    async hasData({ kind, id }) {
      if (kind === 'snapshot') return (await snapshots.get(store.reader(), id)) !== undefined;
      if (kind === 'volume') {
        const volume = await volumes.get(store.reader(), id);
        return Boolean(volume?.diskId) && volume?.state !== 'deleting';
      }
      const server = await parts.servers.find(id);
      return server !== undefined && server.launchedAtMs !== null;
    },
    async snapshotsOf(volumeId) {
      const found = (await snapshots.find(store.reader(), 'volume', volumeId)).sort(oldestFirst);
      return found.flatMap(({ ref, ...record }) => (ref ? [{ ...record, ref }] : []));
    },
    async snapshot(id) {
      const record = await snapshots.get(store.reader(), id);
      return record?.ref ? { ...record, ref: record.ref } : undefined;
    },
    async *orphanedSnapshots(signal) {
      if (parts.formats.has('loneSnapshotBackups')) return;
      // It may just have been deleted with its volume.
      for await (const [snapshot, volume] of loneSnapshots(signal))
        if (!volume && (await snapshots.get(store.reader(), snapshot.id))) yield snapshot;
    },
  };
};
