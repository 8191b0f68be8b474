/** What a chunk directory makes of a disk that is full, failing or damaged, and which directory a chunk goes to. */
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { directoryClasses } from '../../agent/chunk/class/directories.ts';
import { encodeBatch } from '../../agent/chunk/container/batch.ts';
import { batchesIn } from '../../agent/chunk/container/scan.ts';
import { openDataDirectory } from '../../agent/chunk/disk/data-directory.ts';
import { diskAt } from '../../agent/chunk/disk/disk.ts';
import { fileSystemOf, supportedFileSystems } from '../../agent/chunk/disk/file-systems.ts';
import { freeSpaceAgeMs, quarantineFilesMax } from '../../agent/chunk/limits.ts';
import { directoryOrder } from '../../agent/chunk/local/choose-directory.ts';
import { GiB, MiB } from '../../proto/units.ts';
import { holds, putSome, removeAll } from './holdings.ts';
import { chunkFolder } from './open-files.ts';
import { fail, idOf, outcomeOf, range, signal } from './virtual-runtime.ts';

test('errors: a failing disk is retired and a full one is not, and a read is damage only if the disk takes writes', async (t) => {
  await using folder = await chunkFolder();
  mkdirSync(join(folder.path, 'v1'));
  for (const [doing, fields, expected, why, below = ''] of [
    ...['EIO', 'EROFS', 'ENXIO', 'ENOENT', 'EACCES'].map((code) => [
      'writing',
      { code },
      'INTERNAL',
      `${code} while writing`,
    ]),
    ...['ENOSPC', 'EDQUOT'].map((code) => ['writing', { code }, 'DISK_FULL']),
    ['writing', { code: 'EMFILE' }, 'INTERNAL'],
    ['writing', { code: 20 }, 20],
    ['reading', { code: 'ENOENT' }, undefined],
    ['reading', { errno: -24 }, 'INTERNAL'],
    ...[{ code: 'EIO' }, { errno: -74 }, { errno: -117 }].map((each) => ['reading', each, 'DAMAGED']),
    ['reading', { code: 'EIO' }, 'INTERNAL', 'ENOENT while testing it with a write', 'gone'],
  ]) {
    const reasons = [];
    const call = diskAt(join(folder.path, below), (reason) => reasons.push(reason))[doing];
    const failing = () => Promise.reject(Object.assign(new Error('failed'), fields));
    t.deepEqual([await outcomeOf(() => call('it', failing)), reasons[0]], [expected, why]);
    t.is(await outcomeOf(() => call('it', () => fail('BUSY'))), 'BUSY');
  }
});

test('space: writes are booked between measurements, and reach only their share of the reserve', async (t) => {
  await using folder = await chunkFolder();
  let [nowMs, promised] = [5_000, 0];
  const directory = await openDataDirectory(folder.path, {
    reserveBytes: 100,
    promisedBytes: () => promised,
    now: () => nowMs,
  });
  const take = (bytes, share) => outcomeOf(() => directory.take('id', bytes, share));
  await take((await directory.freeBytes()) - 10);
  t.deepEqual(
    [directory.lastFreeBytes, await take(11), await take(61, 0.5), await take(60, 0.5)],
    [10, 'DISK_FULL', 'DISK_FULL', undefined],
  );
  for (const [ms, bytes, hasRoom] of [
    [freeSpaceAgeMs, 0, false],
    [1, 0, true],
    [2_000, 2 ** 60, false],
    [2_000, 0, true],
  ]) {
    [nowMs, promised] = [nowMs + ms, bytes];
    t.is((await directory.freeBytes()) !== 0, hasRoom);
  }
  for (const why of ['first', 'second']) directory.retire(why);
  t.deepEqual([directory.retired, await directory.freeBytes(), await take(1)], ['first', 0, 'BUSY']);
});

test('files: strangers are passed over, the quarantine is bounded, and only a missing folder retires the disk', async (t) => {
  await using folder = await chunkFolder();
  const directory = await openDataDirectory(folder.path, { reserveBytes: 0, now: () => 0 });
  const [{ containers, singles }, name, bytes] = [directory, 'abcdef012345', Buffer.from('bytes')];
  for (const number of range(quarantineFilesMax + 2)) await directory.quarantine(idOf(number), bytes);
  t.is(readdirSync(join(folder.path, 'v1/quarantine')).length, quarantineFilesMax);
  await containers.append(name, 0, [bytes]);
  const ids = [idOf(1), `${idOf(2)}.13`];
  for (const id of [...ids, `${idOf(3)}.old`, `0${idOf(4)}`]) await singles.write(id, bytes);
  for (const stranger of [`${name}.old`, `old.${name}`]) writeFileSync(containers.pathOf(stranger), '');
  t.deepEqual(
    [await containers.list(), await singles.list('00'), await singles.removeFolder('00'), singles.folders],
    [[name], ids, false, ['00']],
  );
  t.deepEqual(
    [await singles.list('01'), await singles.remove(idOf(5)), await singles.readPart(idOf(5), 0, bytes)],
    [[], undefined, false],
  );
  t.true(await containers.readPart(name, 0, bytes));
  for (const call of ['remove', 'remove', 'punch', 'read', 'sizeOf'])
    t.is(await containers[call](name, 0, 4096), undefined);
  await t.throwsAsync(containers.append(name, 4096, [bytes]), { code: 'NOT_FOUND' });
  t.deepEqual([await containers.readPart(name, 0, bytes), directory.retired], [false, undefined]);
  rmSync(join(folder.path, 'v2'), { recursive: true });
  await containers.read(name, 0, 1);
  t.is(directory.retired, 'its containers are gone');
});

