/** Compaction of many records, and on disks that are really full. */
import { statfsSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { batchRecordsMax } from '../../agent/chunk/limits.ts';
import { systemRuntime } from '../../agent/runtime/system/runtime.ts';
import { openKeyValue } from '../../agent/store/lmdb-key-value.ts';
import { memoryKeyValue } from '../../agent/store/memory-key-value.ts';
import { KiB, MiB } from '../../proto/units.ts';
import { diskOf, mountTest } from '../small-disk.ts';
import { until } from '../until.ts';
import { holds, putSome, removeAll } from './holdings.ts';
import { chunkFolder, openFiles, tidyAll } from './open-files.ts';
import { damageAt } from './stored.ts';

test('compaction: keeps a chunk whose header is damaged, also while others are deleted', async (t) => {
  await using disk = await chunkFolder();
  const before = await disk.open();
  const [headerless] = await putSome(before, 1, 100);
  const others = [];
  for (let round = 0; round < 5; round++) others.push(...(await putSome(before, batchRecordsMax, 100)));
  await removeAll(before, others.splice(400));
  damageAt({ ...before.locate(headerless), at: 0, length: 8 });
  // A deletion while the survey rests hides the mismatch from it, and makes the count of the rest fit.
  const { timers } = systemRuntime({ level: 'error' });
  let meanwhile = async () => {};
  const files = await disk.open({ timers: { ...timers, sleep: () => meanwhile() } });
  meanwhile = () => removeAll(files, others.splice(399));
  await tidyAll(files);
  t.is(others.length, 399);
  await holds(t, files, [headerless, ...others]);
  await tidyAll(files);
  t.truthy(await (await disk.open({ store: memoryKeyValue() })).read(headerless), 'it has a header again');
});

for (const size of [6 * KiB, 100 * KiB])
  mountTest(
    `full disk: the space of deleted chunks of ${size} bytes comes back without one free byte`,
    async (t) => {
      await using disk = await diskOf(8);
      const freeBytes = () => statfsSync(disk.path).bavail * statfsSync(disk.path).bsize;
      const store = memoryKeyValue();
      const ids = await putSome(await openFiles([disk.path], { store }), Math.floor((6 * MiB) / size), size);
      await disk.fill();
      const files = await openFiles([disk.path], { store });
      t.is(freeBytes(), 0);
      // No batch is left without a live chunk.
      const kept = ids.filter((_, index) => index % 3 === 0);
      await removeAll(
        files,
        ids.filter((id) => !kept.includes(id)),
      );
      await tidyAll(files);
      // A deleted container's last blocks are free once its readers have closed it.
      await until('the space is back', () => freeBytes() > 3.5 * MiB);
      await holds(t, files, kept);
    },
  );

mountTest('full disk: space comes back when the index is on the same disk', async (t) => {
  await using disk = await diskOf(64);
  const directory = join(disk.path, 'store');
  const first = openKeyValue({ directory });
  const ids = await putSome(await openFiles([disk.path], { store: first }), 40, 300 * KiB);
  await disk.fill();
  await first.close();
  await disk.fill();
  const store = openKeyValue({ directory });
  const files = await openFiles([disk.path], { store });
  await holds(t, files, ids);
  for (const id of ids.splice(0, 30)) await files.remove(id, () => true);
  await tidyAll(files);
  ids.push(...(await putSome(await openFiles([disk.path], { store }), 10, 300 * KiB)));
  await holds(t, await openFiles([disk.path], { store }), ids);
  await store.close();
});
