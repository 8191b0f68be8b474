/** The index across its pages, and the walk of a directory in the order of its disk. */
import { appendFileSync, statSync, truncateSync } from 'node:fs';
import { basename } from 'node:path';
import test from 'ava';
import { chunkIdOf } from '../../agent/chunk/chunk-name.ts';
import { encodeBatch, headerBytesOf } from '../../agent/chunk/container/batch.ts';
import { openChunkIndex } from '../../agent/chunk/container/chunk-index.ts';
import { entryKey, noUsage, sumKeyOf } from '../../agent/chunk/container/index-keys.ts';
import { ringPosition, wholeRing } from '../../agent/chunk/container/position.ts';
import { alignedBytesMin, batchRecordsMax, indexPageKeys } from '../../agent/chunk/limits.ts';
import { memoryKeyValue } from '../../agent/store/memory-key-value.ts';
import { sub } from '../../agent/store/namespace.ts';
import { putSome } from './holdings.ts';
import { beforeContainers, chunkFolder, someChunk } from './open-files.ts';
import { damageAt, namesIn } from './stored.ts';
import { idOf, range, signal } from './virtual-runtime.ts';

const container = '00000000abcd';

test('a large index is listed and audited in pages, with a pause between them', async (t) => {
  const store = memoryKeyValue();
  let pauses = 0;
  const index = openChunkIndex(store, { sleep: async () => pauses++ });
  const ids = range(indexPageKeys + 100)
    .map((number) => chunkIdOf(Buffer.from(`${number}`)))
    .sort()
    .sort((a, b) => ringPosition(a) - ringPosition(b));
  await index.transact((writer) => ids.map((id) => writer.set(id, { container, at: 1, length: 1 })));
  const listed = (...which) => Array.fromAsync(index.entries(...which), ({ name }) => name);
  t.deepEqual([await listed(), pauses], [ids, 1]);
  const span = { from: ringPosition(ids[10]), to: ringPosition(ids[20]) };
  for (const [after, first] of [
    [0, 10],
    [14, 15],
    [30, 20],
  ])
    t.deepEqual(await listed(span, ids[after]), ids.slice(first, 20));

  const sums = await index.sums(wholeRing);
  const stray = sumKeyOf(entryKey(`${idOf(201)}.1`));
  await store.transact((writer) => {
    for (const at of [0, indexPageKeys - 1, -1]) writer.delete(sumKeyOf(entryKey(ids.at(at))));
    writer.put(stray, Buffer.alloc(32, 1));
  });
  pauses = 0;
  t.deepEqual([await index.audit(signal), pauses, await index.audit(signal)], [4, 2, 0]);
  t.deepEqual(await index.sums(wholeRing), sums);
});

test('a deleted record is dead space apart from what is punched out, and a deleted file is none', async (t) => {
  for (const [at, punched, deadBytes] of [
    [0, 0, 0],
    [59, 0, 100],
    [59, 60, 40],
  ]) {
    const store = memoryKeyValue();
    const index = openChunkIndex(store, {});
    await index.transact((writer) => writer.set(idOf(1), { container, at, length: 100 }));
    await index.transact((writer) => writer.set(idOf(1), undefined, punched));
    t.deepEqual([...openChunkIndex(store, {}).usages], [[container, { ...noUsage, deadBytes }]]);
    t.is((await index.sums(wholeRing)).size, 0);
    await index.transact((writer) => writer.update(container, () => undefined));
    t.deepEqual([index.usages.size, openChunkIndex(store, {}).usages.size], [0, 0]);
  }
});

test('a lost index is rebuilt from a container of several pages, and counts only its damaged record as dead', async (t) => {
  await using disk = await chunkFolder();
  const before = await disk.open();
  const { path } = before.locate((await putSome(before, 1, 20))[0]);
  const ids = [];
  truncateSync(path);
  while (ids.length <= indexPageKeys) {
    const chunks = range(batchRecordsMax)
      .map(() => someChunk(20))
      .map(({ id, bytes }) => ({ name: id, bytes }));
    const { pieces, at, end } = encodeBatch(basename(path), statSync(path).size, chunks);
    appendFileSync(path, Buffer.concat(pieces, end - at));
    ids.push(...chunks.map(({ name }) => name));
  }
  damageAt({ path, at: headerBytesOf(batchRecordsMax), length: 20 });
  ids.shift();
  const store = memoryKeyValue();
  t.deepEqual(await namesIn(await disk.open({ store })), ids.sort());
  const usages = [...openChunkIndex(sub(store, 'chunk-index'), {}).usages.values()];
  t.like(usages, [
    { end: statSync(path).size, isSealed: true, chunks: ids.length, bytes: 20 * ids.length, deadBytes: 20 },
  ]);
});

test('a walk takes files before containers and resumes at any cursor, and one read verifies only good records', async (t) => {
  await using disk = await chunkFolder();
  const singles = (await putSome(await disk.open(beforeContainers), 3, 50)).sort();
  const expected = singles.map((id) => ({ id, length: 50 }));
  const files = await disk.open();
  for (const length of [100, alignedBytesMin - 1, alignedBytesMin, 200]) {
    const [id] = await putSome(files, 1, length);
    expected.push({ id, length, isPacked: length < alignedBytesMin });
  }
  const walk = (after?) => Array.fromAsync(files.inspect(disk.path, after));
  const all = await walk();
  t.deepEqual(
    all.map(({ cursor: _, ...chunk }) => chunk),
    expected,
  );
  for (const [at, { cursor }] of all.entries()) t.deepEqual(await walk(cursor), all.slice(at + 1));

  const [bad, ...good] = all.slice(3).map(({ id }) => id);
  damageAt(files.locate(bad));
  t.deepEqual(await files.verifyPacked([...good, bad, singles[0], someChunk().id]), new Set(good));
});

test('an audit corrects each count of a container by itself, and drops an entry that leads nowhere', async (t) => {
  await using disk = await chunkFolder();
  const [id] = await putSome(await disk.open(), 2, 100);
  const index = openChunkIndex(sub(disk.store, 'chunk-index'), {});
  for (const wrong of [{ chunks: 5 }, { bytes: 1 }]) {
    await index.transact((writer) =>
      writer.update(index.get(id).container, (usage) => ({ ...usage, ...wrong })),
    );
    const files = await disk.open();
    await files.indexed();
    await index.transact((writer) => writer.set(idOf(1), { container, at: 1, length: 1 }));
    await files.audit(signal);
    t.deepEqual(
      [files.held(), index.get(idOf(1))],
      [{ chunks: 2, usedBytes: 200, singleFiles: 0 }, undefined],
    );
  }
});
