/** The objects of volume backups, for volumes that are thin in every way. */
import { mock } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import test from 'ava';
import { readArchive, writeArchive } from '../../agent/volume/backup/archive.ts';
import { extentsOfSparse } from '../../agent/volume/backup/sparse-block.ts';
import { blocksOf } from '../../agent/volume/image/blocks.ts';
import { qcow2Stream } from '../../agent/volume/image/qcow2-stream.ts';
import { exportBlockBytes } from '../../proto/rest/cluster/server-export.ts';
import { GiB, KiB, MiB } from '../../proto/units.ts';

const pageBytes = 4 * KiB;
const { signal } = new AbortController();

const openStore = () => {
  const objects = new Map();
  const folders = {
    put: async ({ prefix }, name, bytes) => void objects.set(prefix + name, Buffer.from(bytes)),
    get: async ({ prefix }, name, length) => objects.get(prefix + name).subarray(0, length),
  };
  const chain = [];
  const sizeBytes = () => objects.values().reduce((sum, { length }) => sum + length, 0);
  return {
    folders,
    /** `pages` maps offsets to the byte that fills them. Resolves with the bytes that were stored. */
    async backUp(pages, maySparse) {
      const before = sizeBytes();
      const extents = [...pages]
        .sort(([a], [b]) => a - b)
        .map(([offset, value]) => ({ offset, bytes: Buffer.alloc(pageBytes, value) }));
      const folder = { prefix: `${chain.length}/` };
      chain.push(await writeArchive(folders, { folder, parents: [...chain], maySparse }, extents, signal));
      return sizeBytes() - before;
    },
    async restore() {
      const pages = new Map();
      for await (const { offset, bytes } of readArchive(folders, chain, signal))
        for (let at = 0; at < bytes.length; at += pageBytes) {
          const page = bytes.subarray(at, at + pageBytes);
          if (page[0] > 0) pages.set(offset + at, page.every((byte) => byte === page[0]) && page[0]);
        }
      return Object.fromEntries(pages);
    },
  };
};

test('scattered data costs what it holds, in a full backup and in the next', async (t) => {
  const { backUp, restore } = openStore();
  const pages = new Map(Array.from({ length: 100 }, (_, at) => [at * (160 * GiB + 5 * pageBytes), at + 1]));
  t.true((await backUp(pages, true)) < 1.1 * pages.size * pageBytes);
  pages.set(pageBytes, 7);
  t.true((await backUp(pages, true)) < 4 * pageBytes);
  t.deepEqual(await restore(), Object.fromEntries(pages));
});

test('a chain restores whole while its blocks fill and empty, and across the change of format', async (t) => {
  const { backUp, restore } = openStore();
  const counts = [0, 1, 8, 127, 128, 129, 255, 256];
  for (const [round, maySparse] of [false, true, true, false, true].entries()) {
    const pages = new Map();
    for (const block of counts.keys()) {
      const count = counts[(block + (block % 2) * round) % counts.length];
      for (let at = 0; at < count; at++)
        pages.set(block * MiB + ((255 + 37 * at) % 256) * pageBytes, 1 + ((block + at) % 255));
    }
    await backUp(pages, maySparse);
    t.deepEqual(await restore(), Object.fromEntries(pages), `round ${round}`);
  }
});

test('below format level 12 every block is stored whole', async (t) => {
  t.is(await openStore().backUp(new Map([[0, 1]]), false), MiB + 40);
});

test('a sparse block whose bitmap names other pages than it has is refused', (t) => {
  const block = Buffer.alloc(32 + pageBytes).fill(3, 0, 1);
  t.throws(() => extentsOfSparse(0, block), { code: 'UNPROCESSABLE' });
});

