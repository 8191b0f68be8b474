import type { Store } from '../../../agent/network/store/port.ts';
import { instead } from '../instead.ts';

/** A planted bug: the address bitmaps are read outside the transaction, so a concurrent claim goes unnoticed. */
export const unvalidatedAddresses = (store: Store): Store => ({
  ...store,
  transact: (queue, work) =>
    store.transact(queue, (tx) =>
      work(instead(tx, { get: (key) => (key[0] === 'address-block' ? store.reader() : tx).get(key) })),
    ),
});
