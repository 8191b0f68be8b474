/** The store on a disk that is full, or that hangs. */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { cannotFit } from '../../agent/store/full-disk.ts';
import { openKeyValue } from '../../agent/store/lmdb-key-value.ts';
import { withTimeLimit } from '../../agent/store/time-limit.ts';
import { KiB } from '../../proto/units.ts';
import { steadyTimers, useVirtualTime } from '../fake/steady-time.ts';

useVirtualTime(test);

/** A folder whose file system reports `freeKiB`. */
const fillingDisk = (t, freeKiB) => {
  const [disk, { statfsSync }] = [{ freeKiB, directory: fs.mkdtempSync(join(tmpdir(), 'shoal-full-')) }, fs];
  fs.statfsSync = () => ({ bsize: KiB, bavail: disk.freeKiB, bfree: disk.freeKiB });
  syncBuiltinESMExports();
  t.teardown(() => {
    fs.statfsSync = statfsSync;
    syncBuiltinESMExports();
    fs.rmSync(disk.directory, { recursive: true });
  });
  return disk;
};
const key = Buffer.of(1);

test.serial('changes must fit into the free space and free pages, with the pages that they copy', (t) => {
  const disk = fillingDisk(t, 10);
  fs.writeFileSync(join(disk.directory, 'data.mdb'), crypto.getRandomValues(new Uint8Array(64 * KiB)));
  const counts = {
    pageSize: KiB,
    treeDepth: 2,
    treeBranchPageCount: 1,
    treeLeafPageCount: 9,
    overflowPages: 4,
  };
  const isRefused = (lastPageNumber, bytes) =>
    cannotFit(disk.directory, () => ({ ...counts, lastPageNumber }), [
      { key },
      { key, value: Buffer.alloc(bytes - 1) },
    ]);
  // 14 pages are used, 16 are held back, 6 are copied, and the file has blocks for 64.
  for (const [pages, fitsKiB] of [
    [20, 4],
    [50, 24],
    [100, 38],
  ])
    t.deepEqual([isRefused(pages, fitsKiB * KiB), isRefused(pages, fitsKiB * KiB + 1)], [false, true]);
  disk.freeKiB = 1_024;
  t.false(isRefused(20, 2_048 * KiB));
});

test.serial(
  'a full disk refuses a write whole, and the log is used again once 64 MiB are free',
  async (t) => {
    const disk = fillingDisk(t, 0);
    const store = openKeyValue(disk);
    const put = () => store.transact((writer) => writer.put(key, key));
    await t.throwsAsync(put(), { code: 'DISK_FULL' });
    t.deepEqual([store.get(key), store.commits], [undefined, 0]);
    const isLogged = () =>
      ['log.0', 'log.1'].some((name) => fs.statSync(join(disk.directory, name)).size > 0);
    for (disk.freeKiB of [65_535, 65_536]) t.false(await put().then(isLogged));
    t.true(await put().then(isLogged));
    disk.freeKiB = 0;
    await store.close();
    const reopened = openKeyValue(disk);
    t.deepEqual([reopened.get(key), reopened.commits], [key, 3]);
    await reopened.close();
  },
);

test('while a commit is overdue, further ones fail at once', async (t) => {
  const { transact } = withTimeLimit({ transact: steadyTimers.sleep }, steadyTimers, 100);
  await transact(99);
  for (const takesMs of [150, 1]) await t.throwsAsync(transact(takesMs), { code: 'UNREACHABLE' });
  await steadyTimers.sleep(51);
  await t.notThrowsAsync(transact(1));
});
