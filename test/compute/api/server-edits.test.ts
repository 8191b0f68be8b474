/** Requests that change or read a server's record, and need no work of its host. */
import test from 'ava';
import { ShoalError } from '../../../proto/error.ts';
import { aVolumeDisk, nowMs, uuidOf, withStoredServers } from './stored-servers.ts';

const setUp = async (t, changes = {}) => {
  const rig = await withStoredServers(t);
  const server = await rig.store(changes);
  const { id } = server;
  return { ...rig, server, id, path: `/servers/${id}`, action: `POST /servers/${id}/action` };
};

test('an update changes the fields that it names, and no others', async (t) => {
  const { user, server, id, path, record, journal, pokes } = await setUp(t, {
    description: 'old',
    guestPassword: 'secret',
  });
  let expected = { ...server, updatedAtMs: nowMs };
  for (const [asked, changed = asked] of [
    [{ name: 'new' }],
    [{ description: null }],
    [{ accessIPv4: '192.0.2.1' }],
    [{ accessIPv6: 'fd00::1' }],
    [{ hostname: 'web' }, { hostName: 'web' }],
    [{ 'OS-DCF:diskConfig': 'AUTO' }, { diskConfig: 'AUTO' }],
  ]) {
    await user().ok('PUT', path, { server: asked });
    expected = { ...expected, ...changed };
    t.deepEqual([await record(id), journal()], [expected, [['server.update', id, asked]]]);
  }
  await user().ok('DELETE', `${path}/os-server-password`);
  t.deepEqual(
    [await record(id), journal(), pokes],
    [{ ...expected, guestPassword: '' }, [['server.clearPassword', id]], []],
  );
});

test('tags are a set of up to 50', async (t) => {
  const { host, user, id, path, answers, journal } = await setUp(t);
  const tags = `${path}/tags`;
  t.deepEqual(await user().get(tags), { tags: [] });
  t.is((await user().call('PUT', `${tags}/a`)).headers.get('location'), `${host.url}/compute/v2.1${tags}/a`);
  t.deepEqual(journal(), [['server.tags', id, { tags: ['a'] }]]);
  t.deepEqual(await user().ok('PUT', tags, { tags: ['b', 'c', 'b'] }), { tags: ['b', 'c'] });
  await answers(
    user(),
    [204, `DELETE ${tags}/b`],
    [404, `DELETE ${tags}/b`],
    [404, `GET ${tags}/b`],
    [204, `GET ${tags}/c`],
    [200, `PUT ${tags}`, { tags: Array.from({ length: 50 }, (_, n) => `t${n}`) }],
    [400, `PUT ${tags}/more`],
    [204, `DELETE ${tags}`],
  );
  t.deepEqual(await user().get(tags), { tags: [] });
});

test("metadata beyond a lowered quota can still change and shrink, and shoal's own keys are checked", async (t) => {
  const { user, admin, id, path, answers, journal } = await setUp(t, { metadata: { a: '1', b: '2' } });
  await admin().ok('PUT', '/os-quota-sets/p1', { quota_set: { metadata_items: 1 } });
  const put = `PUT ${path}/metadata`;
  await answers(
    user(),
    [200, `${put}/a`, { meta: { a: '3' } }],
    [403, `${put}/c`, { meta: { c: '3' } }],
    [400, put, { metadata: { 'shoal:priority': 'x' } }],
  );
  t.deepEqual(journal().slice(1), [['server.metadata', id]]);
});

test("an owner's lock never replaces another, and has a reason from 2.73", async (t) => {
  const { user, admin, id, action, answers, record, pokes, setLevel } = await setUp(t);
  const lock = { lock: { locked_reason: 'why' } };
  for (const [client, body, expected] of [
    [user(72), lock, { by: 'owner', reason: null }],
    [user(), { unlock: null }, null],
    [admin(73), lock, { by: 'admin', reason: 'why' }],
    [user(), { lock: null }, { by: 'admin', reason: 'why' }],
  ]) {
    await answers(client, [202, action, body]);
    t.deepEqual([(await record(id)).lock, pokes.splice(0)], [expected, [id]]);
  }
  await answers(
    user(43),
    [409, action, { addFixedIp: { networkId: 'n' } }],
    [409, action, { removeFixedIp: { address: 'a' } }],
    [409, action, { trigger_crash_dump: null }],
    [202, action, { lock: 'anything' }],
  );
  await answers(
    user(73),
    [400, action, { lock: 'anything' }],
    [400, action, { lock: { locked_reason: '' } }],
  );
  setLevel(1);
  await answers(
    admin(),
    [/409 Cannot lock a server/, action, lock],
    [/409 Cannot suspend a server/, action, { suspend: null }],
  );
});

