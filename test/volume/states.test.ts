import test from 'ava';
import { messages } from '../../agent/volume/model/collections.ts';
import { addMessage } from '../../agent/volume/model/job-outcomes.ts';
import { ShoalError } from '../../proto/error.ts';
import { hurriedRuntime } from '../fake/idle.ts';
import { admin, openScene, other } from './scene.ts';

const reset = (status) => ({ 'os-reset_status': { status } });
const extend = (new_size) => ({ 'os-extend': { new_size } });
const upload = { 'os-volume_upload_image': { image_name: 'i', disk_format: 'qcow2' } };
const forceDelete = { 'os-force_delete': null };

test('an attached volume refuses whatever would change its data or its owner, and is copied only by force', async (t) => {
  const { id, create, attachTo, addImage, perform, status, service, refuses, refusesAction } =
    await openScene(t);
  const of = { volume_id: id };
  const [snapshot, backup] = [await create('snapshot', of), await create('backup', of)];
  const reimage = { 'os-reimage': { image_id: (await addImage()).id } };
  const revert = { revert: { snapshot_id: snapshot.id } };
  const restore = ['POST', `/backups/${backup.id}/restore`, { restore: of }];
  await attachTo('s1');
  for (const [expected, ...request] of [
    ['400 Invalid volume: .* must be available to revert', revert, { version: '3.40' }],
    ['400 revert needs microversion 3.40', revert, { version: '3.39' }],
    ['400 available or error to reimage', reimage],
    ['400 os-reimage needs microversion 3.68', reimage, { version: '3.67' }],
    ['400 to be uploaded', upload],
    ['400 to extend', extend(3), { version: '3.41' }],
    ['400 greater than current size', extend(2)],
    ['400 the action', extend('x')],
    ['400 to update the readonly flag', { 'os-update_readonly_flag': { readonly: true } }],
    ['400 to become available', reset('available'), admin],
    ['400 Give a status', reset(null), admin],
    ['400 must not be attached', forceDelete, admin],
    ['403 force a deletion', forceDelete],
    ['403 force a detachment', { 'os-force_detach': null }],
    ['403 reset a status', reset('error')],
    ['400 exactly one action', { ...revert, ...reimage }],
    ['400 no such action: \\. The actions are: os-extend, revert', {}],
  ])
    await refusesAction(expected, ...request);
  await refuses('400 available or error_restoring to be restored to', ...restore);
  await refuses('400 to be transferred', 'POST', '/volume-transfers', { transfer: of });
  await refuses('400 without the force flag', 'POST', '/backups', { backup: of });
  await refuses('400 to take a snapshot', 'POST', '/snapshots', { snapshot: of }, { version: '3.65' });
  await create('snapshot', of, { version: '3.66' });
  for (const kind of ['snapshot', 'backup']) await create(kind, { ...of, force: true }, { version: '3.65' });

  await perform(reset('error'), admin);
  await refusesAction('400 must not be attached .* to reimage', reimage);
  await refuses('400 must not be attached', 'DELETE', `/volumes/${id}?cascade=1`);
  await perform(reset('error_restoring'), admin);
  await refuses('400 must not be attached .* to be restored to', ...restore);
  await perform(reset('in-use'), admin);
  await perform({ 'os-reset_status': { migration_status: 'none' } }, admin);
  await service.attachments.detach(id, 's1');
  t.is(await status(), 'available');
});

test("a volume is deleted in an error state, and otherwise by force, which also ends a client's reservation", async (t) => {
  const { id, create, set, remove, perform, refuses, refusesAction, service, assertTidy, journaled } =
    await openScene(t);
  for (const state of ['error', 'error_restoring', 'error_extending', 'maintenance']) {
    const volume = await create('volume', { size: 1 });
    await set('volume', volume.id, { state });
    const path = `/volumes/${volume.id}?force=${state === 'maintenance'}`;
    if (state === 'maintenance')
      await refuses('400 to be deleted', 'DELETE', path, undefined, { version: '3.22' });
    await remove(path, { ...admin, version: '3.23' });
  }
  const snapshot = await create('snapshot', { volume_id: id });
  await refusesAction('400 must not have snapshots', forceDelete, admin);
  await remove(`/snapshots/${snapshot.id}`);
  await service.attachments.reserve({ isAdmin: true }, id, { serverId: 's1' });
  await refusesAction('400 must not be attached', forceDelete, admin);
  await service.attachments.detach(id, 's1');
  await perform({ 'os-attach': { mountpoint: '/dev/x', host_name: 'h' } });
  await refusesAction('400 must not be attached', forceDelete, admin);
  for (const action of [{ 'os-detach': null }, { 'os-reserve': null }, reset('error')])
    await perform(action, admin);
  await refuses('400 must not be attached', 'DELETE', `/volumes/${id}`);
  await perform(forceDelete, admin);
  await refuses(`404 Volume ${id}`, 'GET', `/volumes/${id}`);
  t.regex(journaled('volume.'), /create delete attach .* reset_status delete$/);
  await assertTidy();
});

