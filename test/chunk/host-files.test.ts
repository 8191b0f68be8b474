/** What a host says of its chunks and fragments while they are incomplete, not yet indexed, or asked for wrongly. */
import { cpSync } from 'node:fs';
import test from 'ava';
import { openChunkIndex } from '../../agent/chunk/container/chunk-index.ts';
import { openDataDirectory } from '../../agent/chunk/disk/data-directory.ts';
import { digestOfAll } from '../../agent/chunk/local/census.ts';
import { openChunkFiles } from '../../agent/chunk/local/chunk-files.ts';
import { bufferPool } from '../../agent/chunk/pacing/buffer-pool.ts';
import { serveTransfer } from '../../agent/chunk/replica/transfer.ts';
import { stripeCensus } from '../../agent/chunk/stripe/census.ts';
import { fragmentShelf, stripeFiles } from '../../agent/chunk/stripe/files.ts';
import { stripeIdOf } from '../../agent/chunk/stripe/name.ts';
import { stripeRing } from '../../agent/chunk/stripe/place.ts';
import { memoryKeyValue } from '../../agent/store/memory-key-value.ts';
import { sub } from '../../agent/store/namespace.ts';
import { useVirtualTime } from '../fake/steady-time.ts';
import { holds, putSome, removeAll } from './holdings.ts';
import { beforeContainers, chunkFolder, someChunk } from './open-files.ts';
import { idOf, outcomeOf, runtime, signal, sleep } from './virtual-runtime.ts';

useVirtualTime(test);

const openWith = (folder, containers, store = folder.store) => {
  const openDirectory = async (...given) => {
    const directory = await openDataDirectory(...given);
    return { ...directory, containers: { ...directory.containers, ...containers } };
  };
  return folder.open({ ...runtime, store, openDirectory });
};

test('while a lost index is rebuilt, single files are served, and no chunk is called absent', async (t) => {
  await using folder = await chunkFolder();
  const [single] = await putSome(await folder.open(beforeContainers), 1, 100);
  const [before, ids] = [await folder.open(), []];
  while (ids.length < 1_100) ids.push(...(await putSome(before, 128, 20)));
  const files = await openWith(folder, { sync: () => sleep(5_000) }, memoryKeyValue());
  const readsAt = (at) => files.readPart(single, at, Buffer.alloc(10));
  t.deepEqual([await readsAt(90), await readsAt(91)], [true, false]);
  await t.throwsAsync(files.read(ids[0]), { code: 'BUSY' });
  await holds(t, files, [single, ...ids]);
  await files.audit(signal);
  t.deepEqual([await files.read(idOf(1)), files.held().singleFiles], [undefined, 1]);
});

test('where holes free no space, deleted records count as dead, also those of an earlier run', async (t) => {
  await using folder = await chunkFolder();
  const before = await openWith(folder, { holesFreeSpace: true });
  await removeAll(before, (await putSome(before, 4, 8 * 4096)).slice(2));
  // Each live record may take two blocks beyond its bytes.
  t.is((await openWith(folder, { holesFreeSpace: false })).compactableBytes(), (16 + 1 - 4) * 4096);
});

