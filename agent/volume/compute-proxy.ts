/** The calls behind Nova's old `os-volumes` and `os-snapshots`. Like Cinder's own, they do not wait for the work. */

import { newUuid } from '../../proto/ids.ts';
import { requireRoom } from '../membership/storage-room.ts';
import { oldestFirst } from '../table/transaction/collection.ts';
import type { Context } from './context.ts';
import { snapshots, volumes } from './model/collections.ts';
import { statusOf } from './model/status.ts';
import type { ProxiedVolume, VolumeProxy } from './port.ts';
import type { VolumeRecord } from './records.ts';
import { actorOf } from './resources/actor.ts';
import { createVolume } from './resources/create-volume.ts';
import { createSnapshot, deleteSnapshot } from './resources/snapshots.ts';
import { allTypes } from './resources/types.ts';
import { deleteVolume } from './resources/volumes.ts';

export const openComputeProxy = ({ members, store, zones }: Context): VolumeProxy => {
  const proxied = async (found: readonly VolumeRecord[]): Promise<ProxiedVolume[]> => {
    const types = await allTypes(store.reader());
    return found.toSorted(oldestFirst).map((volume) => ({
      ...volume,
      status: statusOf(volume),
      type: types.find(({ id }) => id === volume.typeId)?.name ?? null,
    }));
  };
  const one = async (volume: VolumeRecord): Promise<ProxiedVolume> =>
    (await proxied([volume]))[0] as ProxiedVolume;

  return {
    volumes: {
      list: async ({ projectId }) => proxied(await volumes.find(store.reader(), 'project', projectId)),
      get: async (caller, id) => one(await volumes.require(store.reader(), caller, id)),
      async create(caller, { snapshotId, ...fields }) {
        requireRoom(members, 'create the volume');
        const source = snapshotId
          ? ({ kind: 'snapshot', id: snapshotId } as const)
          : ({ kind: 'blank' } as const);
        const request = { ...fields, source, id: newUuid() };
        return one(
          await store.transact(caller.projectId, (tx) =>
            createVolume(tx, actorOf(caller), request, { zones }),
          ),
        );
      },
      delete: (caller, id) =>
        store.transact(caller.projectId, async (tx) =>
          deleteVolume(tx, actorOf(caller), await volumes.require(tx, caller, id), {}),
        ),
    },
    snapshots: {
      list: async ({ projectId }) =>
        (await snapshots.find(store.reader(), 'project', projectId)).toSorted(oldestFirst),
      get: (caller, id) => snapshots.require(store.reader(), caller, id),
      async create(caller, fields) {
        requireRoom(members, 'create the snapshot');
        const request = { ...fields, id: newUuid() };
        return store.transact(caller.projectId, (tx) => createSnapshot(tx, actorOf(caller), request));
      },
      delete: (caller, id) =>
        store.transact(caller.projectId, async (tx) =>
          deleteSnapshot(tx, actorOf(caller), await snapshots.require(tx, caller, id), false),
        ),
    },
  };
};
