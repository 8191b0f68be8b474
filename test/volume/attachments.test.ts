import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import test from 'ava';
import { checkSocketPath } from '../../agent/volume/socket-path.ts';
import { temporaryFolder } from '../image/serve.ts';
import { admin, openScene, other } from './scene.ts';
import { caller } from './serve.ts';

test("a client's attachment is reserved, connected, completed and deleted", async (t) => {
  const { id, ok, get, remove, show, create, perform, status, refuses, journaled } = await openScene(t);
  await create('volume', { size: 1 });
  const add = async (fields) =>
    (await ok('POST', '/attachments', { attachment: { volume_uuid: id, ...fields } })).attachment;
  const made = await add({ instance_uuid: 's1', connector: {} });
  const path = `/attachments/${made.id}`;
  const brief = { id: made.id, volume_id: id, instance: 's1', status: 'reserved' };
  t.deepEqual(made, { ...brief, attach_mode: 'rw', attached_at: '', detached_at: '', connection_info: {} });
  t.deepEqual(await get('/attachments'), { attachments: [brief] });
  t.deepEqual(await get('/attachments/detail'), { attachments: [made] });
  t.like(await show('volume', id), { status: 'reserved', attachments: [] });
  await refuses('404 Volume attachment', 'GET', path, undefined, other);
  await refuses('400 needs a connector', 'PUT', path, { attachment: {} });
  const connector = { host: 'mine', mountpoint: '/dev/x' };
  t.deepEqual((await ok('PUT', path, { attachment: { connector } })).attachment, {
    ...made,
    status: 'attaching',
    connection_info: { driver_volume_type: 'shoal', volume_id: id, access_mode: 'rw' },
  });
  await ok('POST', `${path}/action`, { 'os-complete': null });
  const { attached_at } = (await get(path)).attachment;
  t.deepEqual((await show('volume', id)).attachments, [
    {
      id,
      volume_id: id,
      attachment_id: made.id,
      server_id: 's1',
      host_name: 'mine',
      device: '/dev/x',
      attached_at,
    },
  ]);
  t.deepEqual(
    [await status(), await remove(path), await status()],
    ['in-use', { attachments: [] }, 'available'],
  );
  await refuses('404', 'GET', path);
  t.is(journaled('volume_attachment.'), 'create update complete delete');

  for (const [readonly, mode, attach_mode] of [
    ['False', 'ro', 'ro'],
    ['True', 'rw', 'ro'],
    ['False', 'rw', 'rw'],
  ]) {
    await perform({ 'os-update_readonly_flag': { readonly } });
    t.deepEqual((await show('volume', id)).metadata, { a: '1', readonly });
    t.like(await add({ mode, connector }), { attach_mode, status: 'attaching', instance: null });
    await perform({ 'os-detach': null });
  }
  t.regex(journaled('volume.'), / set_read_only detach$/);
});

test('the old attachment actions lead through their states, and refuse a step out of order', async (t) => {
  const { get, perform, status, refusesAction, journaled } = await openScene(t);
  const place = { mountpoint: '/dev/x', host_name: 'mine' };
  for (const [name, expected, body = null] of [
    ['unreserve', 'available'],
    ['begin_detaching', '400 must be attached'],
    ['reserve', 'attaching'],
    ['reserve', '400 must be available to be attached'],
    ['unreserve', 'available'],
    ['reserve', 'attaching'],
    ['attach', '400 instance_uuid or a host_name', { mountpoint: '/dev/x' }],
    ['attach', 'in-use', place],
    ['attach', '400 status is in-use', place],
    ['unreserve', 'in-use'],
    ['roll_detaching', '400 must be detaching'],
    ['begin_detaching', 'detaching'],
    ['roll_detaching', 'in-use'],
    ['detach', '400 has no attachment x', { attachment_id: 'x' }],
    ['detach', 'available'],
    ['detach', 'available', { attachment_id: 'x' }],
  ]) {
    const action = { [`os-${name}`]: body };
    if (expected.startsWith('400')) await refusesAction(expected, action);
    else t.is(await perform(action).then(status), expected, name);
  }
  t.is(
    journaled('volume.'),
    'create unreserve reserve unreserve reserve attach unreserve begin_detach cancel_detach detach detach',
  );
  for (const mode of ['ro', 'rw']) {
    await perform({ 'os-attach': { mountpoint: '/dev/x', instance_uuid: 's1', mode } });
    const [attachment] = (await get('/attachments/detail')).attachments;
    t.like(attachment, { attach_mode: mode, instance: 's1' });
    await perform({ 'os-detach': { attachment_id: attachment.id } });
  }
});

test("a server's attachment follows Compute's calls, and another server's calls do nothing", async (t) => {
  const { id, service, show, get, status, perform, refusesAction } = await openScene(t);
  const { attachments } = service;
  const reserve = (deleteOnTermination) =>
    attachments.reserve(caller, id, { serverId: 's1', deleteOnTermination });
  const first = await reserve(false);
  t.like(first, { volumeId: id, serverId: 's1', status: 'reserved', deleteOnTermination: false });
  t.deepEqual(await reserve(true), { ...first, deleteOnTermination: true });
  const place = { device: '/dev/vdb', hostName: 'h1' };
  for (const target of [id, 'none']) {
    await t.throwsAsync(attachments.attach(target, 's2', place), { code: 'CONFLICT' });
    await attachments.beginDetach(target, 's2');
    await attachments.detach(target, 's2');
    t.deepEqual([await attachments.isHeld(target, 's2'), await status()], [false, 'reserved']);
  }
  await attachments.attach(id, 's1', place);
  await attachments.rename(id, 's1', '/dev/vdc');
  await attachments.beginDetach(id, 's1');
  t.like((await show('volume', id, admin)).attachments, [{ device: '/dev/vdc', host_name: 'h1' }]);
  t.is((await get(`/attachments/${first.id}`)).attachment.attach_mode, 'rw');
  t.deepEqual(await attachments.ofServer('s1'), [
    { ...first, deleteOnTermination: true, status: 'detaching' },
  ]);
  t.true(await attachments.isHeld(id, 's1'));
  await refusesAction('409 server s1. Detach it through the Compute API', { 'os-roll_detaching': null });
  await attachments.terminate('s1', () => false);
  t.deepEqual(await Array.fromAsync(attachments.walk()), []);

  await perform({ 'os-attach': { mountpoint: '/dev/x', instance_uuid: 's1' } });
  t.deepEqual([await attachments.isHeld(id, 's1'), await Array.fromAsync(attachments.walk())], [false, []]);
});

