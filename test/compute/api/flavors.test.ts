import test from 'ava';
import { checkExtraSpec } from '../../../agent/compute/api/extra-specs.ts';
import { checkCpuLimit, cpuLimitsOf } from '../../../agent/compute/flavor/cpu-limits.ts';
import { openFlavors } from '../../../agent/compute/flavor/flavors.ts';
import { withStoredServers } from './stored-servers.ts';

const [isPublic, ephemeral] = ['os-flavor-access:is_public', 'OS-FLV-EXT-DATA:ephemeral'];
const flavorOf = (id, fields = {}) => ({
  flavor: { id, name: `n${id}n`, ram: 64, vcpus: 1, disk: 0, ...fields },
});
const words = (text) => text.split(/\s+/);

test('a flavor comes back as it was created, in the fields of each microversion', async (t) => {
  const { host, admin, answers, journal, addedIn, setLevel } = await withStoredServers(t);
  const body = flavorOf('a b', {
    swap: 2,
    [ephemeral]: 2,
    rxtx_factor: 1.5,
    [isPublic]: false,
    description: 'd',
  });
  const { links, ...created } = (await admin().ok('POST', '/flavors', body)).flavor;
  t.deepEqual(created, { ...body.flavor, extra_specs: {}, 'OS-FLV-DISABLED:disabled': false });
  t.is(links[0].href, `${host.url}/compute/v2.1/flavors/a%20b`);
  const change = { flavor: { description: 'new' } };
  t.like(await admin().ok('PUT', '/flavors/a b', change), change);
  t.deepEqual(await addedIn(55, '/flavors/a b'), change.flavor);
  t.deepEqual(await addedIn(61, '/flavors/a b'), { extra_specs: {} });
  for (const [minor, id, swap] of [
    [74, 'a b', 2],
    [74, '42', ''],
    [75, '42', 0],
  ])
    t.is((await admin(minor).get(`/flavors/${id}`)).flavor.swap, swap);
  await answers(admin(), [202, 'DELETE /flavors/a b'], [404, 'PUT /flavors/a b', change]);
  t.deepEqual(journal(), [
    ['flavor.create', 'a b', { name: 'na bn' }],
    ['flavor.update', 'a b'],
    ['flavor.delete', 'a b'],
  ]);
  for (const id of [' a', '!a', 'a!']) await answers(admin(), [400, 'POST /flavors', flavorOf(id)]);
  setLevel(1);
  await answers(admin(), [/409 Cannot create a flavor/, 'POST /flavors', body]);
  for (const id of ['auto', null]) {
    const { flavor } = await admin().ok('POST', '/flavors', flavorOf(id));
    t.is(flavor.id.length, 36);
    t.like(flavor, { [isPublic]: true, [ephemeral]: 0, rxtx_factor: 1, description: null });
  }
});

test("flavors are DevStack's at first, smallest first, and are sorted and filtered on request", async (t) => {
  const { admin, user, answers } = await withStoredServers(t);
  t.is(
    (await user().get('/flavors')).flavors.map(({ id, name }) => `${id} ${name}`).join(),
    '42 m1.nano,84 m1.micro,1 m1.tiny,2 m1.small,3 m1.medium,4 m1.large,5 m1.xlarge',
  );
  for (const id of [42, 84, 1, 2, 3, 4, 5]) await admin().ok('DELETE', `/flavors/${id}`);
  for (const [id, fields] of Object.entries({
    a: { vcpus: 2, disk: 1, name: 'z', swap: 1 },
    b: { ram: 65, name: 'y', swap: 2, disk: 2 },
    c: { [ephemeral]: 1, name: 'x' },
    p: { [isPublic]: false },
  }))
    await admin().ok('POST', '/flavors', flavorOf(id, fields));
  const list = async (query, client = admin()) =>
    (await client.get(`/flavors?${query}`)).flavors.map(({ id }) => id).join('');
  const orders = {
    id: 'abc',
    flavorid: 'abc',
    name: 'cba',
    root_gb: 'cab',
    swap: 'cab',
    ephemeral_gb: 'bac',
    x: 'cab',
  };
  for (const [key, order] of Object.entries(orders)) t.is(await list(`sort_key=${key}`), order, key);
  for (const pair of words(
    'sort_dir=desc:bac minRam=65:b minDisk=1:ab is_public=false:p is_public=None:cpab is_public=true:cab',
  ))
    t.is(await list(pair.split(':')[0]), pair.split(':')[1], pair);
  t.is(await list('is_public=false', user()), 'cab');
  await admin().ok('POST', '/flavors/p/action', { addTenantAccess: { tenant: 'p-admin' } });
  t.is(await list(''), 'cpab');
  await answers(
    user(),
    [/400 Unknown sort direction up/, 'GET /flavors?sort_dir=up'],
    [400, 'GET /flavors?x=1'],
  );
});

