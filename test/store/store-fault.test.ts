/** Each kind of damage to LMDB's file, as the check, a trim and another process see it. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { header, meta, node, snapshotOf, tree } from '../../agent/store/lmdb-file.ts';
import { dropSum, openKeyValue } from '../../agent/store/lmdb-key-value.ts';
import { storeFault, sumFault } from '../../agent/store/store-fault.ts';
import { lastCommits, usedPages } from '../../agent/store/used-pages.ts';

const parent = mkdtempSync(join(tmpdir(), 'shoal-fault-'));
const [long, short] = [Buffer.of(0), Buffer.of(1)];

// Two commits: a branch over some leaves, a long value at the first key, and a list of free pages.
for (const fill of [1, 2]) {
  const store = openKeyValue({ directory: parent });
  await store.transact((writer) => {
    for (let key = 0; key < 200; key++) writer.put(Buffer.of(key), Buffer.alloc(key ? 400 : 70_000, fill));
  });
  await store.close();
}
test.after.always(() => rmSync(parent, { recursive: true }));

const sound = readFileSync(join(parent, 'data.mdb'));
const numberAt = (at) => sound.readUInt32LE(at);
const pageBytes = numberAt(meta.pageBytes);
const [older, newest] = [0, pageBytes].sort(
  (a, b) => numberAt(a + meta.transaction) - numberAt(b + meta.transaction),
);
const pageAt = (at) => numberAt(at) * pageBytes;
const nodeIn = (page, index = 0) => page + header.end + sound.readUInt16LE(page + header.end + 2 * index);
const root = pageAt(newest + meta.root);
const leaf = pageAt(nodeIn(root));
const overflow = nodeIn(leaf) + node.key + 1;
const freeKey = nodeIn(pageAt(newest + meta.free + tree.root)) + node.key;

const damaged = (at, value, bytes = 8) => {
  const [directory, copy] = [mkdtempSync(join(parent, 'copy-')), Buffer.from(sound)];
  copy.set(new Uint8Array(BigInt64Array.of(BigInt(value)).buffer, 0, bytes), at);
  writeFileSync(join(directory, 'data.mdb'), copy);
  return directory;
};

for (const [fault, ...changes] of [
  [/page size is wrong/, [meta.pageBytes, 4_097, 4], [meta.pageBytes, 2 ** 17, 4]],
  [
    /meta page is wrong/,
    ...[
      header.flags,
      meta.magic,
      meta.version,
      meta.pageBytes,
      meta.free + tree.flags,
      meta.main + tree.flags,
    ].map((at) => [pageBytes + at, 1, 2]),
  ],
  [/last page is wrong/, [newest + meta.lastPage, 0], [newest + meta.lastPage, 2 ** 20]],
  [/numbers of its commits/, [newest + meta.transaction, 9]],
  [/root page is wrong/, [older + meta.root, 1], [older + meta.root, numberAt(newest + meta.lastPage) + 1]],
  [/newer than its commit/, [older + meta.root, root / pageBytes]],
  [/older than its commit/, [root + header.transaction, 0]],
  [
    /out of place/,
    [nodeIn(root), 1, 4],
    [nodeIn(root), numberAt(newest + meta.lastPage) + 1, 4],
    [overflow + 16, 0],
    [newest + meta.root, -1],
  ],
  [
    /^page \d+ is wrong/,
    [leaf, 0],
    [leaf + header.transaction, -1],
    [leaf + header.transaction, 9],
    [leaf + header.flags, 1, 2],
    [nodeIn(root) + node.flags, 1, 2],
    [nodeIn(leaf, 1), 398, 4],
    [leaf + header.tableBytes, sound.readUInt16LE(leaf + header.tableBytes) - 1, 2],
  ],
  [
    /value in page/,
    [overflow + 8, -1],
    [overflow + 8, 9],
    [pageAt(overflow) + header.pages, 1, 4],
    [nodeIn(leaf), numberAt(overflow + 16) * pageBytes, 4],
  ],
  [/beyond its end/, [leaf + header.end, 0xffff, 2]],
  [/not in order/, [nodeIn(leaf, 1) + node.key, 0, 1]],
  [/of 7 entries/, [newest + meta.main + tree.entries, 7], [newest + meta.free + tree.entries, 7]],
  [
    /list of free pages is wrong/,
    [freeKey, 0],
    [freeKey, 9],
    [freeKey + 8, -1],
    [freeKey + 8, numberAt(freeKey - node.key) / 8],
  ],
  [/listed as free/, [freeKey + 16, 1], [freeKey + 16, 2 ** 20]],
])
  test(`the check names the damage: ${fault.source}`, async (t) => {
    for (const change of changes) t.regex(String(await storeFault(damaged(...change))), fault, `${change}`);
  });

test('a wrong value fails the checksum until the operator accepts it, and an abort is no damage', async (t) => {
  const directory = damaged(pageAt(overflow) + header.end, 9);
  t.is(await storeFault(directory), sumFault);
  await dropSum(directory);
  t.is(await storeFault(directory), undefined);
  await t.throwsAsync(storeFault(directory, AbortSignal.abort(new Error('stop'))), { message: 'stop' });
  writeFileSync(join(directory, 'data.mdb'), sound.subarray(0, 100));
  t.is(await storeFault(directory), 'the file ends before byte 160');
});

test('a trim does not walk a damaged tree', async (t) => {
  for (const change of [
    [leaf, 0],
    [leaf + header.flags, 4, 2],
    [overflow, 1],
    [overflow + 16, 0],
    [overflow + 16, 999],
  ]) {
    await using file = await open(join(damaged(...change), 'data.mdb'));
    const commit = (await lastCommits(file, pageBytes))[newest / pageBytes];
    await t.throwsAsync(usedPages(file, pageBytes, new AbortController().signal).add(commit), {
      code: 'DAMAGED',
    });
  }
});

test('another process reads no value from a damaged or reused page, nor a long one', async (t) => {
  const get = async (directory, key = short) => {
    await using file = await open(join(directory, 'data.mdb'));
    return snapshotOf(file.fd).get(key);
  };
  t.deepEqual(await get(parent), Buffer.alloc(400, 2));
  t.is(await get(damaged(newest + meta.root, -1)), undefined);
  await t.throwsAsync(get(parent, long), { message: /not in its page/ });
  await t.throwsAsync(get(damaged(newest + meta.root, 999)), { message: /ends before/ });
  for (const at of [meta.magic, meta.version])
    await t.throwsAsync(get(damaged(at, 9, 1)), { message: /format/ });
  for (const change of [
    [leaf, 0],
    [leaf + header.transaction, 9],
    [root + header.flags, 4, 2],
    [nodeIn(root), root / pageBytes, 4],
  ])
    await t.throwsAsync(get(damaged(...change)), { message: /damaged or was reused/ });
});

test('an open store notices a deleted file, and a closed one refuses reads', async (t) => {
  for (const name of ['data.mdb', 'log.1']) {
    const directory = mkdtempSync(join(parent, 'open-'));
    const store = openKeyValue({ directory });
    t.notThrows(store.checkFiles);
    rmSync(join(directory, name));
    t.throws(store.checkFiles, { code: 'DAMAGED', message: new RegExp(name) });
    await store.close();
    for (const read of [() => store.get(short), () => [...store.range({})]]) t.throws(read, { code: 'BUSY' });
  }
  t.throws(() => openKeyValue({ directory: join(parent, 'data.mdb/below') }), { code: 'INTERNAL' });
});
