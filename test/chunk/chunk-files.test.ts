import { randomFillSync } from 'node:crypto';
import { globSync } from 'node:fs';
import { readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import test from 'ava';
import { chunkIdOf } from '../../agent/chunk/chunk-name.ts';
import { ringPosition } from '../../agent/chunk/container/position.ts';
import { openDataDirectory } from '../../agent/chunk/disk/data-directory.ts';
import { fileCode } from '../../agent/chunk/disk/whole-file.ts';
import { blockBytes, chunkBytesMax, directBytesMin, indexPageKeys } from '../../agent/chunk/limits.ts';
import { bufferPool } from '../../agent/chunk/pacing/buffer-pool.ts';
import { hasCode } from '../../proto/error.ts';
import type { ChunkId } from '../../proto/ids.ts';
import { MiB } from '../../proto/units.ts';
import { steadyTimers, useVirtualTime } from '../fake/steady-time.ts';
import {
  beforeContainers,
  type FilesOptions,
  chunkFolder as folder,
  openFiles,
  someChunk as some,
} from './open-files.ts';
import { bytesAt, damageAt, namesIn } from './stored.ts';

useVirtualTime(test);

const all = async (source: AsyncIterable<ChunkId>): Promise<ChunkId[]> => Array.fromAsync(source);
/** Runs a test on containers, and on the single files of a cluster that is not upgraded yet. */
const inBothForms = (title: string, run: (t, form: FilesOptions) => Promise<void>): void => {
  test(`chunk files: ${title}`, (t) => run(t, {}));
  test(`single files: ${title}`, (t) => run(t, beforeContainers));
};
/** Opens directories whose containers have some calls replaced. */
const withContainers = (replaced): FilesOptions => ({
  async openDirectory(...given) {
    const directory = await openDataDirectory(...given);
    return { ...directory, containers: { ...directory.containers, ...replaced(directory.containers) } };
  },
});

inBothForms('what was put is there for the next process', async (t, form) => {
  await using disk = await folder();
  const { id, bytes } = some();
  await (await disk.open(form)).put(id, bytes);
  const again = await disk.open(form);
  t.deepEqual(new Uint8Array((await again.read(id)) ?? []), bytes);
  t.true(await again.has(id));
});

inBothForms('bytes that end within a block are stored to their end and no further', async (t, form) => {
  await using disk = await folder();
  const files = await disk.open(form);
  const buffers = bufferPool();
  for (const length of [directBytesMin - 1, directBytesMin, directBytesMin + 1, MiB - 1, chunkBytesMax]) {
    const buffer = buffers.take(length).fill(0xee);
    for (const start of [0, 1, blockBytes]) {
      if (start + length > buffer.length) continue;
      const bytes = randomFillSync(buffer.subarray(start, start + length));
      const id = chunkIdOf(bytes);
      await files.put(id, bytes);
      t.is(Buffer.compare((await files.read(id)) ?? new Uint8Array(), bytes), 0, `${length} from ${start}`);
    }
  }
});

test('single files: a crash between the temporary file and its name leaves no chunk and no file', async (t) => {
  await using disk = await folder();
  const { id, bytes } = some();
  const other = some();
  await (await disk.open(beforeContainers)).put(other.id, other.bytes);
  await writeFile(join(disk.path, 'v1', 'temp', `${id}.0`), bytes.subarray(0, 500));
  const files = await disk.open();
  t.deepEqual(await readdir(join(disk.path, 'v1', 'temp')), []);
  t.is(await files.read(id), undefined);
  t.deepEqual(await all(files.list()), [other.id]);
  await files.put(id, bytes);
  t.true(await files.has(id));
});

inBothForms('a damaged copy is set aside, reported once and never served', async (t, form) => {
  await using disk = await folder();
  const files = await disk.open(form);
  const damaged: ChunkId[] = [];
  files.onDamage((id) => damaged.push(id));
  const { id, bytes } = some();
  await files.put(id, bytes);
  damageAt(files.locate(id));
  t.true(hasCode(await t.throwsAsync(files.read(id)), 'DAMAGED'));
  t.is(await files.read(id), undefined);
  t.deepEqual(damaged, [id]);
  t.is((await readdir(join(disk.path, 'v1', 'quarantine'))).length, 1);
});

inBothForms('a put over a damaged copy puts the good one in its place', async (t, form) => {
  await using disk = await folder();
  const files = await disk.open(form);
  const { id, bytes } = some();
  await files.put(id, bytes);
  damageAt(files.locate(id));
  await files.put(id, bytes);
  t.deepEqual(new Uint8Array((await files.read(id)) ?? []), bytes);
});

inBothForms('a full disk refuses before it is full, and keeps nothing', async (t, form) => {
  await using disk = await folder();
  const files = await disk.open({ ...form, reserveBytes: Number.MAX_SAFE_INTEGER });
  const { id, bytes } = some();
  const error = await t.throwsAsync(files.put(id, bytes));
  t.true(hasCode(error, 'DISK_FULL'));
  t.regex(error?.message ?? '', /no space for 1000 bytes above its reserve/);
  t.deepEqual(globSync(`${disk.path}/*/*/*`), []);
  t.is((await files.space()).freeBytes, 0);
});

test('single files: writes that race for a new folder all stand; none is made where the others are gone', async (t) => {
  await using disk = await folder();
  const directory = await openDataDirectory(disk.path, { reserveBytes: 0, now: () => 0 });
  const ids = [...'0123'].map((digit) => 'ab'.padEnd(64, digit) as ChunkId);
  await Promise.all(ids.map((id) => directory.singles.write(id, Uint8Array.of(1))));
  t.deepEqual(directory.singles.folders, ['ab']);
  t.deepEqual(await directory.singles.list('ab'), ids);
  await rm(join(disk.path, 'v1', 'chunk'), { recursive: true });
  await t.throwsAsync(directory.singles.write('c'.repeat(64) as ChunkId, Uint8Array.of(1)), {
    code: 'INTERNAL',
  });
  t.is(directory.retired, 'ENOENT while writing');
});

inBothForms('a list is in ring order and goes on after a position', async (t, form) => {
  await using disk = await folder();
  const files = await disk.open(form, 'second');
  const chunks = Array.from({ length: 40 }, () => some(10));
  await Promise.all(chunks.map(({ id, bytes }) => files.put(id, bytes)));
  for (const path of globSync(`${disk.path}/**/chunk/{,??/}`))
    await writeFile(join(path, 'notes.txt'), 'not a chunk');
  const ids = chunks.map(({ id }) => id).sort();
  ids.sort((a, b) => ringPosition(a) - ringPosition(b));
  t.deepEqual(await all(files.list()), ids);
  t.deepEqual(await all(files.list(ids[17])), ids.slice(18));
  t.deepEqual(await all((await disk.open(form, 'second')).list()), ids, 'for the next process');
});

inBothForms('a move frees the old place, and one that finds no room loses nothing', async (t, form) => {
  await using disk = await folder();
  const second = join(disk.path, 'second');
  const { id, bytes } = some(MiB);
  await (await disk.open(form, 'second')).put(id, bytes, undefined, (path) => path !== second);
  const full = await disk.open({ ...form, reserveBytes: 2 ** 60 }, 'second');
  await t.throwsAsync(
    full.move(id, (path) => path === second),
    { code: 'DISK_FULL' },
  );
  t.is(Buffer.compare(await full.read(id), bytes), 0);

  const files = await disk.open(form, 'second');
  const old = files.locate(id);
  await files.move(id, (path) => path === second);
  t.true(old.at === 0 ? globSync(old.path).length === 0 : !bytesAt(old).some(Boolean));
  const again = await disk.open(form, 'second');
  t.is(Buffer.compare(await again.read(id), bytes), 0);
  t.deepEqual([again.held(disk.path).chunks, again.held(second).chunks], [0, 1]);
});

inBothForms('a move frees nothing before the new place is in the index on disk', async (t, form) => {
  await using disk = await folder();
  const second = join(disk.path, 'second');
  const { id, bytes } = some(MiB);
  await (await disk.open(form, 'second')).put(id, bytes, undefined, (path) => path !== second);
  let isCut = false;
  const transact = (...given) =>
    isCut ? Promise.reject(new Error('no power')) : disk.store.transact(...given);
  const files = await disk.open({ ...form, store: { ...disk.store, transact } }, 'second');
  isCut = true;
  await t.throwsAsync(files.move(id, (path) => path === second));
  t.false(files.isEmpty(disk.path));
  t.is(Buffer.compare(await (await disk.open(form, 'second')).read(id), bytes), 0);
});

inBothForms('two directories share the chunks, and either may be given first', async (t, form) => {
  await using disk = await folder();
  const files = await disk.open(form, 'second');
  const chunks = Array.from({ length: 40 }, () => some(10));
  for (const { id, bytes } of chunks) await files.put(id, bytes);
  const there = (await namesIn(files, join(disk.path, 'second'))).length;
  t.true(there > 5 && there < 35, `${there} of 40 in the second`);
  const turned = await openFiles([join(disk.path, 'second'), disk.path], { ...form, store: disk.store });
  for (const { id } of chunks) t.truthy(await turned.read(id));
});

test('chunk files: equal puts at once store one copy, and every one of them counts as a put', async (t) => {
  await using disk = await folder();
  const files = await disk.open();
  let puts = 0;
  files.onPut(() => {
    puts += 1;
  });
  const { id, bytes } = some();
  await Promise.all(Array.from({ length: 8 }, () => files.put(id, bytes)));
  t.is(puts, 8);
  t.is((await files.space()).usedBytes, bytes.length);
});

test('chunk files: once the removals that were allowed are done, their chunks are gone', async (t) => {
  await using disk = await folder();
  const transact = (...args) => steadyTimers.sleep(10).then(() => disk.store.transact(...args));
  const files = await disk.open({ store: { ...disk.store, transact } });
  const { id, bytes } = some();
  await files.put(id, bytes);
  const allowed = Promise.withResolvers();
  const removal = files.remove(id, () => {
    allowed.resolve();
    return true;
  });
  await allowed.promise;
  t.truthy(files.locate(id));
  await files.removalsDone();
  t.falsy(files.locate(id));
  t.true(await removal);
});

test('chunk files: a removal asks under the lock, after the puts before it', async (t) => {
  await using disk = await folder();
  const files = await disk.open();
  const { id, bytes } = some();
  await files.put(id, bytes);
  let wanted = false;
  files.onPut(() => {
    wanted = true;
  });
  const [, removed] = await Promise.all([files.put(id, bytes), files.remove(id, () => !wanted)]);
  t.false(removed);
  t.true(await files.has(id));
  t.true(await files.remove(id, () => true));
  t.false(await files.has(id));
});

test('chunk files: a chunk is not here while its bytes may not be on disk yet', async (t) => {
  await using disk = await folder();
  const { id, bytes } = some();
  const [written, synced] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  // What a slow sync is: the bytes are in the file, and a power cut may take them back.
  const files = await disk.open(
    withContainers(({ append }) => ({
      async append(...what) {
        await append(...what);
        written.resolve();
        await synced.promise;
      },
    })),
  );
  const putting = files.put(id, bytes);
  await written.promise;
  let answer: boolean | undefined;
  const asking = files.has(id).then((has) => {
    answer = has;
  });
  await steadyTimers.sleep(50);
  t.is(answer, undefined, 'an owner that said yes here could make another host drop the last copy');
  synced.resolve();
  await Promise.all([putting, asking]);
  t.true(answer);
});

test('chunk files: checks at the same time share a reading, but none that began before they did', async (t) => {
  await using disk = await folder();
  const { id, bytes } = some();
  await (await disk.open()).put(id, bytes);
  const [wasRead, goOn] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  let readings = 0;
  const files = await disk.open(
    withContainers(({ read }) => ({
      async read(...what) {
        const found = await read(...what);
        if (what[2] !== bytes.length) return found;
        readings++;
        wasRead.resolve();
        await goOn.promise;
        return found;
      },
    })),
  );
  const early = files.check(id);
  await wasRead.promise;
  damageAt(files.locate(id));
  const late = [files.check(id), files.check(id), files.check(id)];
  goOn.resolve();
  t.deepEqual(await Promise.all([early, ...late]), [true, false, false, false]);
  t.is(readings, 2);
});

test('chunk files: a walk over many chunks lets other work run', async (t) => {
  await using disk = await folder();
  const files = await disk.open();
  const chunks = Array.from({ length: 2 * indexPageKeys + 1 }, () => some(16));
  await Promise.all(chunks.map(({ id, bytes }) => files.put(id, bytes)));
  const seen = [];
  const seenAtNextTurn = new Promise((resolve) => setImmediate(() => resolve(seen.length)));
  for await (const id of files.list()) seen.push(id);
  t.deepEqual(seen.sort(), chunks.map(({ id }) => id).sort());
  t.true((await seenAtNextTurn) <= indexPageKeys);
});

inBothForms(
  'a file that is deleted under the agent is not kept, and its directory stays in use',
  async (t, form) => {
    await using at = await folder();
    const files = await at.open(form);
    const { id, bytes } = some();
    await files.put(id, bytes);
    t.true(await files.keep(id));
    await rm(files.locate(id)?.path ?? '');
    t.false(await files.keep(id));
    await files.put(id, bytes);
    t.true(await files.check(id));
    t.is(files.directories[0].retired, undefined);
  },
);

test('files: only an error can say that a file is missing', (t) => {
  t.is(fileCode(Object.assign(new Error('missing'), { code: 'ENOENT' })), 'ENOENT');
  for (const thrown of [undefined, { code: 'ENOENT' }]) t.is(fileCode(thrown), undefined);
});