test("a flavor's name that a killed agent left is taken over, and none outlives its flavor", async (t) => {
  const { cloud, admin, answers } = await withStoredServers(t);
  const { flavorNames } = cloud.records;
  for (const id of ['gone', '42']) {
    await flavorNames.change('flavor', 'nan', () => ({ id }));
    await answers(
      admin(),
      [200, 'POST /flavors', flavorOf('a')],
      [409, 'POST /flavors', flavorOf('b', { name: 'nan' })],
      [202, 'DELETE /flavors/a'],
    );
    t.is(await flavorNames.get('flavor', 'nan'), undefined);
  }
  await answers(admin(), [409, 'POST /flavors', flavorOf('42')]);
  t.is(await flavorNames.get('flavor', 'n42n'), undefined);
});

test('the same flavor cannot be created twice', async (t) => {
  const { admin, answers } = await withStoredServers(t);
  await answers(admin(), [200, 'POST /flavors', flavorOf('a')], [409, 'POST /flavors', flavorOf('a')]);
});

test('of flavors that race for one id, only the winner holds a name', async (t) => {
  const { cloud } = await withStoredServers(t);
  const { create } = openFlavors(cloud.records, () => false);
  const racing = ['big', 'big', 'other'].map((name, vcpus) => create({ id: 'a', name, vcpus }));
  t.like(await Promise.allSettled(racing), [
    { status: 'fulfilled' },
    { status: 'rejected' },
    { status: 'rejected' },
  ]);
  await t.throwsAsync(create({ id: 'b', name: 'big' }), { code: 'CONFLICT' });
  t.is(await cloud.records.flavorNames.get('flavor', 'other'), undefined);
});

test('each project is on the access list of a private flavor at most once', async (t) => {
  const { cloud, admin, answers } = await withStoredServers(t);
  cloud.deletedProjects.add('gone');
  const [add, remove] = ['add', 'remove'].map((verb) => (tenant) => ({
    [`${verb}TenantAccess`]: { tenant },
  }));
  const action = 'POST /flavors/p/action';
  await admin().ok('POST', '/flavors', flavorOf('p', { [isPublic]: false }));
  t.deepEqual(await admin().get('/flavors/p/os-flavor-access'), { flavor_access: [] });
  await answers(
    admin(7),
    [200, action, add('p1')],
    [200, action, add('p2')],
    [409, action, add('p1')],
    [400, action, add('gone')],
    [404, action, remove('gone')],
    [409, 'POST /flavors/42/action', add('p1')],
    [404, 'GET /flavors/42/os-flavor-access'],
  );
  await answers(admin(6), [200, 'POST /flavors/42/action', add('p1')]);
  t.deepEqual(await admin().ok('POST', '/flavors/p/action', remove('p1')), {
    flavor_access: [{ flavor_id: 'p', tenant_id: 'p2' }],
  });
});