test('stripes: a share is whole with all the fragments that the layout gives this host, and the rest is surplus', async (t) => {
  await using folder = await chunkFolder();
  let owners = [...'ab'];
  const ring = stripeRing({
    self: 'a',
    partitionCount: 1,
    splits: 0,
    partitionOf: () => 0,
    wideOwners: () => [{ owners, gone: [] }],
  });
  const settings = { directories: [folder.path], reserveBytes: 0, shelf: fragmentShelf };
  const fragments = await openChunkFiles({ ...runtime, store: folder.store }, settings);
  const files = stripeFiles(ring, fragments, bufferPool());
  const census = stripeCensus(ring, files);
  const ids = [];
  for (const parity of [1, 1, 2]) {
    const { bytes } = someChunk();
    ids.push(stripeIdOf(bytes, { data: 2 * parity, parity }));
    await files.put(ids.at(-1), bytes);
  }
  const [whole, partial, wider] = ids;
  await removeAll(fragments, [`${partial}.2`]);
  for (const [order, shares, gaps, surplus] of [
    ['ab', [whole], [partial], ''],
    ['abc', [whole, partial], [wider], '224'],
    ['bc', [whole, partial], [], '000224'],
  ]) {
    owners = [...order];
    t.deepEqual(
      [await census.digest(0), await census.shareDigest(0)],
      await Promise.all([[whole, partial], shares].map(digestOfAll)),
    );
    t.deepEqual(await Array.fromAsync(census.gaps()), gaps);
    t.is((await Array.fromAsync(census.surplus(), ({ index }) => index)).sort().join(''), surplus);
    for (const call of ['has', 'check', 'keep']) t.is(await files[call](partial), shares.includes(partial));
    t.is((await files.read(partial))?.length, order === 'abc' ? files.bytesOf(whole) / 2 : undefined);
  }
  t.deepEqual(await census.page([1, 2]), { ids: [wider], more: false });
  t.deepEqual(
    [...(await removeAll(files, [partial, idOf(1)])), await files.has(partial)],
    [true, false, false],
  );
});

test('transfer: a malformed request is refused, and a share of the reserve lies between none and all', async (t) => {
  const [{ id, bytes }, shares, served] = [someChunk(), [], {}];
  serveTransfer({
    bulk: { serve: (prefix, handler) => (served[prefix] = handler) },
    ring: { checkVersion() {} },
    files: { directories: [], readPart: () => true },
    putAs: (...given) => shares.push(given.at(-1)),
    buffers: bufferPool(),
    pace: { foreground: (call) => call },
  });
  const send = (method, name, value, body = [bytes]) =>
    outcomeOf(() =>
      served.chunk({
        method,
        path: id,
        body: body.values(),
        headers: { 'x-shoal-layout': '12', [`x-shoal-${name}`]: value },
      }),
    );
  for (const layout of [undefined, '-1', '1x']) t.is(await send('PUT', 'layout', layout), 'BAD_REQUEST');
  for (const part of ['5-5', 'x1-2', '1-2x', '1-4194305'])
    t.is(await send('GET', 'part', part), 'BAD_REQUEST');
  t.is((await send('GET', 'part', '4194300-4194304')).body.length, 4);
  t.is(await send('DELETE'), 'METHOD_NOT_ALLOWED');
  t.is(await send('PUT', 'reserve', '0', [bytes, Buffer.alloc(4194304)]), 'TOO_LARGE');
  for (const share of ['-1', 'x', '0.5', '2']) await send('PUT', 'reserve', share);
  t.deepEqual(shares, [0, 0, 0.5, 1]);
});

test('a container that was copied to a second directory is counted in one of them', async (t) => {
  await using folder = await chunkFolder();
  const ids = await putSome(await folder.open(), 3, 100);
  cpSync(`${folder.path}/v2`, `${folder.path}/copy/v2`, { recursive: true });
  const files = await folder.open({}, 'copy');
  await files.indexed();
  const counts = () => files.directories.map(({ path }) => files.held(path).chunks);
  t.deepEqual(counts(), [0, 3]);
  await removeAll(files, ids.slice(1));
  t.deepEqual([counts(), files.held().usedBytes], [[0, 1], 100]);
});

test("a damaged count does not empty a directory, and the audit makes the host's sums right again", async (t) => {
  await using folder = await chunkFolder();
  const ids = await putSome(await folder.open(), 3, 100);
  const index = openChunkIndex(sub(folder.store, 'chunk-index'), {});
  await index.transact((writer) => {
    for (const container of index.usages.keys())
      writer.update(container, (usage) => ({ ...usage, chunks: Number.POSITIVE_INFINITY, bytes: 1e-300 }));
  });
  const files = await folder.open();
  await files.indexed();
  t.false(files.isEmpty(folder.path));
  await files.audit(signal);
  await holds(t, files, ids);
});
