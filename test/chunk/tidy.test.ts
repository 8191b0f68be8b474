/** Compaction frees blocks as it goes, but only those that it knows to be unused. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import test from 'ava';
import { openChunkIndex } from '../../agent/chunk/container/chunk-index.ts';
import { batchBytesMax, batchRecordsMax, blockBytes, indexPageKeys } from '../../agent/chunk/limits.ts';
import { memoryKeyValue } from '../../agent/store/memory-key-value.ts';
import { sub } from '../../agent/store/namespace.ts';
import { KiB } from '../../proto/units.ts';
import { holds, putSome, removeAll } from './holdings.ts';
import { chunkFolder, tidyAll } from './open-files.ts';
import { damageAt } from './stored.ts';

test('compaction: a chunk with a damaged header is kept when a deletion disturbs the survey', async (t) => {
  await using disk = await chunkFolder();
  const before = await disk.open();
  const [headless] = await putSome(before, 1, 20 * KiB);
  // So many records that the survey pauses once. A full batch would open a second container.
  const ids = [];
  while (ids.length < indexPageKeys) ids.push(...(await putSome(before, batchRecordsMax / 2, 100)));
  const [kept, late, ...dead] = ids;
  await removeAll(before, dead);
  const { path, at } = before.locate(headless);
  damageAt({ path, at: at - blockBytes, length: 8 });

  let duringPause = async () => {};
  const files = await disk.open({ timers: { sleep: () => duringPause(), after: () => () => {} } });
  await files.indexed();
  duringPause = () => removeAll(files, [late]);
  await tidyAll(files);
  t.not(files.locate(kept).path, path);
  await holds(t, files, [headless, kept]);
});

test('compaction: after an interruption, the chunks that have not moved are found without the index', async (t) => {
  await using disk = await chunkFolder();
  const before = await disk.open();
  const ids = [];
  for (const size of [batchBytesMax / 2, batchBytesMax / 2, 200 * KiB])
    ids.push(...(await putSome(before, 1, size)));
  const { path } = before.locate(ids[0]);
  const index = openChunkIndex(sub(disk.store, 'chunk-index'), {});
  await index.transact((writer) =>
    writer.update(index.get(ids[0]).container, (usage) => ({ ...usage, deadBytes: 2 * usage.bytes })),
  );

  const files = await disk.open();
  await files.indexed();
  await tidyAll(files, () => Promise.reject(new Error('interrupted')));
  t.not(files.locate(ids[0]).path, path);
  t.is(files.locate(ids[2]).path, path);
  const rebuilt = await disk.open({ store: memoryKeyValue() });
  await rebuilt.indexed();
  await holds(t, rebuilt, ids);
});

test('a container that is deleted under the agent is noticed, and indexed again if it is put back', async (t) => {
  await using disk = await chunkFolder();
  const files = await disk.open();
  const ids = await putSome(files, 3, 20 * KiB);
  const { path } = files.locate(ids[0]);
  const reported = new Set();
  files.onDamage((id) => reported.add(id));
  await tidyAll(files);
  t.is(reported.size, 0);

  const bytes = readFileSync(path);
  rmSync(path);
  await tidyAll(files);
  t.deepEqual([[...reported].sort(), files.locate(ids[0])], [ids.toSorted(), undefined]);
  writeFileSync(path, bytes);
  await tidyAll(files);
  await holds(t, await disk.open(), ids);
});
