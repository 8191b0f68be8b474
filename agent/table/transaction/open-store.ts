import { asShoalError, ShoalError } from '../../../proto/error.ts';
import { backoffMs } from '../../base/backoff.ts';
import { keyedSerial } from '../../base/serial.ts';
import type { Runtime } from '../../runtime/ports.ts';
import type { ReadOptions, Tables } from '../port.ts';
import { Attempt } from './attempt.ts';
import { Cells } from './cells.ts';
import { memoize, uniqueKeys } from './keys.ts';
import type { Key, Reader, Store, StoreSchema, Transaction } from './port.ts';

/** Half of the 60 s after which most clients give up. */
const retryForMs = 30_000;
/** Half of the requests that a host serves at once, so that one project cannot take them all. */
const queuedMax = 512;

export interface StoreParts {
  readonly runtime: Runtime;
  readonly tables: Tables;
  /** Throws if nothing may be written. */
  checkWritable(): void;
  announce(ids: readonly string[]): void;
}

const openReader = (cells: Cells, options?: ReadOptions): Reader => {
  const get = memoize(async (key: Key) => (await cells.visible(key, await cells.get(key)))?.value);
  const list = memoize(async (partition: readonly [string, string]) => {
    const entries = await cells.list(...partition, options);
    const versions = entries.map(({ sortKey, row }) =>
      options?.fromAnyCopy ? row.committed : cells.visible([...partition, sortKey], row),
    );
    return (await Promise.all(versions)).flatMap((version) => (version ? [version.value] : []));
  });
  return {
    get: <Value>(key: Key) => get(key) as Promise<Value | undefined>,
    list: <Value>(table: string, partitionKey: string) => list([table, partitionKey]) as Promise<Value[]>,
  };
};

export const openTransactions = <Table extends string>(
  { runtime, tables, checkWritable, announce }: StoreParts,
  schema: StoreSchema<Table>,
): Store<Table> => {
  const { clock, timers, chance, log } = runtime;
  const cells = new Cells(runtime, tables, schema);
  const queues = keyedSerial(`${schema.name} changes of`, queuedMax);

  const commit = async (attempt: Attempt): Promise<boolean> => {
    if (attempt.hasWrites) checkWritable();
    const isCommitted = await attempt.commit();
    if (isCommitted) announce([...attempt.announced]);
    return isCommitted;
  };

  const retry = async <Result>(work: (tx: Transaction) => Promise<Result>): Promise<Result> => {
    const startedAtMs = clock.wallMs();
    const deadlineMs = clock.monotonicMs() + retryForMs;
    let contended: Key[] = [];
    let lastRefusal: string | undefined;
    for (let round = 0; clock.monotonicMs() < deadlineMs; round++) {
      const attempt = new Attempt(runtime, cells, startedAtMs);
      try {
        // Locking what went stale last time keeps a stream of short transactions from starving a long one.
        await attempt.lock(contended);
        const [outcome] = await Promise.allSettled([work(attempt)]);
        if (outcome.status === 'rejected') {
          // A refusal may come from reading half of another transaction. One that repeats does not.
          const { retryable, message } = asShoalError(outcome.reason);
          if (retryable || message === lastRefusal || (await attempt.validate())) throw outcome.reason;
          lastRefusal = message;
        } else if (await commit(attempt)) return outcome.value;
      } finally {
        await attempt.unlock().catch((error) => log.debug('Transaction left to the sweep', { error }));
      }
      contended = uniqueKeys([...contended, ...attempt.staleKeys]);
      await timers.sleep(backoffMs(round, { baseMs: 5, capMs: 200, random: () => chance.random() }));
    }
    throw new ShoalError(
      'CONTENDED',
      `Too many requests are changing the same ${schema.name} resources. Try again.`,
    );
  };

  return {
    reader: (options) => openReader(cells, options),
    transact: (queue, work) => queues.run(queue, () => retry(work)),
    walk: <Value>(table: Table, partitionKey: string, signal?: AbortSignal) =>
      cells.walk(table, partitionKey, signal) as AsyncIterable<Value>,
    digest: (table, partitionKey) => cells.digest(table, partitionKey),
    sweep: (shard) => cells.sweep(shard),
  };
};
