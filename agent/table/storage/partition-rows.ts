/** Walks through all rows of one partition. */
import type { Partition } from '../../ring/port.ts';
import type { KeyValueReader } from '../../store/key-value.ts';
import {
  afterPrefix,
  digestBytes,
  indexOfPartition,
  type RowName,
  rowKey,
  rowKeyHeadBytes,
  rowsPrefix,
} from './keys.ts';
import { parentOf } from './row-partition.ts';

/** The bytes are the store's: copy what must live longer than the step. */
export interface PartitionRow {
  /** To continue after this row, pass `justAfter(position)` as `from`. */
  readonly position: Uint8Array;
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** The rows of a root partition are contiguous. Those of a part of it are found through its index. */
export function* partitionRows(
  reader: KeyValueReader,
  partition: Partition,
  from?: Uint8Array,
): Generator<PartitionRow, void> {
  if (parentOf(partition) === undefined) {
    const to = afterPrefix(rowsPrefix(partition));
    for (const { key, value } of reader.range({ from: from ?? rowsPrefix(partition), ...(to && { to }) }))
      yield { position: key, key, value };
    return;
  }
  yield* partitionRowsByDigest(reader, partition, from);
}

/** In the order of the Merkle tree. */
export function* partitionRowsByDigest(
  reader: KeyValueReader,
  partition: Partition,
  from?: Uint8Array,
): Generator<PartitionRow, void> {
  for (const entry of reader.range({ ...indexOfPartition(partition), ...(from && { from }) })) {
    const position = Uint8Array.from(entry.key);
    const key = rowKey(partition, entry.value.subarray(0, digestBytes), entry.value.subarray(digestBytes));
    const value = reader.get(key);
    if (value) yield { position, key, value };
  }
}

/** A copy of the name in a row's key. */
export const nameOfKey = (key: Uint8Array): RowName => {
  const kept = Uint8Array.from(key);
  return {
    group: kept.subarray(rowKeyHeadBytes - digestBytes, rowKeyHeadBytes),
    sortKey: kept.subarray(rowKeyHeadBytes),
  };
};