test.serial(
  'each stream of scattered data allocates and searches as much as it reads or gives',
  async (t) => {
    const { backUp, restore } = openStore();
    const pages = new Map(Array.from({ length: 100 }, (_, at) => [at * 2 * GiB, 1]));
    async function* read() {
      for (const offset of pages.keys()) yield { offset, bytes: page };
    }
    const page = Buffer.alloc(pageBytes, 1);
    const lengthOf = (parts) => parts.reduce((sum, { length }) => sum + length, 0);
    const streams = {
      backup: () => backUp(pages, true),
      'backup without a change': () => backUp(pages, true),
      restore: () => restore().then(() => 0),
      image: async () => lengthOf(await Array.fromAsync(qcow2Stream(read, 200 * GiB))),
      export: async () =>
        lengthOf(await Array.fromAsync(blocksOf(read(), exportBlockBytes), ({ bytes }) => bytes)),
    };
    t.teardown(() => mock.restoreAll());
    for (const [name, run] of Object.entries(streams)) {
      const allocs = ['alloc', 'allocUnsafe'].map((method) => mock.method(Buffer, method));
      const equals = mock.method(Buffer.prototype, 'equals');
      const bytesMax = 3 * Math.max(await run(), pages.size * pageBytes) + MiB;
      const allocated = lengthOf(allocs.flatMap(({ mock: { calls } }) => calls.map(({ result }) => result)));
      const searched = lengthOf(equals.mock.calls.map((call) => call.this));
      mock.restoreAll();
      t.true(allocated < bytesMax && searched < bytesMax, `${name}: ${allocated} and ${searched} bytes`);
    }
  },
);

test('extents of any length and alignment come back, and those of zeros are not stored', async (t) => {
  const volume = Buffer.alloc(6 * MiB);
  const extents = [
    [5, 10, 1],
    [100, pageBytes, 2],
    [MiB - 1, MiB + 2, 3],
    [2 * MiB + 9 * pageBytes, 1, 4],
    [3 * MiB, MiB + 7, 0],
    [4 * MiB + 8, 1, 5],
    [5 * MiB + pageBytes, 3, 6],
  ].map(([offset, length, value]) => ({
    offset,
    bytes: volume.subarray(offset, offset + length).fill(value),
  }));
  for (const maySparse of [false, true]) {
    const { folders } = openStore();
    const archive = await writeArchive(
      folders,
      { folder: { prefix: '' }, parents: [], maySparse },
      extents,
      signal,
    );
    const restored = Buffer.alloc(volume.length);
    for await (const { offset, bytes } of readArchive(folders, [archive], signal))
      restored.set(bytes, offset);
    t.true(restored.equals(volume));
    t.is(archive.objectCount, 6);
  }
});

test('a restore reads many small blocks at once, and few whole ones', async (t) => {
  for (const [maySparse, atOnce] of [
    [true, 64],
    [false, 4],
  ]) {
    const { folders, backUp, restore } = openStore();
    const pages = new Map(Array.from({ length: 70 }, (_, at) => [at * GiB, at + 1]));
    await backUp(pages, maySparse);
    const { get } = folders;
    let [reading, most] = [0, 0];
    folders.get = async (...request) => {
      most = Math.max(most, ++reading);
      for (let turns = reading % 3; turns >= 0; turns--) await setImmediate();
      reading--;
      return get(...request);
    };
    t.deepEqual(Object.entries(await restore()), Object.entries(Object.fromEntries(pages)));
    t.is(most, atOnce);
  }
});

test('many small blocks are stored at once, and few whole ones', async (t) => {
  for (const [maySparse, atOnce] of [
    [true, 64],
    [false, 4],
  ]) {
    const waiting = [];
    const folders = { put: () => new Promise((end) => waiting.push(end)) };
    const extents = Array.from({ length: 70 }, (_, at) => ({ offset: at * GiB, bytes: Buffer.of(1) }));
    const writing = writeArchive(folders, { folder: {}, parents: [], maySparse }, extents, signal);
    await setImmediate();
    t.is(waiting.length, atOnce);
    folders.put = async () => {};
    for (const end of waiting) end();
    t.like(await writing, { objectCount: 71 });
  }
});
