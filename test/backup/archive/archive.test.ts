import { randomBytes } from 'node:crypto';
import {
  copyFileSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { ensureMarker } from '../../../agent/backup/archive/marker.ts';
import { dataName } from '../../../agent/backup/archive/names.ts';
import { openArchive } from '../../../agent/backup/archive/open-archive.ts';
import { openStore } from '../../../agent/backup/target/open-store.ts';
import { MiB } from '../../../proto/units.ts';
import { fakeRuntime } from '../../fake/http.ts';
import { diskOf, mountTest } from '../../small-disk.ts';
import {
  filesIn,
  isSame,
  key,
  large,
  openCluster,
  pieceOf,
  readBack,
  signal,
  temporaryFolder,
} from './rig.ts';

const inDirectory = async (t, settings = {}) => {
  const url = temporaryFolder(t);
  const pathOf = ({ place }) => join(url, dataName('c1', place.object));
  return { url, pathOf, ...(await openCluster({ url }, settings)) };
};

const flipByte = (path, at) => {
  const bytes = readFileSync(path);
  bytes[at] ^= 0x40;
  writeFileSync(path, bytes);
};

test('a backup reads back from the target and the key alone, and shows nothing in the clear', async (t) => {
  const { url, backUp } = await inDirectory(t);
  const chunks = [randomBytes(4 * MiB), Buffer.from('a tenant secret'), large(), Buffer.alloc(0)];
  const { manifest } = await backUp(chunks);
  const { backups } = await (await openArchive(fakeRuntime(), { url, key })).backups();
  t.deepEqual(backups, [manifest]);
  t.true(isSame(await readBack({ url, key }, backups[0]), chunks));
  for (const path of filesIn(url)) {
    for (const word of ['a tenant secret', 'cluster secret', 'm1.tiny', key])
      t.false(readFileSync(path).includes(word));
    for (const bytes of chunks) t.false(path.includes(pieceOf(bytes).id.slice(0, 12)));
  }
});

test('tiny chunks share objects, and a second backup sends only what is new', async (t) => {
  const { url, backUp } = await inDirectory(t);
  const chunks = [...Array.from({ length: 200 }, () => randomBytes(100)), large()];
  await backUp(chunks);
  // The tiny chunks, the large one, the parts, and the list of parts.
  t.is(filesIn(url, 'clusters/c1/data/**').length, 4);
  t.is((await backUp(chunks)).sentBytes, 0);
  const { sentBytes } = await backUp([...chunks, large()]);
  t.true(sentBytes > 300_000 && sentBytes < 330_000);
});

test('a long part has a short reference, and an insertion sends few of its blobs again', async (t) => {
  const { archives, target } = await inDirectory(t);
  const items = Array.from({ length: 300 }, (_, at) => ({ at, text: `${at}`.repeat(4_000) }));
  const write = async (all) => {
    const writer = await archives.writer(target, signal);
    const part = writer.writePart({ kind: 'rows' });
    for (const item of all) await part.add(item);
    const ref = await part.end();
    await writer.flush();
    return { ref, sentBytes: writer.sentBytes() };
  };
  const first = await write(items);
  t.true(first.ref.depth > 0 && first.ref.blobs.length <= 8);
  const second = await write([{ at: -1 }, ...items]);
  t.true(second.sentBytes < first.sentBytes / 2);
  const read = await Array.fromAsync((await archives.open(target)).readPart('c1', second.ref));
  t.is(JSON.stringify(read), JSON.stringify([{ at: -1 }, ...items]));
});

test('the caller may reuse its buffer, and a second commit returns the first manifest', async (t) => {
  const { archives, target, send } = await inDirectory(t);
  const writer = await archives.writer(target, signal);
  const chunks = [...Array.from({ length: 6 }, large), randomBytes(50)];
  const put = async (bytes) => {
    const buffer = Buffer.from(bytes);
    const stored = await writer.putChunk(pieceOf(bytes), buffer);
    buffer.fill(0);
    return stored;
  };
  const stored = await Promise.all(chunks.map(put));
  await writer.flush();
  const archive = await archives.open(target);
  t.true(isSame(await Promise.all(stored.map((chunk) => archive.getChunk('c1', chunk))), chunks));
  await t.throwsAsync(put(Buffer.alloc(4 * MiB + 1)), { code: 'TOO_LARGE' });

  const run = await send([]);
  const { manifest } = await run.commit({ id: 'same' });
  t.deepEqual((await run.commit({ id: 'same', endedAtMs: 5 })).manifest, manifest);
});

test('a wrong key, a newer format and a damaged marker each have their own error', async (t) => {
  const { url, backUp } = await inDirectory(t);
  const { manifest } = await backUp([]);
  const open = (access = {}) => openArchive(fakeRuntime(), { url, key, ...access });
  const other = { key: 'cd'.repeat(32) };
  await t.throwsAsync(open(other), { code: 'FORBIDDEN', message: /Wrong recovery key/ });
  await t.throwsAsync(openCluster({ url }, other), { message: /Wrong recovery key/ });
  await t.throwsAsync(open({ url: temporaryFolder(t) }), { code: 'NOT_FOUND', message: /no backups at/ });

  const marker = join(url, 'shoal-archive.json');
  writeFileSync(marker, '{"format":2}');
  await t.throwsAsync(open(), { code: 'NOT_ACCEPTABLE', message: /format 2.*newer release/ });
  await t.throwsAsync(openCluster({ url }), { code: 'NOT_ACCEPTABLE' });
  rmSync(marker);
  await t.throwsAsync(open(), { code: 'DAMAGED', message: /is missing/ });
  await t.throwsAsync(openCluster({ url }, other), { message: /Wrong recovery key/ });
  await openCluster({ url });
  flipByte(marker, 50);
  await t.throwsAsync(open(), { code: 'DAMAGED', message: /is damaged/ });
  await openCluster({ url });

  flipByte(join(url, 'clusters/c1/backups', manifest.id), 7);
  const { backups, unreadable } = await (await open()).backups();
  t.deepEqual(backups, []);
  t.regex(unreadable[0].error, /newer release/);
  await t.throwsAsync((await open()).backup('c1', '../../x'), { code: 'BAD_REQUEST' });
});

test('verify names a missing, altered, truncated or swapped object, and the next backup sends them again', async (t) => {
  const { backUp, verify, pathOf, checks, target, archives } = await inDirectory(t);
  const chunks = Array.from({ length: 7 }, large);
  const { manifest, stored } = await backUp(chunks);
  t.like(await verify(), { state: 'intact', damagedObjects: 0 });
  const paths = stored.map(pathOf);
  rmSync(paths[0]);
  flipByte(paths[1], 5_000);
  truncateSync(paths[2], 1_000);
  truncateSync(paths[3], 0);
  copyFileSync(paths[6], paths[4]);
  flipByte(paths[5], 7);
  await t.throwsAsync(readBack(target, manifest), { code: 'DAMAGED', message: /is missing/ });

  const { state, errors } = await verify();
  t.is(state, 'damaged');
  t.deepEqual(
    stored.map(({ place }) => errors.filter((error) => error.includes(place.object)).length),
    [1, 1, 1, 1, 1, 1, 0],
  );
  t.like(await checks.get(target.id), { damage: { backupId: manifest.id } });
  t.true((await archives.damageFoundAtMs(target)) >= manifest.startedAtMs);

  const next = await backUp(chunks);
  t.deepEqual(next.stored[6], stored[6]);
  t.true(isSame(await readBack(target, next.manifest), chunks));
  t.is((await checks.get(target.id)).damage, undefined);
  t.like(await verify(), { state: 'intact', backupId: next.manifest.id });
});

test('verify does not pass an older backup for a newest one whose manifest is gone or altered', async (t) => {
  const { url, backUp, verify } = await inDirectory(t);
  await t.throwsAsync(verify(), { code: 'NOT_FOUND' });
  await backUp([]);
  const { manifest } = await backUp([]);
  const path = join(url, 'clusters/c1/backups', manifest.id);
  flipByte(path, 60);
  t.like(await verify(), { state: 'damaged', backupId: manifest.id });
  rmSync(path);
  t.like(await verify(), { state: 'damaged', backupId: manifest.id });
});

test('objects that vanish or shrink are noticed from a listing, before a run counts on them', async (t) => {
  const { backUp, pathOf, archives, target, checks } = await inDirectory(t);
  const chunks = [large(), large(), large()];
  const { stored, manifest } = await backUp(chunks);
  const archive = await archives.open(target);
  await archives.checkObjects(target, signal);
  t.is(await archives.damageFoundAtMs(target), 0);
  rmSync(pathOf(stored[0]));
  truncateSync(pathOf(stored[1]), 300_047);
  t.deepEqual(stored.map(({ place }) => place).map(await archive.inventory('c1')), [
    'is missing',
    'is truncated',
    undefined,
  ]);
  await archives.checkObjects(target, signal);
  t.deepEqual((await checks.get(target.id)).damagedIds, [manifest.id]);
  t.true(isSame(await readBack(target, (await backUp(chunks)).manifest), chunks));
});

test('a directory that is unmounted is not written to, and its objects do not count as lost', async (t) => {
  const { url, archives, target, backUp } = await inDirectory(t);
  const { stored } = await backUp([large()]);
  const [writer, archive] = [await archives.writer(target, signal), await archives.open(target)];
  renameSync(url, join(temporaryFolder(t), 'away'));
  mkdirSync(url);
  const bytes = large();
  await writer.putChunk(pieceOf(bytes), bytes);
  await t.throwsAsync(writer.flush(), { message: /mounted on this host/ });
  await t.throwsAsync(writer.findChunk(pieceOf(bytes)), { message: /mounted on this host/ });
  await t.throwsAsync(archive.getChunk('c1', stored[0]), { code: 'NOT_FOUND', message: /mounted/ });
  await t.throwsAsync(archives.checkObjects(target, signal), { code: 'NOT_FOUND' });
  t.deepEqual(readdirSync(url), []);
});

mountTest('a full directory fails the backup, and takes the next one when it has room', async (t) => {
  await using disk = await diskOf(2);
  const { backUp, ids, target } = await openCluster({ url: disk.path });
  const chunks = [large()];
  await disk.fill();
  await t.throwsAsync(backUp(chunks), { code: 'DISK_FULL', message: /The target .* is full/ });
  t.deepEqual(await ids(), []);
  await disk.makeRoom();
  t.true(isSame(await readBack(target, (await backUp(chunks)).manifest), chunks));
});

test('a verification whose host died counts as failed, and does not block the next', async (t) => {
  const { backUp, verify, verifier, checks, target, time } = await inDirectory(t);
  const { manifest } = await backUp([]);
  const verification = { id: 'v', backupId: 'older', state: 'running', errors: [], renewedAtMs: Date.now() };
  await checks.change(target.id, (check) => ({ ...check, verification }));
  await t.throwsAsync(verify(), { code: 'CONFLICT' });
  time.aheadMs += 31_000;
  t.like(await verifier.show(target), { state: 'failed' });
  t.like(await verify(), { state: 'intact', backupId: manifest.id });
});

test('an intact marker is not written again', async (t) => {
  const store = openStore({ wallMs: Date.now, monotonicMs: () => 0 }, { url: temporaryFolder(t) });
  await ensureMarker(store, key, signal);
  await t.notThrowsAsync(
    ensureMarker({ ...store, put: () => Promise.reject(new Error('read-only')) }, key, signal),
  );
});
