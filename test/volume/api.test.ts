import test from 'ava';
import { openSources } from '../../agent/backup/run/sources.ts';
import { fixedFormats } from '../../agent/membership/formats.ts';
import { dictionaryIn } from '../../agent/volume/api/dictionary-filter.ts';
import { until } from '../until.ts';
import { openCluster } from './serve.ts';

const admin = { token: 'admin' };
const other = { token: 'member:p2' };
const names = ({ volumes }) => volumes.map(({ name }) => name);

test('volumes: a snapshot, a clone and a revert hold the data of their moment', async (t) => {
  const { create, write, read, act, reach, ok, assertTidy } = await openCluster(t);
  const { id } = await create('volume', { size: '1' });
  await write(id, { 0: 1, 700: 2 });
  const snapshot = await create('snapshot', { volume_id: id });
  await write(id, { 0: 3 });
  const clone = await create('volume', { source_volid: id, size: 2 });
  const copy = await create('volume', { snapshot_id: snapshot.id });
  t.is((await act(id, { revert: { snapshot_id: snapshot.id } })).status, 202);
  await reach('volume', id, 'available');
  t.deepEqual(
    [await read(id), await read(clone.id), await read(copy.id)],
    [{ 0: 1, 700: 2 }, { 0: 3 }, { 0: 1, 700: 2 }],
  );
  t.deepEqual([clone.size, clone.source_volid, copy.size, copy.snapshot_id], [2, id, 1, snapshot.id]);
  await ok('DELETE', `/volumes/${id}?cascade=true`);
  await assertTidy();
  t.deepEqual(await read(copy.id), { 0: 1, 700: 2 });
});

test("volumes: a bad request gets Cinder's error and changes nothing", async (t) => {
  const { create, call, ok, assertTidy } = await openCluster(t);
  const { id } = await create('volume', { size: 2 });
  const older = await create('snapshot', { volume_id: id });
  await until('a later moment', () => Date.now() > Date.parse(`${older.created_at}Z`));
  await create('snapshot', { volume_id: id });
  const before = await ok('GET', '/volumes/detail');
  const action = `/volumes/${id}/action`;
  const tooMany = Object.fromEntries(Array.from({ length: 129 }, (_, index) => [`k${index}`, '']));
  for (const [status, method, path, body, options] of [
    ...[0, '0', -1, 1.5, '', 'x', null, 16_385].map((size) => [
      400,
      'POST',
      '/volumes',
      { volume: { size } },
    ]),
    [400, 'POST', '/volumes', { volume: { size: 1, snapshot_id: older.id } }],
    [400, 'POST', '/volumes', { volume: { source_volid: id, snapshot_id: older.id } }],
    [400, 'POST', '/volumes', { volume: { size: 1, imageRef: 'none' } }],
    [400, 'POST', '/volumes', { volume: { size: 1, availability_zone: 'moon' } }],
    [400, 'POST', '/volumes', { volume: { size: 1, multiattach: true } }],
    [400, 'POST', '/volumes', { volume: { size: 1, name: 'x'.repeat(256) } }],
    [404, 'POST', '/volumes', { volume: { size: 1, volume_type: 'none' } }],
    [404, 'POST', '/volumes', { volume: { source_volid: id } }, other],
    [404, 'POST', '/volumes', { volume: { snapshot_id: older.id } }, other],
    [403, 'POST', '/volumes', { volume: { size: 1 } }, { token: 'reader:p1' }],
    [413, 'POST', '/volumes', { volume: { size: 10_000 } }],
    [404, 'GET', `/volumes/${id}`, undefined, other],
    [404, 'GET', `/volumes/${'x'.repeat(3_000)}`],
    [404, 'GET', '/volumes/'],
    [400, 'GET', '/p2/volumes'],
    [406, 'GET', '/volumes', undefined, { version: '3.99' }],
    [404, 'GET', '/attachments', undefined, { version: '3.26' }],
    [400, 'DELETE', `/volumes/${id}`],
    [403, 'DELETE', `/volumes/${id}?force=true&cascade=true`],
    [400, 'POST', action, { 'os-extend': { new_size: 2 } }],
    [400, 'POST', action, { revert: { snapshot_id: older.id } }],
    [400, 'POST', action, { constructor: {} }],
    [403, 'POST', action, { 'os-reset_status': { status: 'error' } }],
    [400, 'POST', action, { 'os-volume_upload_image': { image_name: 'x', disk_format: 'vdi' } }],
    [400, 'POST', `/volumes/${id}/metadata`, { metadata: tooMany }],
    [400, 'POST', `/volumes/${id}/metadata`, { metadata: { '': 'x' } }],
    [404, 'GET', `/volumes/${id}/metadata/constructor`],
    [400, 'POST', '/backups', { backup: { volume_id: id, incremental: true } }],
    [400, 'POST', '/backups', { backup: { volume_id: id, container: 'a/b' } }],
    [400, 'POST', '/groups', { group: {} }],
    [403, 'GET', '/os-quota-sets/p2'],
  ]) {
    const answer = await call(method, path, body, options);
    t.is(answer.status, status, `${method} ${path.slice(0, 80)} ${JSON.stringify(body)}`);
    t.is(Object.values(answer.body)[0].code, status);
  }
  t.deepEqual(await ok('GET', '/p1/volumes/detail'), before);
  await assertTidy();
});