test('file systems: three are supported, and holes count as free only where they are known to be', (t) => {
  const found = [0xef53, 0x58465342, 0x9123683e, 0x1021994, 0x2fc12fc1, 0x6969, 0x794c7630, 0x4d44].map(
    (type) => fileSystemOf({ type }),
  );
  const namesOf = (matches) => found.filter(matches).map(({ name }) => name);
  t.deepEqual(supportedFileSystems, ['ext4', 'XFS', 'btrfs']);
  t.deepEqual(
    namesOf((each) => !each.isSupported),
    ['tmpfs', 'ZFS', 'NFS', 'overlayfs', 'a file system of type 0x4d44'],
  );
  t.deepEqual(
    namesOf((each) => each.holesFreeSpace),
    ['ext4', 'XFS', 'tmpfs'],
  );
});

test('scan: batches are found behind holes and blocks that cannot be read, but a disk that hangs ends it', async (t) => {
  const [file, starts] = [Buffer.alloc(3 * MiB), [0, 16_384, 2 * MiB + 16_384, 3 * MiB - 4096]];
  for (const at of starts)
    file.set(encodeBatch('c', at, [{ name: idOf(at), bytes: Buffer.alloc(1) }]).pieces[0], at);
  const scan = (code) => {
    const read = async (_name, at, length) =>
      at === 4096 || at + length > file.length ? fail(code) : file.subarray(at, at + length);
    return Array.fromAsync(batchesIn({ read, sizeOf: () => file.length }, 'c'), ({ at }) => at);
  };
  t.deepEqual([await scan('DAMAGED'), await outcomeOf(() => scan('BUSY'))], [starts, 'BUSY']);
});

test('compaction: an urgent one takes a closed container with more than a sixteenth dead', async (t) => {
  await using folder = await chunkFolder();
  const first = await folder.open();
  const ids = await putSome(first, 17, 1_000);
  const { path } = first.locate(ids[0]);
  await removeAll(first, [ids.pop()]);
  t.is((await folder.open()).compactableBytes(), 0);
  await removeAll(first, [ids.pop()]);
  const [files, paced] = [await folder.open(), []];
  t.deepEqual([first.compactableBytes(), files.compactableBytes()], [0, 2_000]);
  await files.tidy(folder.path, signal, (bytes) => paced.push(bytes), true);
  t.deepEqual([paced, files.compactableBytes(), files.locate(ids[0]).path === path], [[15_000], 0, false]);
  await holds(t, files, ids);
});

test('a chunk tries directories that are preferred, idle and roomy first, and those that hang last', (t) => {
  const order = ['roomy', 'tight', 'busy', 'other', 'avoided', 'hanging'];
  const states = { roomy: { lastFreeBytes: 9 }, hanging: { isStalled: true }, failed: { retired: 'EIO' } };
  const homes = [...order, 'failed'].map((path) => ({
    writes: Number(path === 'busy'),
    directory: { path, lastFreeBytes: 2, ...states[path] },
  }));
  for (const listed of [homes, homes.toReversed()])
    t.deepEqual(
      directoryOrder(
        listed,
        { random: () => 0.5 },
        (path) => path !== 'other',
        (path) => path === 'avoided',
      ).map(({ directory }) => directory.path),
      order,
    );
});

test('a class overflows with a tenth or 32 GiB left, if the other has room and it is not being emptied', async (t) => {
  for (const [sizeBytes, free, expected, avoided] of [
    [100, { ssd: 10, hdd: 11 }, 'ssd'],
    [1024 * GiB, { ssd: 33 * GiB, hdd: 32 * GiB }, 'hdd'],
    [100, { ssd: 10, hdd: 10 }],
    [100, { ssd: 11 }],
    [100, { ssd: 10, hdd: 11 }, undefined, 'ssd'],
  ]) {
    const space = async (path) => (free[path] ? { sizeBytes, freeBytes: free[path] } : fail('BUSY'));
    const classes = directoryClasses(
      { space, isInUse: () => true, isAvoided: (path) => path === avoided },
      ['ssd', 'hdd'].map((path) => ({ path, class: path })),
    );
    await classes.measure();
    t.is(classes.overflowing(), expected);
  }
});
