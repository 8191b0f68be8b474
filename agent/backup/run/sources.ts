/** The servers and volumes that a run has to take, from Compute and the tables of Block Storage. */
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
  /** Those whose volume was transferred without them, and then deleted. A run reaches snapshots only through their volume. */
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

  return {
    async *list(signal) {
      const isSealed = askOnce(parts.isSealed);
      for await (const { projectId, id, name } of parts.servers.walk())
        if (!(await isSealed(projectId))) yield { kind: 'server', projectId, id, name };
      for (const shard of shards)
        for await (const { projectId, id, name } of store.walk<VolumeRecord>('volume', shard, signal))
          if (!(await isSealed(projectId))) yield { kind: 'volume', projectId, id, name };
    },
    async hasData({ kind, id }) {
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
    async *orphanedSnapshots(signal) {
      const isSealed = askOnce(parts.isSealed);
      for (const shard of shards)
        for await (const snapshot of store.walk<SnapshotRecord>('snapshot', shard, signal)) {
          const { id, projectId, volumeId } = snapshot;
          if ((await isSealed(projectId)) || (await volumes.get(store.reader(), volumeId))) continue;
          // It may just have been deleted with its volume.
          if (await snapshots.get(store.reader(), id)) yield snapshot;
        }
    },
  };
};