test('volumes: lists filter, sort and page, and show other projects only to an administrator', async (t) => {
  const { create, ok } = await openCluster(t);
  for (const [name, size] of Object.entries({ alpha: 3, beta: 1, gamma: 2 }))
    await create('volume', { name, size, metadata: { "it's": name } });
  await create('volume', { name: 'foreign', size: 1 }, other);
  t.deepEqual(names(await ok('GET', '/volumes?sort=size:asc&all_tenants=1')), ['beta', 'gamma', 'alpha']);
  t.deepEqual(names(await ok('GET', '/volumes?name~=mm')), ['gamma']);
  t.deepEqual(names(await ok('GET', `/volumes?metadata=${encodeURIComponent(`{"it's": 'beta'}`)}`)), [
    'beta',
  ]);
  t.deepEqual(names(await ok('GET', '/volumes?created_at=lt:2020-01-01T00:00:00')), []);
  t.deepEqual(names(await ok('GET', '/volumes?all_tenants=1&project_id=p2', undefined, admin)), ['foreign']);
  const first = await ok('GET', '/volumes?sort=name:asc&limit=2&with_count=true');
  t.deepEqual([names(first), first.count], [['alpha', 'beta'], 3]);
  t.deepEqual(names(await ok('GET', first.volumes_links[0].href.split('/v3')[1])), ['gamma']);
});

test('volumes: a dictionary filter reads back any JSON of strings, and refuses a cut one', (t) => {
  let seed = 7;
  const next = (bound) => {
    seed = (seed * 48_271) % 2_147_483_647;
    return seed % bound;
  };
  const text = () => Array.from({ length: next(6) }, () => [...'a\'"\\{},: \n\u0001é😀'][next(13)]).join('');
  for (let round = 0; round < 500; round++) {
    const dictionary = Object.fromEntries(Array.from({ length: next(4) }, () => [text(), text()]));
    const json = JSON.stringify(dictionary);
    t.deepEqual(dictionaryIn(json), Object.entries(dictionary));
    t.throws(() => dictionaryIn(json.slice(0, -1)), { code: 'BAD_REQUEST' });
  }
});

test('types: access, defaults, quotas and requirements take effect', async (t) => {
  const { create, call, ok, reach, act, assertTidy } = await openCluster(t);
  const newType = async (fields) => (await ok('POST', '/types', { volume_type: fields }, admin)).volume_type;
  const gold = await newType({ name: 'gold', 'os-volume-type-access:is_public': false });
  t.is((await call('POST', '/volumes', { volume: { size: 1, volume_type: 'gold' } })).status, 404);
  await ok('POST', `/types/${gold.id}/action`, { addProjectAccess: { project: 'p1' } }, admin);
  await ok('PUT', '/default-types/p1', { default_type: { volume_type: 'gold' } }, admin);
  await ok('PUT', '/os-quota-sets/p1', { quota_set: { volumes_gold: 1 } }, admin);
  const volume = await create('volume', { size: 1 });
  t.is(volume.volume_type, 'gold');
  t.is((await call('POST', '/volumes', { volume: { size: 1 } })).status, 413);
  await ok('DELETE', '/default-types/p1', undefined, admin);
  t.is((await call('DELETE', `/types/${gold.id}`, undefined, admin)).status, 400);
  await act(volume.id, { 'os-retype': { new_type: '__DEFAULT__' } });
  t.is((await ok('GET', '/os-quota-sets/p1?usage=true')).quota_set.volumes_gold.in_use, 0);
  await ok('DELETE', `/types/${gold.id}`, undefined, admin);

  await newType({ name: 'shared', extra_specs: { multiattach: '<is> True' } });
  const { id } = (await ok('POST', '/volumes', { volume: { size: 1, volume_type: 'shared' } })).volume;
  await reach('volume', id, 'error');
  t.regex(
    (await ok('GET', `/messages?resource_uuid=${id}`)).messages[0].user_message,
    /requires multiattach/,
  );
  await assertTidy();
});

