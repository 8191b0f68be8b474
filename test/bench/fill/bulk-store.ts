/** Writes straight to the LMDB of a host that was stopped cleanly: no log and no sync. Several threads may each open it. */
import { join } from 'node:path';
import { open } from 'lmdb';
import type { KeyValue, KeyValueWriter } from '../../../agent/store/key-value.ts';
import { GiB } from '../../../proto/units.ts';

export const openBulkStore = (dataDir: string): KeyValue => {
  const database = open<Uint8Array, Uint8Array>({
    path: join(dataDir, 'rows'),
    keyEncoding: 'binary',
    encoding: 'binary',
    noSync: true,
    // It must not have to grow under another thread.
    mapSize: 256 * GiB,
  });
  const writer: KeyValueWriter = {
    get: (key) => database.getBinary(key),
    range: ({ from, to, limit }) => database.getRange({ start: from, end: to, limit }),
    put: (key, value) => void database.putSync(key, value),
    delete: (key) => void database.removeSync(key),
  };
  return {
    get: writer.get,
    range: writer.range,
    transact: async (work) => database.transactionSync(() => work(writer)),
    close: () => database.close(),
  };
};
