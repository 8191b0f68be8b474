import test from 'ava';
import { timeOf } from '../../../agent/compute/api/list-dialect.ts';
import { compilePattern } from '../../../agent/compute/api/pattern.ts';
import { aFlavor } from '../samples.ts';
import { uuidOf, withStoredServers } from './stored-servers.ts';

/** `a` is plain, `b` differs in everything, `c` is another project's, and `d` is deleted. */
const setUp = async (t) => {
  const rig = await withStoredServers(t);
  await rig.store({
    id: uuidOf('a'),
    name: 'a',
    host: null,
    vmState: 'error',
    launchedAtMs: null,
    hasConfigDrive: false,
  });
  await rig.store({
    id: uuidOf('b'),
    name: 'b',
    userId: 'u2',
    image: { id: 'img' },
    flavor: { ...aFlavor, id: '7' },
    taskState: 'pausing',
    description: 'mail',
    hostName: 'web',
    key: { name: 'key' },
    accessIPv4: '192.0.2.1',
    accessIPv6: 'fd00::1',
    diskConfig: 'AUTO',
    launchIndex: 3,
    lock: { by: 'owner' },
    createdAtMs: 5_000,
    updatedAtMs: 7_500,
    tags: ['t'],
    macAddress: 'fa:16:3e:00:00:01',
    hardware: { kernelId: 'kk', ramdiskId: 'rr', diskBus: 'scsi' },
  });
  await rig.store({ id: uuidOf('c'), name: 'c', projectId: 'p2', host: null, createdAtMs: 9_000 });
  await rig.store({ id: uuidOf('d'), name: 'd', host: null, createdAtMs: 3_000 });
  await rig.user().ok('DELETE', `/servers/${uuidOf('d')}`);
  const lists = async (client, expected, ...queries) => {
    for (const query of queries) {
      const { status, body } = await client.call('GET', `/servers?${query}`);
      t.is(body.servers?.map(({ name }) => name).join('') ?? status, expected, query);
    }
  };
  return { ...rig, lists };
};

test('servers are filtered by each column, some by the whole value and the others by a pattern', async (t) => {
  const { user, lists } = await setUp(t);
  const ofB = `uuid=${uuidOf('b')} user_id=u2 image=http://x/images/img flavor=7 vm_state=active task_state=pausing
    power_state=1 description=AI hostname=we key_name=. reservation_id=r-bb availability_zone=nova config_drive=true
    access_ip_v4=192 access_ip_v6=fd auto_disk_config=1 launch_index=3 locked=yes locked_by=own kernel_id=k
    ramdisk_id=r root_device_name=sda created_at=1970-01-01+00:00:05Z updated_at=:07 launched_at=1970 ip=10.0.2
    name=a&name=b status=bogus&status=active`;
  await lists(user(), 'b', ...ofB.split(/\s+/));
  await lists(user(), '', 'user_id=u', 'terminated_at=.', 'ip6=.', 'name=bZ', 'created_at=Z1970');
  await lists(
    user(),
    'ba',
    'progress=0',
    'uuid=',
    'host=x',
    'node=x',
    'tenant_id=p2',
    'deleted=1',
    'all_tenants=0',
  );
  await lists(user(25), 'ba', 'tags=t', 'locked=true');
  await lists(user(37), '', 'status=bogus');
  await lists(user(38), 400, 'status=bogus', 'status=', 'all_tenants=maybe');
  await lists(user(75), 400, 'locked=maybe', 'color=red');
});

test("only admins list other projects' servers and deleted ones, and filter or sort by host", async (t) => {
  const { host, user, admin, lists, store } = await setUp(t);
  const ofAll = (expected, ...queries) =>
    lists(admin(), expected, ...queries.map((query) => `all_tenants&${query}`));
  await ofAll('cba', '', 'deleted=false');
  await ofAll('c', 'tenant_id=p2');
  await ofAll('b', 'host=one', `host=${host.id}`, 'node=on');
  await ofAll('', 'host=on');
  await ofAll('d', 'status=deleted', 'deleted=1&terminated_at=2026');
  await ofAll('bca', 'sort_key=host');
  await ofAll('ba', `marker=${uuidOf('c')}`);
  await store({ name: 'e', projectId: 'p-admin' });
  await lists(admin(), 'e', 'tenant_id=p2');
  await lists(user(), 403, 'status=deleted', 'sort_key=host', 'sort_key=node', 'all_tenants');
  await lists(user(), 'a', `marker=${uuidOf('d')}`);
  await lists(user(93, 'p2'), 400, `marker=${uuidOf('d')}`);
});

test('a filter by time includes both ends, in the whole seconds that a client saw, and deleted servers', async (t) => {
  const { user, lists, store } = await setUp(t);
  const [since, before] = ['since', 'before'].map((name) => `changes-${name}=1970-01-01T00:00:0`);
  await lists(user(66), 'bda', `${since}1`);
  await lists(user(66), 'b', `${since}7&${before}7`);
  await lists(user(66), 'a', `${before}6`);
  await lists(user(65), 'ba', `${before}6`);
  await lists(user(), 400, `${since}7&${before}6`);
  await store({ id: uuidOf('d'), name: 'D', createdAtMs: 3_000 });
  await lists(user(), 'bDa', `${since}1`);
});

test('servers sort by several keys, then by age, launch index and id', async (t) => {
  const { user, lists, store, answers } = await setUp(t);
  await store({ id: uuidOf(1), name: 'x', launchIndex: 1 });
  await store({ id: uuidOf(2), name: 'y', launchIndex: 1, key: { name: 'A' } });
  await lists(user(74), 'byxa', '', 'sort_key=vcpus', 'sort_dir=desc');
  await lists(user(), 'axyb', 'sort_dir=asc', 'sort_key=key_name&sort_dir=asc');
  await lists(user(), 'yxab', 'sort_key=locked&sort_key=display_name&sort_dir=asc&sort_dir=desc');
  await lists(user(), 'xyab', 'sort_key=locked&sort_key=uuid&sort_dir=asc');
  await answers(
    user(75),
    [/400 .*sort_key. Value: vcpus/, 'GET /servers?sort_key=vcpus'],
    [/400 Unknown sort direction/, 'GET /servers?sort_dir=asc&sort_dir=up'],
    [/400 Invalid status/, 'GET /servers?status=x'],
    [/400 marker \[x\] not found/, 'GET /servers?marker=x'],
  );
  t.like((await user().get('/servers?limit=9&limit=3')).servers_links, [{ rel: 'next' }]);
  t.is((await user().get('/servers?limit=4')).servers_links, undefined);
});

test('a time in a query is ISO 8601, in UTC unless it has an offset', (t) => {
  const read = (text) => timeOf(new URLSearchParams({ at: text }), 'at');
  for (const time of ['', 'T00:00', ' 00:00:00.000Z', 'T01:30+01:30', 'T01:30 0130', 'T02:00:00+02'])
    t.is(read(`1970-01-01${time}`), 0, time);
  t.is(read('1970-01-01T00:00:01.25-00:01'), 61_250);
  for (const text of ['', 'x1970-01-01', '1970-01-01x', '1970-01-01T25:00'])
    t.throws(() => read(text), { code: 'BAD_REQUEST' }, text);
});

test('a pattern has up to 255 characters, and a bounded number of repeats', (t) => {
  t.true(compilePattern('a'.repeat(255))('A'.repeat(255)));
  t.throws(() => compilePattern('a'.repeat(256)), { message: /more than 255/ });
  t.throws(() => compilePattern('a{600}b{600}'), { message: /repeats too much/ });
});
