/** The tables of the Block Storage service. */
import { ShoalError } from '../../../proto/error.ts';
import type { Formats } from '../../membership/formats.ts';
import type { Runtime } from '../../runtime/ports.ts';
import type { Tables } from '../../table/port.ts';
import { openTransactions } from '../../table/transaction/open-store.ts';
import type { Reader, Store, Transaction } from '../../table/transaction/port.ts';
import { storeName, volumeKinds } from './collections.ts';

const tableNames = [
  ...volumeKinds.map(({ kind }) => kind),
  'type',
  'default-type',
  'qos',
  'message',
  'job',
  'quota',
  'usage',
];

const emptyReader: Reader = { get: async () => undefined, list: async () => [] };

/** Until all hosts are upgraded, it is empty and refuses changes. `announce` gets the ids of new jobs. */
export const openStore = (
  {
    runtime,
    tables,
    formats,
  }: { readonly runtime: Runtime; readonly tables: Tables; readonly formats: Formats },
  announce: (jobIds: readonly string[]) => void,
): Store => {
  const store = openTransactions(
    { runtime, tables, announce, checkWritable() {} },
    { name: storeName, tableNames },
  );
  const isEnabled = (): boolean => formats.has('volumes');
  return {
    reader: (options) => (isEnabled() ? store.reader(options) : emptyReader),
    async transact(queue, work) {
      formats.require('volumes', 'change volumes');
      return store.transact(queue, work);
    },
    async *walk<Value>(table: string, partitionKey: string, signal?: AbortSignal) {
      if (isEnabled()) yield* store.walk<Value>(table, partitionKey, signal);
    },
    digest: async (...partition) => (isEnabled() ? store.digest(...partition) : undefined),
    sweep: async (shard) => (isEnabled() ? store.sweep(shard) : undefined),
  };
};

/** Throws what `work` throws, and never commits. */
export const dryRun = async (
  store: Store,
  queue: string,
  work: (tx: Transaction) => Promise<unknown>,
): Promise<void> => {
  const passed = new ShoalError('ABORTED', 'The dry run has passed');
  await store
    .transact(queue, async (tx) => {
      await work(tx);
      throw passed;
    })
    .catch((error: unknown) => {
      if (error !== passed) throw error;
    });
};
