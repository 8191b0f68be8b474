/** Deleted chunks give their space back on each supported file system. */
import { execFileSync, spawnSync } from 'node:child_process';
import { statfsSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { openDataDirectory } from '../../agent/chunk/disk/data-directory.ts';
import { supportedFileSystems } from '../../agent/chunk/disk/file-systems.ts';
import { freeSpaceAgeMs } from '../../agent/chunk/limits.ts';
import { checkFileSystem } from '../../agent/compose/doctor/system-checks.ts';
import { KiB, MiB } from '../../proto/units.ts';
import { loopDisksMissing, openLoopDisk } from '../agents/loop-disk.ts';
import { lacking, skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { holds, putSome, removeAll } from './holdings.ts';
import { chunkFolder, openFiles, tidyAll } from './open-files.ts';

const loopTest = skipIf(test.serial, loopDisksMissing() ?? lacking('btrfs-progs'));

const mount = async (t, name: string) => {
  const folder = await chunkFolder();
  t.teardown(folder[Symbol.asyncDispose]);
  const path = join(folder.path, 'mount');
  t.teardown((await openLoopDisk(path, name.toLowerCase(), 320 * MiB)).unmount);
  const freeBytes = () => {
    execFileSync('sync', ['--file-system', path]);
    const { bavail, bsize } = statfsSync(path);
    return bavail * bsize;
  };
  return { path, freeBytes, open: (options = {}) => openFiles([path], { store: folder.store, ...options }) };
};

/** Deletes three chunks of four, so that every batch keeps some. */
const thinOut = async (files, ids) => {
  await removeAll(
    files,
    ids.filter((_, at) => at % 4 !== 0),
  );
  return ids.filter((_, at) => at % 4 === 0);
};

for (const name of supportedFileSystems)
  loopTest(`${name}: deleted chunks free their space on a disk that is nearly full`, async (t) => {
    const { path, freeBytes, open } = await mount(t, name);
    t.like(await checkFileSystem(path), [{ status: 'ok', detail: `${path} is on ${name}` }]);
    const files = await open();
    const ids = [...(await putSome(files, 96, MiB)), ...(await putSome(files, 512, 8 * KiB))];
    spawnSync('fallocate', ['--length', String(freeBytes() - 4 * MiB), join(path, 'filling')]);
    t.true(freeBytes() < 6 * MiB, 'the live chunks do not fit a second time');
    const kept = await thinOut(files, ids);
    await until('the space is back', () => tidyAll(files).then(() => freeBytes() > 75 * MiB), 30_000);
    t.is(files.compactableBytes(), 0);
    // Compaction has measured the free space while the disk was full, and that figure is cached.
    await sleep(2 * freeSpaceAgeMs);
    await holds(t, files, [...kept, ...(await putSome(files, 64, MiB))]);
  });

loopTest('btrfs: the space that an earlier release counted as freed comes back', async (t) => {
  const { freeBytes, open } = await mount(t, 'btrfs');
  const earlier = await open({
    async openDirectory(...given) {
      const directory = await openDataDirectory(...given);
      return { ...directory, containers: { ...directory.containers, holesFreeSpace: true } };
    },
  });
  const kept = await thinOut(earlier, await putSome(earlier, 32, MiB));
  const before = freeBytes();
  const files = await open();
  t.true(files.compactableBytes() > 23 * MiB);
  await tidyAll(files);
  await until('the space is back', () => freeBytes() > before + 20 * MiB, 30_000);
  await holds(t, files, kept);
});

test('doctor warns of any other file system', async (t) => {
  const [{ status, detail }] = await checkFileSystem('/proc');
  t.is(status, 'warn');
  t.regex(detail, /type 0x9fa0, which is not supported. Use one of ext4, XFS, btrfs/);
});