test('an admin resets the state of a server, unless it moves or was never built', async (t) => {
  const { admin, id, store, record } = await setUp(t, {
    vmState: 'error',
    taskState: 'pausing',
    fault: { message: 'old' },
  });
  const reset = (server, state) => admin().act(server.id, { 'os-resetState': { state } });
  t.is(await reset({ id }, 'active'), 202);
  t.like(await record(id), {
    vmState: 'active',
    taskState: null,
    fault: null,
    failures: [{ message: 'An admin has reset the state.' }],
  });
  const [unbuilt, moving] = [
    await store({ launchedAtMs: null }),
    await store({ move: { kind: 'evacuation' } }),
  ];
  t.deepEqual(
    [
      await reset(unbuilt, 'active'),
      await reset(moving, 'error'),
      await reset(unbuilt, 'x'),
      await reset(unbuilt, 'error'),
    ],
    [409, 409, 400, 202],
  );
  t.like(await record(unbuilt.id), {
    vmState: 'error',
    fault: { message: 'An admin has set the state to error.' },
  });
});

test('the console log gives its last lines, and an answer that is too long is not passed on', async (t) => {
  const { host, user, path, action, answers } = await setUp(t);
  host.hypervisor.readConsole = async () => Buffer.from('a\nb\nç\n');
  const read = async (value) =>
    (await user().ok('POST', `${path}/action`, { 'os-getConsoleOutput': value })).output;
  for (const value of [null, {}, { length: null }, { length: -1 }]) t.is(await read(value), 'a\nb\nç\n');
  t.deepEqual(
    [await read({ length: 0 }), await read({ length: '1' }), await read({ length: 2 })],
    ['', 'ç', 'b\nç'],
  );
  for (const length of [-2, 1.5, true])
    await answers(user(), [400, action, { 'os-getConsoleOutput': { length } }]);
  for (const [more, status] of [200, 500].entries()) {
    host.hypervisor.readConsole = async () => Buffer.alloc(102_400 + more, 'x');
    await answers(user(), [status, action, { 'os-getConsoleOutput': null }]);
  }
});

test('a server shows its disks, topology and SSH forward to its project, and its user data to admins', async (t) => {
  const { cloud, host, user, admin, id, path, answers, store } = await setUp(t);
  const disks = [{ id: 'root', role: 'root', storage: 'local', state: 'attached', size_bytes: 2 ** 30 }];
  for (const [part, expected] of Object.entries({
    'shoal-disks': { failover: false, growable: false, disks },
    topology: { nodes: [], pagesize_kb: null },
    'shoal-ssh-forward': { ssh_forward: null },
    'os-server-password': { password: '' },
  })) {
    t.deepEqual(await user().get(`${path}/${part}`), expected);
    await answers(user(93, 'p2'), [404, `GET ${path}/${part}`]);
  }
  host.hypervisor.sshPort = async () => 2201;
  t.deepEqual(await user().get(`${path}/shoal-ssh-forward`), {
    ssh_forward: { host: '127.0.0.1', port: 2201 },
  });
  const field = 'OS-EXT-SRV-ATTR:user_data';
  t.is((await admin().get(path)).server[field], null);
  await cloud.records.boots.put(id, 'boot', { userData: 'aGk=' });
  t.is((await admin(3).get(path)).server[field], 'aGk=');
  t.is((await admin().get('/servers/detail?all_tenants')).servers[0][field], 'aGk=');
  t.deepEqual(await Promise.all([id, uuidOf(1), 'x'].map(host.compute.hasServer)), [true, false, false]);
  await store({ id, host: 'gone' });
  await answers(
    user(),
    [404, `GET ${path}/ips/constructor`],
    [/409 Cannot get the usage/, `GET ${path}/shoal-usage`],
    [/409 Cannot connect to/, `GET ${path}/shoal-ssh-forward`],
    [/409 Cannot read the console/, `POST ${path}/action`, { 'os-getConsoleOutput': null }],
  );
});

