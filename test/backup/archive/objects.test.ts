/** How a writer packs objects, and what readers, holds and deletes make of a target that fails. */
import { zstdCompressSync } from 'node:zlib';
import test from 'ava';
import { decodeBlob, walkTree, writeTree } from '../../../agent/backup/archive/blob-tree.ts';
import { damageOf, reportingStore } from '../../../agent/backup/archive/damage.ts';
import { openDeleter } from '../../../agent/backup/archive/deleter.ts';
import { findLost } from '../../../agent/backup/archive/find-lost.ts';
import { openHolds } from '../../../agent/backup/archive/holds.ts';
import * as limits from '../../../agent/backup/archive/limits.ts';
import { dataName, manifestName } from '../../../agent/backup/archive/names.ts';
import { noticesIn } from '../../../agent/backup/archive/notices.ts';
import { archiveIn } from '../../../agent/backup/archive/open-archive.ts';
import { openSentIndexes } from '../../../agent/backup/archive/sent-index.ts';
import { spareOf } from '../../../agent/backup/archive/spare.ts';
import { verifyObjects } from '../../../agent/backup/archive/verify-objects.ts';
import { openWriter } from '../../../agent/backup/archive/writer.ts';
import { gate } from '../../../agent/chunk/pacing/gate.ts';
import { ShoalError } from '../../../proto/error.ts';
import { dayMs } from '../../../proto/units.ts';
import { fakeTables } from '../../fake/tables.ts';
import { backupTarget } from '../../sim/backup-target.ts';
import { signal } from './rig.ts';

const failing = (code) => () => Promise.reject(new ShoalError(code, code));
const open = () => {
  const clock = { nowMs: 10.5 * dayMs, wallMs: () => clock.nowMs };
  const [store, indexOf] = [backupTarget({ nowMs: clock.wallMs })(), openSentIndexes(fakeTables())];
  const parts = { runtime: { clock }, store, index: indexOf('t'), clusterId: 'c', uploads: gate(4) };
  const writer = (more?) =>
    openWriter({ ...parts, pace() {}, nextLineage() {}, committed() {}, ...more }, signal);
  const backUp = async (id, more?) => {
    const run = writer(more);
    const list = run.writePart({ kind: 'chunks' });
    const chunks = await Promise.all(['ab', 'cd', 'ab'].map((id) => run.putChunk({ id }, Buffer.from(id))));
    for (const chunk of chunks) await list.add(chunk);
    return { chunks, manifest: await run.commit({ id, warnings: [] }, [await list.end()]) };
  };
  const names = (folder) => Array.fromAsync(store.list(`clusters/${folder}`), ({ name }) => name);
  const archive = (more?) => archiveIn({ clock }, { ...store, ...more });
  const lose = ({ object }) => store.delete({ name: dataName('c', object) });
  return { ...parts, clock, indexOf, writer, backUp, names, archive, lose };
};

test('chunks share an object up to its limits of bytes and of chunks', async (t) => {
  for (const [bytes, expected] of [
    [limits.sharedChunkBytesMax + 1, 1],
    [limits.sharedChunkBytesMax, 8],
    [1, limits.objectChunksMax],
  ]) {
    const { writer, names } = open();
    const [run, chunk, offsets] = [writer(), Buffer.alloc(bytes), []];
    for (let at = 0; at <= expected; at++)
      offsets.push((await run.putChunk({ id: `${at}` }, chunk)).place.offset);
    t.like(await run.findChunk({ id: `${expected}` }), { place: { offset: 0, bytes } });
    await run.flush();
    t.deepEqual(
      [offsets.lastIndexOf(0), run.sentBytes(), (await names('c')).length],
      [expected, (expected + 1) * bytes, 2],
    );
  }
});

test('after a failed upload every call of the writer fails', async (t) => {
  const run = open().writer({ pace: failing('DISK_FULL') });
  const put = () => run.putChunk({ id: 'a' }, Buffer.of(1));
  await put();
  for (const call of [run.flush, put, () => run.findChunk({ id: 'a' })])
    await t.throwsAsync(call, { code: 'DISK_FULL' });
});

test('a list is sent again when it needs a spare or has lost it, and is read from the spare', async (t) => {
  const { writer, index, archive, lose } = open();
  const write = async (hasSpares) => {
    const manifest = await writer({ hasSpares }).commit({ id: crypto.randomUUID(), warnings: [] }, ['part']);
    return { manifest, object: manifest.parts.blobs[0].object };
  };
  const runs = await Array.fromAsync([false, false, true, true], write);
  await index.forget(spareOf(runs[3].object));
  const objects = [...runs, await write(true)].map(({ object }) => object);
  t.deepEqual(
    objects.map((object) => objects.indexOf(object)),
    [0, 0, 2, 2, 4],
  );
  for (const run of runs) await lose(run);
  const partsOf = (run, onDamage, more?) =>
    Array.fromAsync(archive(more).parts(run.manifest, signal, onDamage));
  t.deepEqual([await partsOf(runs[2], t.fail), await partsOf(runs[0], () => {})], [['part'], []]);
  await t.throwsAsync(partsOf(runs[2], t.fail, { get: failing('UNREACHABLE') }), { code: 'UNREACHABLE' });
});