test('types: disk_class chooses the class of new volumes, and a retype cannot change it', async (t) => {
  const { create, call, ok, reach, disks } = await openCluster(t);
  for (const [name, value] of Object.entries({ bulk: 'HDD', typo: 'nvme' }))
    await ok('POST', '/types', { volume_type: { name, extra_specs: { disk_class: value } } }, admin);
  const fast = await create('volume', { size: 1 });
  await create('volume', { source_volid: fast.id, volume_type: 'bulk' });
  t.deepEqual(disks.classes(), ['ssd', 'hdd']);
  const retyped = await call('POST', `/volumes/${fast.id}/action`, { 'os-retype': { new_type: 'bulk' } });
  t.is(retyped.status, 400);
  const { id } = (await ok('POST', '/volumes', { volume: { size: 1, volume_type: 'typo' } })).volume;
  await reach('volume', id, 'error');
});

test('transfers: the key moves a volume and its snapshots, within the quota of the receiver', async (t) => {
  const { create, call, ok, assertTidy } = await openCluster(t);
  const { id } = await create('volume', { size: 1 });
  const snapshot = await create('snapshot', { volume_id: id });
  const { transfer } = await ok('POST', '/volume-transfers', { transfer: { volume_id: id } });
  const accept = async (key) =>
    (await call('POST', `/volume-transfers/${transfer.id}/accept`, { accept: { auth_key: key } }, other))
      .status;
  t.is((await call('DELETE', `/volumes/${id}?cascade=true`)).status, 400);
  t.is(await accept('wrong'), 400);
  await ok('PUT', '/os-quota-sets/p2', { quota_set: { gigabytes: 1 } }, admin);
  t.is(await accept(transfer.auth_key), 413);
  await ok('DELETE', '/os-quota-sets/p2', undefined, admin);
  t.deepEqual([await accept(transfer.auth_key), await accept(transfer.auth_key)], [202, 404]);
  t.is((await call('GET', `/volumes/${id}`)).status, 404);
  await ok('GET', `/snapshots/${snapshot.id}`, undefined, other);
  t.is((await ok('GET', '/limits', undefined, other)).limits.absolute.totalGigabytesUsed, 2);
  await assertTidy();
});

test('transfers: snapshots that stay behind are closed to the receiver', async (t) => {
  const { create, act, ok, parts } = await openCluster(t);
  const tables = { ...parts.tables, declared() {} };
  const servers = { walk: () => [] };
  const [upgrading, upgraded] = [11, 12].map((level) =>
    openSources({ ...parts, tables, servers, formats: fixedFormats(level), isSealed: async () => false }),
  );
  const orphans = (sources = upgrading) => Array.fromAsync(sources.orphanedSnapshots(), (each) => each.id);
  const saved = async (sources) =>
    (await Array.fromAsync(sources.list())).flatMap(({ kind, id }) => (kind === 'snapshot' ? id : []));
  const { id } = await create('volume', { size: 1 });
  const snapshot = await create('snapshot', { volume_id: id });
  t.deepEqual(await saved(upgraded), []);
  const { transfer } = await ok('POST', '/volume-transfers', {
    transfer: { volume_id: id, no_snapshots: true },
  });
  await ok(
    'POST',
    `/volume-transfers/${transfer.id}/accept`,
    { accept: { auth_key: transfer.auth_key } },
    other,
  );
  t.is((await act(id, { revert: { snapshot_id: snapshot.id } }, other)).status, 400);
  await ok('GET', `/snapshots/${snapshot.id}`);

  const third = { token: 'member:p3' };
  const { transfer: onward } = await ok('POST', '/volume-transfers', { transfer: { volume_id: id } }, other);
  await ok('POST', `/volume-transfers/${onward.id}/accept`, { accept: { auth_key: onward.auth_key } }, third);
  await ok('GET', `/snapshots/${snapshot.id}`);
  t.deepEqual(await orphans(), []);
  await ok('DELETE', `/volumes/${id}?cascade=true`, undefined, third);
  await until('a backup would name the snapshot', async () => `${await orphans()}` === snapshot.id);
  t.deepEqual(
    [await saved(upgrading), await saved(upgraded), await orphans(upgraded)],
    [[], [snapshot.id], []],
  );
  t.like(await create('volume', { snapshot_id: snapshot.id }), { status: 'available' });
});