test("an external event makes the server's host look, if it is one that applies", async (t) => {
  const { admin, id, store, pokes } = await setUp(t);
  const unplaced = await store({ host: null });
  for (const [code, fields] of [
    [200, { name: 'volume-extended', tag: 'v' }],
    [400, { name: 'volume-extended' }],
    [400, { name: 'power-update' }],
    [400, { name: 'accelerator-request-bound' }],
    [422, { name: 'network-changed', server_uuid: unplaced.id }],
  ]) {
    const event = { server_uuid: id, ...fields };
    const { status, body } = await admin().call('POST', '/os-server-external-events', { events: [event] });
    t.deepEqual(
      [status, body.events],
      [code === 200 ? 200 : 207, [{ ...event, code, status: code === 200 ? 'completed' : 'failed' }]],
    );
  }
  t.deepEqual(pokes, [id]);
});

test('of a volume attachment only delete_on_termination can change, from 2.85 on', async (t) => {
  const volumeId = uuidOf(1);
  const { user, admin, id, path, answers, addedIn, journal } = await setUp(t, {
    disks: [aVolumeDisk(volumeId, { tag: 't' })],
  });
  const one = `${path}/os-volume_attachments/${volumeId}`;
  const view = { id: volumeId, volumeId, serverId: id, device: '/dev/vdb' };
  t.deepEqual(await user(69).get(one), { volumeAttachment: view });
  const put = (expected, fields) => [expected, `PUT ${one}`, { volumeAttachment: { volumeId, ...fields } }];
  await answers(
    admin(84),
    put(501, {}),
    [400, `GET ${path}/os-volume_attachments?x`],
    [404, `GET ${path}/os-volume_attachments/${uuidOf(2)}`],
  );
  await answers(
    user(85),
    put(202, { delete_on_termination: true }),
    put(202, { ...view, tag: 't' }),
    put(400, { tag: 'u' }),
  );
  t.deepEqual(journal()[0], ['server.updateVolume', id, { volume: volumeId, delete_on_termination: true }]);
  t.deepEqual(await addedIn(70, one), { tag: 't' });
  t.deepEqual(await addedIn(79, one), { delete_on_termination: true });
  t.deepEqual(Object.keys(await addedIn(89, one)), ['attachment_id', 'bdm_uuid']);
});

test('a crash dump and a new password reach the machine, and are listed only if they did', async (t) => {
  const { host, user, id, path, action, answers, journal } = await setUp(t);
  const calls = [];
  host.hypervisor.interrupt = host.hypervisor.setGuestPassword = async (machine) => void calls.push(machine);
  const dump = { trigger_crash_dump: null };
  await answers(user(16), [404, action, dump]);
  await answers(user(17), [202, action, dump], [202, action, { changePassword: { adminPass: 'x' } }]);
  host.hypervisor.interrupt = () => Promise.reject(new ShoalError('CONFLICT', 'It is off'));
  await answers(user(), [409, action, dump]);
  t.deepEqual(
    [calls, journal().map(([name]) => name)],
    [
      [id, id],
      ['server.crashDump', 'server.changePassword'],
    ],
  );
  const { instanceActions } = await user().get(`${path}/os-instance-actions`);
  t.deepEqual(instanceActions.map((one) => `${one.action} by ${one.user_id}`).sort(), [
    'changePassword by u-p1',
    'trigger_crash_dump by u-p1',
  ]);
});

test('restore points skip a server that is being deleted, and its deletion leaves no row', async (t) => {
  const { cloud, host, user, id, store, journal } = await setUp(t);
  const { rewinds } = host.compute;
  const leaving = await store({ id: uuidOf(1), host: 'gone', wanted: 'deleted' });
  t.deepEqual(
    (await rewinds.list('p1')).map((server) => server.id),
    [id],
  );
  await user().ok('DELETE', `/servers/${leaving.id}`);
  t.deepEqual(journal(), [['server.delete', leaving.id, { name: 'one' }]]);
  const { byHost, index } = cloud.records;
  t.deepEqual(
    [await byHost.get('gone', leaving.id), await index.get('11', leaving.id)],
    [undefined, undefined],
  );
});
