/** The host that alone holds what is newest of some row: what it has just acknowledged may still be on its way to the others. */
import type { KeyValue } from '../../../agent/store/key-value.ts';
import { afterPrefix, rowsPrefix } from '../../../agent/table/storage/keys.ts';
import { compareLww, decodeRow, type LwwState } from '../../../agent/table/storage/row.ts';
import type { HostId } from '../../../proto/ids.ts';

export const aheadOfAll = (
  stores: readonly (readonly [HostId, KeyValue])[],
  partitionCount: number,
): HostId | undefined => {
  const newest = new Map<string, { readonly state: LwwState; readonly hosts: HostId[] }>();
  for (const [host, store] of stores)
    for (let partition = 0; partition < partitionCount; partition++) {
      const from = rowsPrefix(partition);
      const to = afterPrefix(from);
      for (const { key, value } of store.range({ from, ...(to && { to }) })) {
        const { state } = decodeRow(value);
        if (state.kind !== 'lww') continue;
        const name = Buffer.from(key).toString('latin1');
        const held = newest.get(name);
        const order = held ? compareLww(state, held.state) : 1;
        if (order > 0) newest.set(name, { state, hosts: [host] });
        if (order === 0) held?.hosts.push(host);
      }
    }
  return [...newest.values()].find(({ hosts }) => hosts.length === 1)?.hosts[0];
};
