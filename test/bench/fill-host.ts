/** Fills the data directory of a stopped host with small chunks and their reference rows, much faster than uploads would. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { chunkIdOf } from '../../agent/chunk/chunk-name.ts';
import { partitionOf } from '../../agent/ring/partition.ts';
import { defaultSettings } from '../../agent/ring/settings.ts';
import { rowPartitionsOf } from '../../agent/ring/wide.ts';
import { openKeyValue } from '../../agent/store/lmdb-key-value.ts';
import { sub } from '../../agent/store/namespace.ts';
import { encodeSortKey, placeFinder } from '../../agent/table/storage/keys.ts';
import { writeRow } from '../../agent/table/storage/row-store.ts';
import { codec } from '../../proto/codec.ts';
import type { ChunkId } from '../../proto/ids.ts';
import type { Stamp } from '../../proto/stamp.ts';

const chunkBytes = 64;
const table = 'chunk-ref';

export const chunkFolderOf = (dataDir: string): string => join(dataDir, 'chunks', 'v1', 'chunk');
const contentOf = (index: number): Buffer => Buffer.from(String(index).padStart(chunkBytes));

export const chunkIds = (chunks: number): ChunkId[] =>
  Array.from({ length: chunks }, (_, index) => chunkIdOf(contentOf(index)));

export const fillChunks = (dataDir: string, ids: readonly ChunkId[]): void => {
  for (const [prefix, indexes] of Map.groupBy(ids.keys(), (index) => ids[index].slice(0, 2))) {
    const folder = join(chunkFolderOf(dataDir), prefix);
    mkdirSync(folder, { recursive: true });
    for (const index of indexes) writeFileSync(join(folder, ids[index]), contentOf(index));
  }
  // Or the agent's first fsyncs would wait for all these files.
  execFileSync('sync', ['--file-system', dataDir]);
};

/** Hosts that are given the same `stamp` hold the same rows. */
export const fillRows = async (dataDir: string, ids: readonly ChunkId[], stamp: Stamp): Promise<void> => {
  const { partitionBits } = defaultSettings;
  const findPlace = placeFinder({
    splits: 0,
    partitionCount: 2 ** partitionBits,
    rowPartitionCount: rowPartitionsOf({ partitionBits }),
    partitionOf: (key) => partitionOf(key, partitionBits),
  });
  const store = openKeyValue({ directory: join(dataDir, 'rows') });
  const value = codec(table).encode({ length: chunkBytes });
  const state = { kind: 'lww', stamp, weight: chunkBytes, value } as const;
  // One partition for each transaction, so that no page is written twice.
  for (const some of Map.groupBy(ids, (id) => partitionOf(`${table}\0${id}`, partitionBits)).values())
    await sub(store, 'tables').transact((writer) => {
      for (const id of some) writeRow(writer, findPlace(table, id), encodeSortKey('bench'), undefined, state);
    });
  await store.close();
};