test('a volume shows the operation that runs, takes no other, and leaves nothing if it is deleted meanwhile', async (t) => {
  const {
    id: source,
    create,
    show,
    act,
    set,
    remove,
    idleHost,
    addImage,
    refuses,
    glance,
    assertTidy,
  } = await openScene(t);
  const [idle, image, backup] = [
    await idleHost(),
    await addImage(),
    await create('backup', { volume_id: source }),
  ];
  for (const [status, begin] of Object.entries({
    extending: (id) => idle.act(id, extend(3)),
    uploading: (id) => idle.act(id, upload),
    downloading: (id) => idle.act(id, { 'os-reimage': { image_id: image.id } }),
    reverting: async (id) =>
      idle.act(id, { revert: { snapshot_id: (await create('snapshot', { volume_id: id })).id } }),
    'restoring-backup': (id) =>
      idle.ok('POST', `/backups/${backup.id}/restore`, { restore: { volume_id: id } }),
  })) {
    const { id } = await create('volume', { size: 2 });
    await begin(id);
    await act(id, { 'os-force_detach': null }, admin);
    t.is((await show('volume', id)).status, status);
    await refuses('400 to be cloned', 'POST', '/volumes', { volume: { source_volid: id } });
    await refuses('400 while an operation', 'POST', `/volumes/${id}/action`, reset('error'), admin);
    await set('volume', id, { state: null });
    await refuses('400 busy with another', 'POST', `/volumes/${id}/action`, upload);
    await remove(`/volumes/${id}?cascade=1`);
  }
  await assertTidy();
  t.deepEqual((await glance.list()).images, [image]);
  t.is((await show('backup', backup.id)).status, 'available');
});

for (const [kind, meanwhile, refusal] of [
  ['snapshot', 'available', 'while a snapshot or clone'],
  ['backup', 'backing-up', 'status is backing-up'],
])
  test(`an unfinished ${kind} cannot be used or reset, and is deleted only by force`, async (t) => {
    const { id, ok, show, create, remove, status, idleHost, refuses, refusesAction, journaled, assertTidy } =
      await openScene(t);
    const made = (await (await idleHost()).ok('POST', `/${kind}s`, { [kind]: { volume_id: id } }))[kind];
    const path = `/${kind}s/${made.id}`;
    const copyOf = (source) => ['POST', '/volumes', { volume: { [`${kind}_id`]: source.id } }];
    t.is(await status(), meanwhile);
    await refusesAction(`400 ${refusal}`, extend(3));
    await refuses('400 status must be available to', 'POST', '/volume-transfers', {
      transfer: { volume_id: id },
    });
    await refuses(`400 Invalid ${kind}: .* status is creating`, ...copyOf(made));
    await refuses('400 available or error', 'DELETE', path);
    await refuses('400 while an operation', 'POST', `${path}/action`, reset('error'), admin);
    await ok('POST', `${path}/action`, forceDelete, admin);

    const whole = await create(kind, { volume_id: id });
    for (const wanted of ['available', 'error']) {
      await ok('POST', `/${kind}s/${whole.id}/action`, reset(wanted), admin);
      t.is((await show(kind, whole.id)).status, wanted);
    }
    await refuses('400 status is error', ...copyOf(whole));
    await remove(`/${kind}s/${whole.id}`);
    t.is(journaled(`volume_${kind}.`), 'create delete create reset_status reset_status delete');
    await assertTidy();
  });

