import { readFile } from 'node:fs/promises';
import test from 'ava';
import { inheritedStatus } from '../../agent/image/access.ts';
import { openWorkspace } from '../../agent/image/disk/workspace.ts';
import { entriesOf } from '../../agent/image/index/entries.ts';
import { claimImage, judgeImage } from '../../agent/image/judge-image.ts';
import { growthOf } from '../../agent/image/quota.ts';
import { statusOf } from '../../agent/image/records.ts';
import { KiB } from '../../proto/units.ts';
import { until } from '../until.ts';
import { openScene } from './scene.ts';
import { octets, sharedTables, temporaryFolder } from './serve.ts';

const row = { id: 'i', name: null, owner: 'p1', visibility: 'shared', status: 'active', createdAtMs: 1 };

test('a change whose answer was lost runs again, and takes effect once', async (t) => {
  const inner = sharedTables();
  const registers = (schema) => {
    const table = inner.registers(schema);
    return { ...table, change: (...given) => table.change(...given).then(() => table.change(...given)) };
  };
  const { id, path, ok, get, images } = await openScene(t, { tables: { ...inner, registers } });
  await ok('POST', `${path}/members`, { member: 'p2' });
  await ok('PUT', `${path}/stage`, undefined, { bytes: Buffer.from('abc'), headers: octets });
  await ok('POST', `${path}/import`, { method: { name: 'glance-direct' } });
  await until('the import ends', async () => (await get(path)).status !== 'importing');
  const { data, members, tasks } = await images.find(id);
  t.deepEqual([data.bytes, members.length, tasks.map(({ attempts }) => attempts)], [3, 1, [1]]);
});

test("an image stands in the index's lists for its audience, and in the sweeper's while work is left", (t) => {
  const members = [{ project: 'p2', status: 'pending' }];
  for (const [fields, names] of [
    [{ members }, 'all owner/ pending/'],
    [{ members, visibility: 'public', name: 'n' }, 'all owner/ public all/ dormant/'],
    [{ visibility: 'community' }, 'all owner/ community'],
    [{ garbage: [] }, 'unfinished all owner/'],
    [{ preparing: {} }, 'unfinished all owner/'],
    [{ tasks: [{ status: 'pending' }] }, 'unfinished all owner/ tasks'],
    [{ status: 'deleted' }, 'unfinished'],
    [{ status: 'deleted', isLent: true }, 'lent'],
  ])
    t.is([...entriesOf({ ...row, ...fields }).keys()].join(' ').replaceAll(/\/[\w-]{43}/g, '/'), names);
});

test('only new bytes, or an image that is new to its owner, count against a quota', (t) => {
  const sized = (bytes, more?) => ({ ...row, data: { bytes }, ...more });
  t.deepEqual(growthOf(sized(2), sized(5)), { project: 'p1', count: 0, bytes: 3 });
  t.deepEqual(growthOf(sized(2), sized(2, { owner: 'p2' })), { project: 'p2', count: 1, bytes: 2 });
  for (const next of [sized(1), sized(5, { status: 'deleted' })]) t.is(growthOf(sized(2), next), undefined);
});

test("a copy inherits only its original's own membership, and only while the image is shared", (t) => {
  const members = [{ project: 'p2', status: 'pending', createdAtMs: 1 }];
  const status = (originalId, more) =>
    inheritedStatus({ scope: { kind: 'project', originalId, copiedAtMs: 1 } }, { ...row, ...more });
  t.deepEqual(
    [status('p2', { members }), status('p3', { members }), status('p2', { members, visibility: 'private' })],
    ['pending', undefined, undefined],
  );
});

test('a staging that died leaves the image queued, unless earlier parts are there', (t) => {
  const status = (staged) => statusOf({ status: 'uploading', upload: { renewedAtMs: 0 }, staged }, 60_000);
  t.deepEqual([status(null), status({})], ['queued', 'uploading']);
});

test('the chunks of a writer that may be alive are never judged unused', async (t) => {
  const judge = judgeImage({
    images: { get: async (_, id) => (id === 'i' ? { ...row, cached: 'i.up' } : undefined) },
  });
  for (const [id, upload, verdict] of [
    ['i', 'up', true],
    ['i', 'other'],
    ['gone', 'up'],
  ])
    t.is(await judge(claimImage(id, upload), '', null), verdict);
});

test("a conversion's files keep their zeros, and may have exactly twice the size of the disk", async (t) => {
  await using workspace = await openWorkspace(
    `${await temporaryFolder(t)}/new/folder`,
    {},
    new AbortController().signal,
    384 * KiB,
  );
  const bytes = Buffer.alloc(768 * KiB).fill(1, 300 * KiB, 301 * KiB);
  const name = await workspace.save([bytes]);
  await t.throwsAsync(workspace.save([bytes, Buffer.of(0)]), {
    code: 'BAD_REQUEST',
    message: /fits on a disk/,
  });
  t.true(bytes.equals(await readFile(workspace.pathOf(name))));
});