test('backups: an incremental one stores only changes, and each restores its own moment', async (t) => {
  const { create, write, read, call, ok, reach, objectNames, assertTidy } = await openCluster(t);
  const { id } = await create('volume', { size: 1, name: 'db', metadata: { role: 'db' } });
  const moments = [
    { 0: 1, 5: 2, 9: 3 },
    { 0: 1, 5: 4, 1023: 5 },
    { 0: 1, 5: 4, 9: 3 },
  ];
  const made = [];
  for (const content of moments) {
    await write(id, content);
    made.push(await create('backup', { volume_id: id, incremental: made.length > 0 }));
  }
  t.deepEqual(
    made.map((backup) => backup.object_count),
    [4, 3, 2],
  );
  t.is((await call('DELETE', `/backups/${made[1].id}`)).status, 400);
  await ok('POST', `/backups/${made[0].id}/restore`, { restore: { volume_id: id } });
  await reach('volume', id, 'available');
  t.deepEqual(await read(id), moments[0]);
  await ok('DELETE', `/volumes/${id}`);
  const { restore } = await ok('POST', `/backups/${made[1].id}/restore`, { restore: {} });
  t.like(await reach('volume', restore.volume_id, 'available'), { name: 'db', metadata: { role: 'db' } });
  t.deepEqual(await read(restore.volume_id), moments[1]);
  t.deepEqual(await read((await create('volume', { backup_id: made[2].id })).id), moments[2]);
  for (const backup of made.toReversed()) await ok('DELETE', `/backups/${backup.id}`);
  await assertTidy();
  t.deepEqual(await objectNames(), []);
});

test('backups: another cluster restores a chain from its objects and exported records', async (t) => {
  const [old, fresh] = [await openCluster(t), await openCluster(t)];
  const { id } = await old.create('volume', { size: 1 });
  const records = [];
  for (const content of [{ 0: 1 }, { 0: 1, 7: 2 }]) {
    await old.write(id, content);
    const backup = await old.create('backup', { volume_id: id, incremental: records.length > 0 });
    records.push(await old.ok('GET', `/backups/${backup.id}/export_record`, undefined, admin));
  }
  const container = `${fresh.swift.storage.replace('p1', 'p-admin')}/volumebackups`;
  await fresh.swift.call('PUT', container, admin);
  for (const name of await old.objectNames()) {
    const body = await (await old.swift.call('GET', `/volumebackups/${name}`)).bytes();
    await fresh.swift.call('PUT', `${container}/${name}`, { ...admin, body });
  }
  const garbled = { 'backup-record': { ...records[0]['backup-record'], backup_url: 'e30=' } };
  const answers = [];
  for (const record of [garbled, records[1], records[0], records[0], records[1]])
    answers.push(await fresh.call('POST', '/backups/import_record', record, admin));
  t.deepEqual(
    answers.map(({ status }) => status),
    [400, 400, 201, 400, 201],
  );
  const restored = await fresh.create('volume', { backup_id: answers[4].body.backup.id }, admin);
  t.deepEqual(await fresh.read(restored.id), { 0: 1, 7: 2 });
});

test('backups: a changed object fails the restore, and the volume keeps its data', async (t) => {
  const { create, write, read, ok, reach, swift, objectNames, assertTidy } = await openCluster(t);
  const { id } = await create('volume', { size: 1 });
  await write(id, { 3: 1 });
  const backup = await create('backup', { volume_id: id });
  await write(id, { 4: 2 });
  await swift.call('PUT', `/volumebackups/${(await objectNames())[0]}`, { body: Buffer.alloc(2 ** 20, 9) });
  await ok('POST', `/backups/${backup.id}/restore`, { restore: { volume_id: id } });
  await reach('volume', id, 'error_restoring');
  t.regex((await ok('GET', '/messages')).messages[0].user_message, /volumebackups\/.*00000003 was changed/);
  t.deepEqual(await read(id), { 4: 2 });
  await reach('backup', backup.id, 'available');
  await assertTidy();
});

test('backups: a full object store account fails the backup, and frees the volume and the objects', async (t) => {
  const { create, write, ok, reach, swift, assertTidy } = await openCluster(t);
  const { id } = await create('volume', { size: 1 });
  await write(id, { 1: 1, 2: 2, 3: 3, 4: 4, 5: 5, 6: 6 });
  await swift.call('PUT', '/volumebackups', { headers: { 'X-Container-Meta-Quota-Count': '1' } });
  const { backup } = await ok('POST', '/backups', { backup: { volume_id: id } });
  t.regex((await reach('backup', backup.id, 'error')).fail_reason, /quota/);
  await reach('volume', id, 'available');
  await assertTidy();
});

test('volumes: during an upgrade lists are empty and changes are refused', async (t) => {
  const { call, ok, service } = await openCluster(t, 1);
  t.deepEqual(await ok('GET', '/volumes'), { volumes: [] });
  t.is((await call('POST', '/volumes', { volume: { size: 1 } })).status, 409);
  await t.notThrowsAsync(service.attachments.terminate('server'));
});