test('extra specs are set, read and deleted one by one, up to 128, and limits wait for the upgrade', async (t) => {
  const { admin, answers, journal, setLevel } = await withStoredServers(t);
  const path = '/flavors/42/os-extra_specs';
  t.deepEqual(await admin().ok('PUT', `${path}/a`, { a: '1' }), { a: '1' });
  t.deepEqual(journal(), [['flavor.update', '42', { extraSpecs: { a: '1' } }]]);
  t.deepEqual(await admin().get(`${path}/a`), { a: '1' });
  await answers(
    admin(),
    [400, `PUT ${path}/a`, { b: '2' }],
    [200, `PUT ${path}/b`, { b: '2' }],
    [200, `DELETE ${path}/a`],
    [404, `DELETE ${path}/a`],
    [404, `GET ${path}/a`],
  );
  t.deepEqual(await admin().get(path), { extra_specs: { b: '2' } });
  const set = (expected, specs) =>
    answers(admin(), [expected, `POST ${path}`, { extra_specs: { b: '2', ...specs } }]);
  await set(400, { 'quota:cpu_shares': '1' });
  setLevel(6);
  await set(/409 Cannot limit the CPU/, { 'quota:cpu_shares': '2' });
  await set(/409 Cannot limit the bandwidth/, { 'quota:vif_inbound_average': '2' });
  await set(200, Object.fromEntries(Array.from({ length: 127 }, (_, n) => [`k${n}`, 'v'])));
  await set(400, { more: 'v' });
});

test("from 2.86 an extra spec in Nova's namespaces needs a known key and a valid value", (t) => {
  const check =
    (key, value, minor = 86) =>
    () =>
      checkExtraSpec(key, value, minor);
  const checked = `shoal:root_disk=local shoal:failover=False hw:cpu_policy=mixed hw:cpu_thread_policy=isolate
    hw:emulator_threads_policy=share hw:mem_page_size=large hw:mem_page_size=2048 hw:mem_page_size=2MB
    hw:mem_page_size=1GiB hw:watchdog_action=pause hw:numa_mem.10=512 hw:pmu=yes hw:boot_menu=T hw_rng:allowed=0
    hw_video:ram_max_mb=16 os:secure_boot=optional quota:cpu_quota=-10 quota:disk_read_iops_sec=10
    resources:VGPU=1 resources_a-1:VGPU=1 trait:CUSTOM_A=required trait_a-1:CUSTOM_A=forbidden`;
  for (const [key, value] of words(checked).map((pair) => pair.split('='))) {
    t.notThrows(check(key, value), key);
    for (const wrong of [`x${value}`, `${value}x`])
      t.throws(check(key, wrong), { code: 'BAD_REQUEST' }, `${key}=${wrong}`);
    t.throws(check(`${key}x`, value), { code: 'BAD_REQUEST' }, key);
  }
  for (const key of words('hw:numa_cpus.0 hw:sound_model vmware:hw_version quota:memory_limit my_hw:x'))
    t.notThrows(check(key, 'any text'), key);
  for (const key of ['shoal:x', 'shoal:priority', 'pci_passthrough:alias'])
    t.throws(check(key, 'a:b:c', 1), { code: 'BAD_REQUEST' }, key);
});

test("CPU limits lie within the kernel's ranges, and a quota counts only below its period", (t) => {
  for (const [name, good, wrong] of [
    ['shares', '0 2 262144', '1 -2 262145 2.5 +5'],
    ['period', '0 1000 1000000', '999 1000001'],
    ['quota', `-1 1000 ${2 ** 44 - 1}`, `999 ${2 ** 44}`],
  ]) {
    for (const text of words(good)) t.notThrows(() => checkCpuLimit(`quota:cpu_${name}`, text), text);
    for (const text of words(wrong))
      t.throws(
        () => checkCpuLimit(`quota:cpu_${name}`, text),
        { code: 'BAD_REQUEST', message: /, or 0 / },
        text,
      );
  }
  t.throws(() => checkCpuLimit('quota:cpu_limit', '0'), { code: 'BAD_REQUEST' });
  const limits = (shares, quota?, period?) =>
    cpuLimitsOf({ 'quota:cpu_shares': shares, 'quota:cpu_quota': quota, 'quota:cpu_period': period });
  t.deepEqual(limits('5', '2000', '2000'), { shares: 5 });
  t.deepEqual(limits('1', '2000'), { bandwidth: { quotaUs: 2000, periodUs: 100_000 } });
  t.is(limits('0', '2000', 'x'), undefined);
});
