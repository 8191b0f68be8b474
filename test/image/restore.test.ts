import test from 'ava';
import { RestoreDraft } from '../../agent/flow/restore-draft.ts';
import { copyImage, imagesInOrder } from '../../agent/image/copy-image.ts';
import { openManifests } from '../../agent/image/manifest.ts';
import { openRecords } from '../../agent/image/records.ts';
import { imageRepair } from '../../agent/image/restore-records.ts';
import { ShoalError } from '../../proto/error.ts';
import { newUuid } from '../../proto/ids.ts';
import { fakeTables } from '../fake/tables.ts';
import { serveImages } from './serve.ts';

const page = (sortKey, text) => ({
  partitionKey: 'i',
  sortKey,
  row: { content: { kind: 'inline', bytes: Buffer.from(text) } },
});
const pages = [page('up/000000', 'ab'), page('up/000001', 'c'), page('copy/000000', 'abc')];
const fields = {
  name: 'n',
  tags: ['t'],
  protected: true,
  hidden: true,
  diskFormat: 'raw',
  containerFormat: 'bare',
  minDiskGiB: 1,
  minRamMiB: 2,
};
const image = {
  ...fields,
  id: 'i',
  status: 'active',
  visibility: 'shared',
  properties: {},
  data: { upload: 'up', bytes: 3 },
};
const outside = { locations: [{ store: 'far', key: 'k' }] };
const partial = { data: { upload: 'up', bytes: 4 } };

test('the restore of a cloud ends work on an image, and keeps just the data that is complete and in use', (t) => {
  const idle = { upload: null, importing: null, preparing: null, staged: null };
  const queued = { status: 'queued', data: null, locations: [] };
  const borrowed = { ...outside, borrowed: outside.locations };
  const [disk, cached] = [{ key: 'i.copy', bytes: 3 }, 'i.copy'];
  const tasks = [
    { status: 'success' },
    { status: 'failure', message: 'The cloud was restored from a backup.' },
  ];
  for (const [saved, restored, uploads, note = /^$/] of [
    [{ garbage: [], preparing: { id: 'l' }, disk: { ...disk, bytes: 4 } }, {}, ['up', 'up']],
    [{ status: 'deactivated', disk }, { status: 'deactivated', disk }, ['up', 'up', 'copy']],
    [queued, queued, []],
    [
      { status: 'importing', tasks: [tasks[0], { status: 'pending' }] },
      { ...queued, tasks },
      [],
      /^missing image: .*had not ended/,
    ],
    [{ ...outside, cached }, { ...borrowed, cached }, ['copy']],
    [{ ...outside, cached: 'i.lost' }, borrowed, [], /^missing image: .*outside the cluster/],
    [partial, undefined, [], /^repaired image: Dropped/],
    [{ status: 'deleted' }, undefined, []],
  ]) {
    const [draft, contents] = [new RestoreDraft({}), []];
    for (const { sortKey, row } of pages) draft.set('image-manifest', 'i', sortKey, row);
    t.deepEqual(
      imageRepair(draft, contents).prepare({ ...image, ...saved }),
      restored && { ...image, ...idle, ...restored },
    );
    t.deepEqual(
      contents.map(({ user, claim }) => [user, claim]),
      uploads.map((name) => [`image:i:${name}`, { of: 'image', id: 'i', name }]),
    );
    t.is(draft.list('image-manifest').length, uploads.length);
    t.deepEqual(draft.get('image-id', 'i', 'id'), restored ? undefined : { owner: null });
    t.regex(draft.notes.map(({ kind, type, text }) => `${kind} ${type}: ${text}`).join(), note);
  }
});

test('saved images are copied kernels first, and one without usable data is left out with the reason', (t) => {
  const [kernel, ramdisk] = [{ properties: { kernel_id: 'k' } }, { properties: { ramdisk_id: 'r' } }];
  t.deepEqual(imagesInOrder([kernel, ramdisk, { ...image, status: 'deleted' }, image]), [
    image,
    kernel,
    ramdisk,
  ]);
  for (const [saved, reason] of [
    [{ status: 'deactivated' }, /deactivated/],
    [{ status: 'saving' }, /no data/],
    [{ data: null }, /no data/],
    [outside, /outside the cluster/],
    [partial, /only a part/],
  ])
    t.regex(copyImage({}, {}, { ...image, ...saved }, pages), reason);
});

test("a copy names the project's own kernel, and is published only at home by someone who may", async (t) => {
  const { images, create, call } = await serveImages(t);
  const [foreign, own] = [await create({}, 'member:p2'), await create()];
  const copyOf = async (id) => (id === foreign.id ? own.id : undefined);
  const copy = async (saved, who, manifests = pages) => {
    const [id, notes] = [newUuid(), []];
    const restoring = { projectId: 'p1', userId: 'u', copyOf, signal: new AbortController().signal, ...who };
    await copyImage(
      images,
      restoring,
      { ...image, ...saved },
      manifests,
    )(id, notes, () => Promise.reject(new ShoalError('DAMAGED', 'lost')));
    return { ...(await images.find(id)), notes };
  };
  for (const [visibility, who, isKept] of [
    ['shared', {}, true],
    ['public', { isHome: true, isAdmin: true }, true],
    ['public', { isHome: true }],
    ['community', { isHome: true }, true],
    ['community', { isAdmin: true }],
  ]) {
    const made = await copy({ visibility, members: [] }, who);
    t.deepEqual(
      [made.visibility, made.notes],
      isKept
        ? [
            visibility,
            visibility === 'shared' ? [] : [`Access: As in the backup, its visibility is ${visibility}.`],
          ]
        : ['private', [`Access: It was ${visibility}, and is private now.`]],
    );
  }
  const kept = { ramdisk_id: 'gone', block_device_mapping: '[]' };
  const made = await copy(
    { properties: { ...kept, kernel_id: foreign.id, os_glance_x: '' }, members: [{}] },
    {},
  );
  t.like(made, { ...fields, owner: 'p1', properties: { ...kept, kernel_id: own.id } });
  t.regex(made.notes.join(), /no longer shared.*old ids/);
  t.is(await (await call('GET', `/v2/images/${made.id}/file`)).text(), 'abc');
  const row = { content: { kind: 'chunks', chunks: [{ id: 'c', length: 3 }] } };
  await t.throwsAsync(copy({}, {}, [{ ...pages[0], row }]), { code: 'DAMAGED' });
});

test('a manifest takes a row for each 4,096 chunks, and is read and deleted as a whole', async (t) => {
  const records = openRecords(fakeTables());
  const manifests = openManifests(records);
  const chunks = Array.from({ length: 8192 }, (_, at) => at);
  for (const upload of ['a', 'ab']) await manifests.put('i', upload, { kind: 'chunks', chunks });
  const found = await manifests.find('i', 'a');
  t.deepEqual([found.kind, found.chunks.join()], ['chunks', chunks.join()]);
  await manifests.delete('i', 'a');
  t.deepEqual(
    (await records.manifests.range('i', { limit: 9 })).entries.map(({ sortKey }) => sortKey),
    ['ab/000000', 'ab/000001'],
  );
});