test('a shared object is fetched once, and one that is too short or of another format is damaged', async (t) => {
  const { backUp, archive, store } = open();
  const { chunks } = await backUp('b');
  let reads = 0;
  const { getChunk } = archive({ get: (name) => ++reads && store.get(name) });
  const texts = await Array.fromAsync(chunks, (chunk) => getChunk('c', chunk).then(String));
  t.deepEqual([texts, reads], [['ab', 'cd', 'ab'], 1]);
  await t.throwsAsync(getChunk('c', { place: { ...chunks[1].place, bytes: 3 } }), { message: /is shorter/ });
  await t.throwsAsync(archive({ get: failing('NOT_ACCEPTABLE') }).getChunk('c', chunks[0]), {
    message: /header was altered/,
  });
});

test('a part gets another level above eight blobs, and is refused if it is malformed', async (t) => {
  for (const [items, depth] of [
    [0, 0],
    [8, 0],
    [9, 1],
  ]) {
    const { add, end } = writeTree(async (blob) => blob);
    for (let at = 0; at < items; at++) await add('x'.repeat(limits.blobBytesMean));
    const tree = await end();
    t.like(tree, { items, depth, blobs: { length: depth || items } });
    await t.throwsAsync(Array.fromAsync(walkTree({ ...tree, items: 1 }, (blob) => blob)), {
      message: /instead of 1/,
    });
  }
  await t.throwsAsync(writeTree(t.fail).add(Buffer.alloc(limits.itemBytesMax)), { code: 'TOO_LARGE' });
  await t.throwsAsync(decodeBlob(Buffer.from('plain text')), { code: 'DAMAGED', message: /not zstd/ });
  for (const cut of [Buffer.of(0, 0), Buffer.of(0, 0, 0, 2), Buffer.of(0, 0, 0, 2, 1)])
    await t.throwsAsync(decodeBlob(zstdCompressSync(cut)), { message: /ends within an item/ });
});

test('verify reads each place once, reports a lost object once, and calls no expired backup damaged', async (t) => {
  const { backUp, archive, store, lose } = open();
  const [{ manifest, chunks }, reads, errors] = [await backUp('b'), [], []];
  const hooks = {
    willRead: (bytes) => reads.push(bytes),
    damaged: ({ details }) => errors.push(details.name),
  };
  const verify = (more?) => verifyObjects(archive(more), manifest, hooks, signal);
  await verify();
  t.deepEqual(reads.slice(2), [2, 2]);
  const lost = dataName('c', chunks[0].place.object);
  await t.throwsAsync(verify({ get: (name) => (name === lost ? failing('BUSY')() : store.get(name)) }), {
    code: 'BUSY',
  });
  await lose(chunks[0].place).then(verify);
  await t.throwsAsync(store.delete({ name: manifestName('c', 'b') }).then(verify), { code: 'NOT_FOUND' });
  t.deepEqual(errors, [lost]);
});

test('a lost object is blamed on its backup, and beside a run it is forgotten only if a reader has missed it', async (t) => {
  for (const [isAlone, isSuspect] of [
    [false, false],
    [true, false],
    [false, true],
  ]) {
    const [rig, found] = [open(), []];
    const places = await Array.fromAsync(
      ['old', 'new'],
      async (id) => (await rig.backUp(id)).chunks[0].place,
    );
    await rig.lose(places[0]);
    const suspects = isSuspect ? [places[0].object] : [];
    await findLost({ ...rig, foundDamage: (id) => found.push(id) }, { isAlone, suspects }, signal);
    const usable = await Promise.all(places.map(({ object }) => rig.index.isUsable(object)));
    t.deepEqual(
      [found, usable, await rig.index.placeOf('ab')],
      [['old'], [!isAlone && !isSuspect, true], places[1]],
    );
  }
});

test('forgetting a target clears every page of its index, and nothing of another target', async (t) => {
  const indexes = ['gone', 'kept'].map(open().indexOf);
  for (const index of indexes)
    for (let at = 10; at < 50; at++)
      await Promise.all([index.announce(`0a${at}`, [], 1), index.record([[`ff${at}`, at]])]);
  await indexes[0].forgetAll(signal);
  const left = await Promise.all(indexes.flatMap((index) => [index.isUsable('0a49'), index.placeOf('ff49')]));
  t.deepEqual(left, [false, undefined, true, 49]);
});

