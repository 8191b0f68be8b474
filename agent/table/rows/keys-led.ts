/**
 * Partition keys of one table that have rows, each at one host of its owners: the first that seems to be there, by this host's opinion.
 * For a moment it may be two, or none. Others' groups are passed over, in turns.
 */
import type { HostId } from '../../../proto/ids.ts';
import type { Timers } from '../../runtime/ports.ts';
import type { KeyValueReader } from '../../store/key-value.ts';
import type { Leaders } from '../registers/leaders.ts';
import { type FindPlace, justAfter } from '../storage/keys.ts';
import { listGroups } from '../storage/row-store.ts';

export async function* keysLed(
  {
    self,
    leaders,
    keyValue,
    findPlace,
    timers,
  }: {
    readonly self: HostId;
    readonly leaders: Pick<Leaders, 'of'>;
    readonly keyValue: KeyValueReader;
    readonly findPlace: FindPlace;
    readonly timers: Pick<Timers, 'sleep'>;
  },
  table: string,
): AsyncGenerator<string, void> {
  for (let from: Uint8Array | undefined; ; ) {
    const groups = listGroups(keyValue, from);
    for (const { record } of groups) {
      if (record.table !== table || record.rows === 0) continue;
      if (leaders.of(findPlace(table, record.partitionKey)) === self) yield record.partitionKey;
    }
    const last = groups.at(-1);
    if (!last) return;
    from = justAfter(last.key);
    await timers.sleep(1);
  }
}