test('a creation that fails leaves an error without data, and a message for its project', async (t) => {
  const { id, ok, get, remove, reach, brokenHost, refuses, journaled, assertTidy } = await openScene(t);
  const broken = await brokenHost('create', 'snapshot');
  for (const [kind, type, text, shown] of [
    ['volume', 'VOLUME', 'fill the volume', { size: 1 }],
    [
      'snapshot',
      'VOLUME_SNAPSHOT',
      'take the snapshot',
      { 'os-extended-snapshot-attributes:progress': '0%' },
    ],
    ['backup', 'VOLUME_BACKUP', 'create the backup', { fail_reason: 'broken', object_count: 0 }],
  ]) {
    const made = (
      await broken.ok('POST', `/${kind}s`, { [kind]: kind === 'volume' ? shown : { volume_id: id } })
    )[kind];
    t.like(await reach(kind, made.id, 'error'), shown);
    await refuses('400 has no data', 'POST', `/${kind}s/${made.id}/action`, reset('available'), admin);
    await ok('POST', `/${kind}s/${made.id}/action`, reset('error'), admin);
    const [message] = (await get('/messages')).messages;
    t.like(message, {
      resource_type: type,
      resource_uuid: made.id,
      user_message: `Cannot ${text}: broken`,
      message_level: 'ERROR',
      event_id: `VOLUME_${type}_001_001`,
    });
    const path = `/messages/${message.id}`;
    t.deepEqual([await get(path), message.links[0].href.endsWith(path)], [{ message }, true]);
    await refuses('404 Message', 'DELETE', path, undefined, other);
    await remove(path);
    await refuses('404 Message', 'GET', path);
  }
  t.is(journaled('volume_message.'), 'delete delete delete');
  await assertTidy();
});

test('a change that fails keeps the data, and says why', async (t) => {
  const { id, get, remove, reach, create, set, write, read, addImage, brokenHost, glance, assertTidy } =
    await openScene(t);
  const [snapshot, image] = [await create('snapshot', { volume_id: id }), await addImage()];
  const broken = await brokenHost('create', 'snapshot', 'grow');
  await write(id, { 1: 1 });
  for (const [action, status, text] of [
    [upload, 'available', 'copy the volume to an image'],
    [{ revert: { snapshot_id: snapshot.id } }, 'error', 'fill the volume'],
    [{ 'os-reimage': { image_id: image.id } }, 'error', 'fill the volume'],
    [extend(3), 'error_extending', 'extend the volume'],
  ]) {
    await broken.act(id, action);
    t.is((await reach('volume', id, status)).bootable, 'false');
    const [message] = (await get('/messages')).messages;
    t.like(message, { resource_type: 'VOLUME', user_message: `Cannot ${text}: broken` });
    await remove(`/messages/${message.id}`);
    await set('volume', id, { state: null });
  }
  await assertTidy();
  t.deepEqual([await read(id), (await glance.list()).images], [{ 1: 1 }, [image]]);
});

test('a failed extension gives back its size and quota, and can be repeated', async (t) => {
  const { id, brokenHost, perform, reach, get } = await openScene(t);
  await (await brokenHost('grow')).act(id, extend(3));
  t.is((await reach('volume', id, 'error_extending')).size, 2);
  t.is((await get('/limits')).limits.absolute.totalGigabytesUsed, 2);
  await perform(reset('available'), admin);
  await perform(extend(3));
  t.is((await reach('volume', id, 'available')).size, 3);
});

test('a failed extension keeps the new size if the disk has grown', async (t) => {
  const { id, brokenHost, reach, disks, diskOf } = await openScene(t);
  await disks.grow(await diskOf(id), 3 * 2 ** 30);
  await (await brokenHost('grow')).act(id, extend(3));
  t.is((await reach('volume', id, 'error_extending')).size, 3);
});

test('an extension ends with a message if the server cannot be told in six attempts', async (t) => {
  const { id, addHost, attachTo, perform, reach, get } = await openScene(t);
  await attachTo('s1');
  await perform(extend(3), { version: '3.42' });
  await reach('volume', id, 'in-use');
  t.deepEqual(await get('/messages'), { messages: [] });
  const host = await addHost({ before() {}, runtime: hurriedRuntime(1000) });
  let attempts = 0;
  host.service.onGrown(() => Promise.reject(new ShoalError('CONFLICT', `attempt ${++attempts}`)));
  await host.act(id, extend(4));
  host.service.start();
  t.deepEqual([(await reach('volume', id, 'in-use')).size, attempts], [4, 6]);
  t.like((await get('/messages')).messages, [
    { resource_type: 'VOLUME', user_message: 'The server will see the new size after a hard reboot.' },
  ]);
});

test('a project keeps its latest 100 messages', async (t) => {
  const { store } = await openScene(t);
  await store.transact('p1', async (tx) => {
    for (let age = 0; age < 100; age++)
      await messages.set(tx, `m${age}`, { id: `m${age}`, projectId: 'p1', createdAtMs: 100 - age });
    await addMessage(tx, { id: 'v', projectId: 'p1', requestId: 'r' }, 'VOLUME', 'newest');
  });
  const kept = await messages.find(store.reader(), 'project', 'p1');
  t.deepEqual([kept.length, kept.some(({ id }) => id === 'm99')], [100, false]);
});