test('a forced detach tells Compute, evicts the writer and clears a status that was set by hand', async (t) => {
  const { id, service, disks, diskOf, attachTo, perform, status, set, refusesAction, journaled } =
    await openScene(t);
  const [diskId, told] = [await diskOf(id), []];
  const open = () => disks.export({ diskId, writer: { id: 's1', epoch: 1 }, socketPath: '' });
  const writer = async () => (await disks.get(diskId)).writer;
  service.onTaken(async (...taken) => {
    told.push(taken);
    throw new Error('its host is down');
  });
  const force = { 'os-force_detach': null };
  for (const [state, action, expected] of [
    ['maintenance', force, 'available'],
    ['backing-up', force, 'backing-up'],
    [null, { 'os-reset_status': { attach_status: 'detached' } }, 'available'],
    [null, { 'os-reset_status': { attach_status: 'detached', status: 'error' } }, 'error'],
  ]) {
    const attachment = await attachTo('s1');
    await open();
    await set('volume', id, { state });
    await refusesAction('400 no attachment x', { 'os-force_detach': { attachment_id: 'x' } }, admin);
    await perform(action, admin);
    t.deepEqual([await status(), await writer(), told.splice(0)], [expected, null, [[attachment.id, 's1']]]);
    await set('volume', id, { state: null });
  }
  t.regex(journaled('volume.'), /( force_detach){4}$/);
  await perform({ 'os-attach': { mountpoint: '/dev/x', instance_uuid: 's1' } });
  for (const _ of [1, 2]) await perform(force, admin);
  t.deepEqual(told, []);

  await open();
  await attachTo('s2');
  t.is(await writer(), null, 'the next attachment evicts a writer that was left');
  await set('volume', id, { state: 'maintenance' });
  await service.attachments.detach(id, 's2');
  t.is(await status(), 'maintenance');
});

test('a server that gets the volume in the middle of a forced detach keeps its disk', async (t) => {
  const { id, service, disks, diskOf, attachTo, perform } = await openScene(t);
  const diskId = await diskOf(id);
  await attachTo('s1');
  service.onTaken(() =>
    attachTo('s2').then(() => disks.export({ diskId, writer: { id: 's2', epoch: 1 }, socketPath: '' })),
  );
  await perform({ 'os-force_detach': null }, admin);
  t.is((await disks.get(diskId)).writer.id, 's2');
});

test('an export needs one writable volume, and is ended apart from the others', async (t) => {
  const { id, url, self, service, create, set, status, refusesAction, journaled, parts } = await openScene(t);
  const folder = await temporaryFolder(t);
  const headers = { 'x-auth-token': 'admin', 'content-type': 'application/json' };
  const send = (method, path, body?) =>
    fetch(`${url}/cluster/v1/admin/volume-exports${path}`, { method, headers, body: JSON.stringify(body) });
  const open = (volume) => send('POST', '', { volume, socketPath: `${folder}/nbd` });
  const twin = await create('volume', { size: 1, name: 'db' });
  await set('volume', twin.id, { isReadOnly: true });
  for (const [name, expected] of [
    ['none', /NOT_FOUND.*Volume none/],
    ['db', /CONFLICT/],
    [twin.id, /read-only/],
  ])
    t.regex(await (await open(name)).text(), expected);
  await set('volume', twin.id, { isReadOnly: false });
  const [first, second] = [await open(id), await open(twin.id)];
  t.is(first.headers.get('content-type'), 'application/x-ndjson');
  await send('DELETE', `/${twin.id}`);
  t.deepEqual(JSON.parse((await second.text()).split('\n')[0]), {
    serving: { id: twin.id, name: 'db', sizeGib: 1 },
  });
  await service.localExports.releaseLeftovers();
  t.deepEqual([service.localExports.isIdle(), parts.disks.exports().length], [false, 1]);
  await refusesAction(`409 exported on host ${self}`, { 'os-detach': null });
  await send('DELETE', `/${id}`);
  await first.text();
  t.deepEqual([service.localExports.isIdle(), await status()], [true, 'available']);
  t.is(journaled('volume.'), 'create create serve serve');
});

test("an export's socket needs a short absolute path in a directory, where nobody listens", async (t) => {
  const folder = await temporaryFolder(t);
  const server = createServer((socket) => socket.destroy()).listen(`${folder}/taken`);
  t.teardown(() => server.close());
  await once(server, 'listening');
  await writeFile(`${folder}/file`, '');
  await checkSocketPath(`${folder}/`.padEnd(107, 'x'));
  for (const [path, message] of [
    ['relative', /absolute path/],
    [`${folder}/`.padEnd(108, 'x'), /at most 107/],
    [`${folder}/file/nbd`, /directory does not exist/],
    [`${folder}/taken`, /another program/],
  ])
    await t.throwsAsync(checkSocketPath(path), { code: 'BAD_REQUEST', message });
});
