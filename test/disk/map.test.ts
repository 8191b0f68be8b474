/** The block map with its patches, and reads of it, on packs in memory. */
import test from 'ava';
import { openHotSlots } from '../../agent/disk/pack/hot-slots.ts';
import { openReadAhead } from '../../agent/disk/read-ahead.ts';
import { planCleaning, planGathering, surveyDisk } from '../../agent/disk/reclaim/survey.ts';
import { prng } from '../sim/prng.ts';
import { blockOf, marksOf, memoryStore, runtime } from './memory-store.ts';

const leaf = 4096;
const survey = (disk, inherited) =>
  surveyDisk(disk.store, disk.record, new AbortController().signal, inherited);
const sweep = async (disk) => {
  const { chunks } = await survey(disk);
  for (const id of disk.packs.keys()) if (!chunks.has(id)) disk.packs.delete(id);
  disk.reopen();
};
const hasPatch = async ({ store: { maps }, record }) => {
  for (const directory of (await maps.children(record.root.map)).values())
    if ([...(await maps.children(directory)).keys()].some((child) => child >= 2048)) return true;
  return false;
};
const gather = async (disk) => {
  for (const round of planGathering(await survey(disk)))
    await disk.edit(async (editor) => {
      for (const { leaf, packIds } of round) await editor.relocate(leaf, packIds);
    });
};
/** The first `blocks` blocks, each of 32 compactions writing every 32nd. */
const fragmented = async (blocks) => {
  const disk = memoryStore();
  for (let first = 0; first < 32; first++)
    await disk.write(Array.from({ length: blocks / 32 }, (_, n) => [first + 32 * n, first + 32 * n + 1]));
  return disk;
};
const counting = (first, count) => Array.from({ length: count }, (_, index) => first + index + 1);

for (const seed of [1, 2])
  test(`block map: seed ${seed} of writes, discards, cleaning and sweeps reads like an array, snapshots too`, async (t) => {
    const random = prng(seed);
    let [step, mark, hadPatch] = [0, 0, false];
    // The first maps are those of earlier releases.
    const disk = memoryStore(() => step > 5);
    // Around the borders of leaves, of groups and of directories.
    const areas = [1, 2, 3, 4, 5, 6, 15, 16, 2048].map((number) => number * leaf - 150);
    const model = new Map();
    const models = [];
    const compare = async (marks, root) => {
      for (const first of areas) {
        const wanted = Array.from({ length: 300 }, (_, index) => marks.get(first + index) ?? 0);
        t.is((await disk.read(first, 300, root)).join(), wanted.join());
      }
    };
    for (; step < 30; step++) {
      const marks = new Map();
      for (let left = random.pick([3, 30, 900]); left > 0; left--)
        marks.set(random.pick(areas) + random.int(300), random.chance(0.1) ? 0 : ++mark);
      await disk.write(marks);
      for (const [block, each] of marks) model.set(block, each);
      const [from, count] = [random.pick(areas) + random.int(300), random.pick([1, 20, 20, 2 * leaf])];
      await disk.edit((editor) => editor.zero(from, count));
      for (const block of model.keys()) if (block >= from && block < from + count) model.delete(block);
      hadPatch ||= await hasPatch(disk);
      if (step === 5) t.false(hadPatch, 'no patch below the format level');
      if (step % 9 === 4) {
        disk.record.snapshots.push({ root: disk.record.root });
        models.push(new Map(model));
      }
      if (step % 3 > 0) continue;
      const rounds = planCleaning(await survey(disk));
      for (const { leaves, packIds } of rounds)
        await disk.edit(async (editor) => {
          for (const each of Float64Array.from(leaves).sort()) await editor.relocate(each, packIds);
        });
      await sweep(disk);
      t.false(rounds.some(({ packIds }) => [...packIds].some((id) => disk.packs.has(id))));
      await compare(model);
    }
    t.true(hadPatch);
    for (const [index, { root }] of disk.record.snapshots.entries()) await compare(models[index], root);
    await disk.edit((editor) => editor.zero(0, 2100 * leaf));
    t.is(disk.record.root.map, null);
  });

test('block map: scattered writes store far less map than data, also once the patches are full', async (t) => {
  const [random, disk] = [prng(1), memoryStore()];
  const writes = 200;
  for (let round = 0; round < 20; round++) {
    disk.counts.storedBytes = 0;
    await disk.write(new Map(Array.from({ length: writes }, () => [random.int(32 * leaf), 1])));
    t.true(disk.counts.storedBytes < 1.12 * writes * 4096, `${disk.counts.storedBytes} bytes`);
  }
  const [directory] = (await disk.store.maps.children(disk.record.root.map)).values();
  t.true((await disk.store.maps.children(directory)).size > 2, 'leaves have taken entries in');
});

test('fragmented ranges: gathering makes them cheap to read, once, and never copies shared blocks', async (t) => {
  const disk = await fragmented(512);
  t.deepEqual((await survey(disk, new Set(disk.packs.keys()))).scattered, [], 'of a clone');
  disk.record.snapshots.push({ root: disk.record.root });
  t.deepEqual((await survey(disk)).scattered, [], 'of a snapshot');
  disk.record.snapshots.pop();
  await gather(disk);
  await sweep(disk);
  disk.counts.reads = 0;
  t.deepEqual(await disk.read(0, 512), counting(0, 512));
  t.true(disk.counts.reads <= 4, `${disk.counts.reads} reads`);
  t.deepEqual((await survey(disk)).scattered, []);
});

test('read-ahead: a stream takes few requests, and never sees the blocks of an older root', async (t) => {
  const disk = await fragmented(3072);
  const ahead = openReadAhead(runtime.timers, disk.store.windows, disk.store.read);
  const read = async (block) => {
    const bytes = Buffer.alloc(32 * 4096);
    ahead.note(disk.record.root, block, 32);
    await ahead.read(disk.record.root, block, bytes);
    return marksOf(bytes);
  };
  for (let block = 0; block < 1024; block += 32) await read(block);
  disk.counts.reads = 0;
  for (let block = 1024; block < 2048; block += 32) t.deepEqual(await read(block), counting(block, 32));
  t.true(disk.counts.reads <= 32, `${disk.counts.reads} reads`);
  await disk.write([[2048, 7]]);
  t.deepEqual(await read(2048), [7, ...counting(2049, 31)]);
});

test('hot blocks: a block of another host is fetched once, and the cache keeps to its size', async (t) => {
  const disk = memoryStore();
  await disk.write([[5, 9]]);
  await disk.read(5, 1);
  disk.counts.reads = 0;
  t.deepEqual([await disk.read(5, 1), disk.counts.reads], [[9], 0]);

  const [hot, into] = [openHotSlots(4096, 4), Buffer.alloc(4096)];
  const kept = (slot) => (hot.get('a', slot, into) ? marksOf(into)[0] : null);
  for (let slot = 0; slot < 8; slot++) {
    hot.keep('a', slot, blockOf(slot + 1));
    kept(0);
  }
  t.deepEqual([0, 1, 2, 3, 4, 5, 6, 7].map(kept), [1, null, null, null, null, 6, 7, 8]);
});