test('only damage to the own data and manifests is reported', async (t) => {
  const reported = [];
  const reports = {
    lostObject: (id, why) => reported.push(`object ${id} ${why}`),
    lostManifest: (id, why) => reported.push(`backup ${id} ${why}`),
  };
  for (const code of ['DAMAGED', 'NOT_ACCEPTABLE', 'UNREACHABLE'])
    for (const name of [dataName('c', 'o'), manifestName('c', 'b'), dataName('other', 'x')])
      await t.throwsAsync(reportingStore({ get: failing(code) }, 'c', reports).get(name), { code });
  t.is(await reportingStore(open().store, 'c', reports).get(manifestName('c', 'b')), undefined);
  t.deepEqual(reported, ['object o DAMAGED', 'backup b DAMAGED', 'object o NOT_ACCEPTABLE']);
  await t.throwsAsync(damageOf(failing('UNREACHABLE')()));
});

test('a hold is written once a day, and outlives its manifest only while it is renewed in time', async (t) => {
  const { backUp, archive, store, clock, names } = open();
  const [{ manifest }, holder] = [await backUp('b'), { clusterId: 'd', id: 'r' }];
  const hold = (code?) => archive(code && { put: failing(code) }).hold(manifest, holder);
  await t.throwsAsync(hold('UNREACHABLE'));
  t.deepEqual(await Array.fromAsync(['FORBIDDEN', 'DISK_FULL', undefined, 'UNREACHABLE'], hold), [
    false,
    false,
    true,
    true,
  ]);
  await archive().hold(manifest, { ...holder, id: 'r2' });
  await store.delete({ name: manifestName('c', 'b') });
  for (clock.nowMs of [13 * dayMs - 1, 14 * dayMs]) t.true(await hold());
  t.like(await archive().heldBy(holder), { id: 'b' });
  clock.nowMs = 17 * dayMs;
  t.is(await archive().heldBy(holder), undefined);
  await t.throwsAsync(hold(), { code: 'NOT_FOUND' });
  t.deepEqual(await names('d'), [`clusters/d/holds/r2.${13 * dayMs}`]);
  const [holds, stranger] = [openHolds(clock, store), 'clusters/d/holds/r.1.tmp'];
  await store.put(stranger, []);
  t.deepEqual(await holds.held('c'), []);
  clock.nowMs *= 2;
  await holds.deleteExpired('d');
  t.deepEqual(await names('d'), [stranger]);
  await t.throwsAsync(holds.held('unlisted'), { code: 'DAMAGED' });
});

test('a notice is written once, and other clusters read it unless it is damaged', async (t) => {
  const { store, names } = open();
  for (const atMs of [1, 2]) await noticesIn(store, 'c').write({ atMs, ancestors: [{ backupId: 'b' }] });
  t.deepEqual([await names('c'), await noticesIn(store, 'c').read()], [['clusters/c/promotions/b'], []]);
  const read = (get) => noticesIn({ ...store, get }, 'd').read();
  t.like(await read(store.get), [{ atMs: 1 }]);
  for (const code of ['DAMAGED', 'NOT_ACCEPTABLE']) t.deepEqual(await read(failing(code)), []);
  await t.throwsAsync(read(failing('UNREACHABLE')));
});

test('a target that has refused every delete of a kind is asked only so often', async (t) => {
  const { remove, isRefused, result } = openDeleter(
    { delete: ({ state }) => ({ state, reason: 'Locked' }) },
    signal,
  );
  const answer = (kind, state) => remove(kind, { state, bytes: 5 });
  t.deepEqual([await answer('objects', 'hidden'), isRefused()], [true, false]);
  for (let at = 0; at < limits.refusalsMax; at++)
    for (const kind of ['objects', 'backups']) await answer(kind, 'refused');
  t.deepEqual(
    [await answer('objects', 'deleted'), await answer('backups', 'deleted'), isRefused()],
    [true, false, true],
  );
  t.like(result(), { removedBackups: 0, removedObjects: 2, freedBytes: 5 });
  t.regex(
    result().warnings.join(),
    /101 expired backups and 100 unused.*Locked,.*to 1 objects.*s3:DeleteObjectVersion/,
  );
});

test('a forgotten object takes the places of its chunks along, but not that of one which was sent again', async (t) => {
  const { index } = open();
  const [old, again] = ['old', 'again'].map((object) => ({ object, offset: 0, bytes: 1 }));
  await index.announce('old', ['ab', 'cd'], 2);
  await index.record(new Map(Object.entries({ ab: old, cd: again })));
  await index.forget('old');
  t.deepEqual([await index.placeOf('ab'), await index.placeOf('cd')], [undefined, again]);
});
