/**
 * Cleans up after other hosts: their abandoned transactions, and the SNAT and source ports of those that were removed.
 * After an upgrade it also rebuilds the index that older hosts did not keep.
 */

import type { HostId } from '../../../proto/ids.ts';
import type { Formats } from '../../membership/formats.ts';
import type { Members } from '../../membership/port.ts';
import { noteDeleted } from '../../runtime/deletion.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { type Reconciler, startReconciler } from '../../runtime/reconciler.ts';
import { shardOf } from '../../table/transaction/keys.ts';
import { ownShards } from '../../table/transaction/own-shards.ts';
import { rebuildBoundIndex } from '../model/bound-ports.ts';
import { hostPortsOf } from '../model/host-ports.ts';
import { listHosts, setHost } from '../model/hosts.ts';
import { removePort } from '../resources/port-records.ts';
import type { Store, Transaction } from '../store/port.ts';

const periodMs = 60_000;

const forgetHost = async (tx: Transaction, hostId: HostId): Promise<void> => {
  for (const port of await hostPortsOf(tx, hostId)) await removePort(tx, port);
  setHost(tx, hostId, undefined);
};

export const startSweeper = (
  runtime: Runtime,
  members: Members,
  store: Store,
  formats: Pick<Formats, 'has'>,
): Reconciler => {
  let missedBefore: HostId[] = [];
  const reconcile = async (signal: AbortSignal): Promise<void> => {
    const own = ownShards(members);
    for (const shard of own) {
      signal.throwIfAborted();
      await store.sweep(shard);
    }
    const missed = (own.length > 0 ? await listHosts(store.reader()) : [])
      .map(({ hostId }) => hostId)
      .filter((hostId) => own.includes(shardOf(hostId)) && !members.get(hostId));
    // Missed twice, because a host that has just joined may not be on this host's roster yet.
    for (const hostId of missed.filter((id) => missedBefore.includes(id))) {
      await store.transact(hostId, (tx) => forgetHost(tx, hostId));
      noteDeleted(runtime, 'port.orphan', hostId);
    }
    missedBefore = missed;
    if (formats.has('boundPortIndex')) for (const shard of own) await rebuildBoundIndex(store, shard, signal);
  };
  return startReconciler({ runtime, reconcile }, { name: 'network sweeper', periodMs });
};
