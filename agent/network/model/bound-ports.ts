/**
 * The ports of a network that are bound to a host, without reading the unbound ports and floating IPs of all projects.
 * Agents before format level 5 do not keep the index `boundOn`, so it is used only after it has been rebuilt.
 */
import { isDeepStrictEqual } from 'node:util';
import { shardOf } from '../../table/transaction/keys.ts';
import type { PortRecord } from '../records.ts';
import type { Key, Reader, Store } from '../store/port.ts';
import { networks, ports } from './collections.ts';

/** Set once the index is right for all networks of a shard. */
const rebuiltKey = (shard: string): Key => ['rebuilt-index', shard, 'port/boundOn'];

const withoutIndex = async (reader: Reader, networkId: string): Promise<PortRecord[]> =>
  (await ports.find(reader, 'network', networkId)).filter(({ hostId }) => hostId !== null);

export const boundPortsOf = async (reader: Reader, networkId: string): Promise<PortRecord[]> =>
  (await reader.get(rebuiltKey(shardOf(networkId))))
    ? ports.find(reader, 'boundOn', networkId)
    : withoutIndex(reader, networkId);

/** Call it only from format level 5 on. It may be interrupted and repeated. */
export const rebuildBoundIndex = async (store: Store, shard: string, signal: AbortSignal): Promise<void> => {
  if (await store.reader().get(rebuiltKey(shard))) return;
  for (const { id: networkId } of await networks.all(store.reader(), [shard])) {
    const byId = (list: PortRecord[]): Map<string, PortRecord> =>
      new Map(list.map((port) => [port.id, port]));
    const wanted = byId(await withoutIndex(store.reader(), networkId));
    const found = byId(await ports.find(store.reader(), 'boundOn', networkId));
    for (const id of new Set([...wanted.keys(), ...found.keys()])) {
      signal.throwIfAborted();
      if (isDeepStrictEqual(wanted.get(id), found.get(id))) continue;
      await store.transact(id, async (tx) => {
        const port = await ports.get(tx, id);
        tx.set(['port', `boundOn/${networkId}`, id], port?.hostId ? port : undefined);
      });
    }
  }
  await store.transact(shard, async (tx) => tx.set(rebuiltKey(shard), true));
};
