import test from 'ava';
import { fakePrincipal } from '../fake/http.ts';
import { admin, day, openScene } from './scene.ts';

const [owner, guest] = [fakePrincipal('member:p1'), { token: 'member:p2' }];
const numbered = (length) => Array.from({ length }, (_, at) => `n${at}`);

test('each change is journaled, and only one that changes something moves updated_at', async (t) => {
  const { id, path, ok, show, patch, upload, set, refuses, lastEvent, goToDay } = await openScene(t);
  t.deepEqual(lastEvent(), { action: 'image.create', name: 'one' });
  await upload(id, Buffer.from('1'));
  await set({ tags: numbered(128) });
  goToDay(2);
  await patch(id, []);
  for (const [method, below, action, updated] of [
    ['PUT', 'tags/n0', 'update', 1],
    ['POST', 'actions/reactivate', 'reactivate', 1],
    ['POST', 'actions/deactivate', 'deactivate', 2],
  ]) {
    await ok(method, `${path}/${below}`);
    t.deepEqual(
      [lastEvent(), (await show(id.toUpperCase())).updated_at],
      [{ action: `image.${action}` }, day(updated)],
    );
  }
  await refuses('413', 'PUT', `${path}/tags/more`);
  await ok('DELETE', `${path}/tags/n127`);
  t.deepEqual((await show(id)).tags, numbered(127));
  t.is((await patch(id, [{ op: 'replace', path: '/container_format', value: 'ova' }])).status, 403);
  await patch(id, [{ op: 'add', path: '/a', value: 'b' }]);
  t.deepEqual(lastEvent(), { action: 'image.update', properties: ['add a'] });
  await ok('DELETE', path);
  t.deepEqual(lastEvent(), { action: 'image.delete', name: 'one' });
  for (const wrong of [`0${id}`, `${id}0`, [id]]) await refuses('400', 'POST', '/images', { id: wrong });
});

test('clients learn the versions, and the import methods and stores once all hosts have them', async (t) => {
  for (const [format, expected] of [
    [undefined, ['glance-direct,web-download,copy-image,shoal-distribution', 'cluster']],
    [1, [null, null]],
  ]) {
    const { call, get } = await openScene(t, { format });
    const { headers } = await call('POST', '/v2/images', { json: {} });
    t.deepEqual(
      ['import-methods', 'store-ids'].map((name) => headers.get(`openstack-image-${name}`)),
      expected,
    );
    t.like((await (await call('GET', '')).json()).versions.at(-1), { id: 'v2.0', status: 'SUPPORTED' });
    t.like((await get('/info/import'))['import-methods'], {
      type: 'array',
      description: 'Import methods available.',
    });
  }
});

test('list filters include their bounds and respect time zones, and a refusal says what is wrong', async (t) => {
  const { id, get, create, upload, refuses, goToDay } = await openScene(t);
  goToDay(2);
  await create({ name: 'two', min_ram: 10, min_disk: 20, tags: ['t'], own: 'in:a' });
  goToDay(3);
  await upload(id, Buffer.alloc(10));
  for (const [names, ...queries] of [
    ['one', 'size_min=10', 'size_min=0', 'size_max=10', 'virtual_size=10', `updated_at=${day(3)}`],
    ['two', 'min_ram=10', 'min_disk=20', 'tag=+t', 'own=in:a', 'name=in:"a,b",two'],
    ['two', 'created_at=2026-01-01T22:00:00-02:00', 'created_at=2026-01-02T02:00:00%2B02:00'],
    ['', 'size_max=9', 'limit=-00'],
    ['one,two', 'sort_key=updated_at', 'sort_dir=+asc', 'sort=name+:+asc'],
    [
      'one,two',
      'sort_key=disk_format&sort_key=+name&sort_dir=asc',
      'sort_key=disk_format&sort_key=name&sort_dir=desc&sort_dir=asc',
    ],
    ['two,one', 'sort_key=disk_format', 'limit=%2B10'],
  ])
    for (const query of queries)
      t.is((await get(`/images?${query}`)).images.map(({ name }) => name).join(), names, query);
  t.is((await get('/images?sort_dir=asc&limit=1')).next, `/v2/images?sort_dir=asc&limit=1&marker=${id}`);
  t.like(await get('/images'), { first: '/v2/images', next: undefined, schema: '/v2/schemas/images' });
  for (const [reason, ...queries] of [
    ['non-numeric', 'size=1x', 'size=x1'],
    ['os_hidden', 'os_hidden=1'],
    ['quote', 'name=in:a"b'],
    ['unknown operator', `created_at=near:${day(1)}`],
    ['specified time', 'created_at=soon', `created_at=x${day(1)}`],
    ['no longer', 'changes-since=1'],
    ['Invalid visibility', 'visibility=x'],
    ['Invalid status', 'member_status=x'],
    ['positive', 'limit=-12'],
    ['an integer', 'limit=-1x', 'limit=1-1'],
    ['cannot be combined', 'sort=name&sort_dir=asc'],
    ['Number of sort dirs', 'sort_dir=asc&sort_dir=asc'],
    ['name, status', 'sort=x'],
    ['sort direction', 'sort_dir=x'],
    ['Invalid marker', 'marker=x'],
  ])
    for (const query of queries) await refuses(`400 ${reason}`, 'GET', `/images?${query}`);
});

test('a member is changed and removed apart from the others, and an image has at most 128', async (t) => {
  const { id, path, ok, get, set, images, refuses, lastEvent, goToDay } = await openScene(t);
  const members = `${path}/members`;
  t.deepEqual(await get(members), { members: [], schema: '/v2/schemas/members' });
  const pending = (member_id) => ({
    image_id: id,
    member_id,
    status: 'pending',
    created_at: day(1),
    updated_at: day(1),
    schema: '/v2/schemas/member',
  });
  await images.share(owner, id, 'p3');
  t.deepEqual(await ok('POST', members, { member: 'p2' }), pending('p2'));
  t.deepEqual(lastEvent(), { action: 'image.member.add', member: 'p2' });
  for (const project of ['p3', 'p4']) await images.share(owner, id, project);
  goToDay(2);
  const rejected = { ...pending('p2'), status: 'rejected', updated_at: day(2) };
  t.deepEqual(await ok('PUT', `${members}/p2`, { status: 'rejected' }, admin), rejected);
  t.deepEqual(lastEvent(), { action: 'image.member.update', member: 'p2', status: 'rejected' });
  t.deepEqual(await get(`${members}/p2`, guest), rejected);
  const memberships = images.projectResources.kinds.find(({ isSetting }) => isSetting);
  for (const status of ['rejected', 'accepted']) {
    await ok('PUT', `${members}/p2`, { status }, guest);
    t.like(await memberships.list('p2'), [{ id }]);
  }
  await ok('DELETE', `${members}/p2`);
  t.deepEqual(lastEvent(), { action: 'image.member.remove', member: 'p2' });
  t.deepEqual((await get(members)).members, [pending('p3'), pending('p4')]);
  await set({ members: numbered(127).map((project) => ({ project })) });
  await ok('POST', members, { member: 'p2' });
  await refuses('413', 'POST', members, { member: 'p3' });
});

test("a purge deletes a project's images, also protected ones, but not one that has another owner by now", async (t) => {
  const { id, images, set } = await openScene(t);
  await set({ protected: true });
  const { kinds, owners } = images.projectResources;
  const { list, remove } = kinds.find(({ kind }) => kind === 'image');
  await remove(id, { projectId: 'p2' });
  t.like(await list('p1'), [{ id }]);
  t.deepEqual(await Array.fromAsync(owners()), ['p1']);
  await remove(id, { projectId: 'p1' });
  t.deepEqual(await list('p1'), []);
});

test("a service may keep an image's reserved properties, but not drop them or add too many", async (t) => {
  const { id, images, set } = await openScene(t);
  await set({ properties: { os_glance_x: '1' } });
  const add = (count) => images.changeProperties(owner, id, (old) => ({ ...old, ...numbered(count) }));
  t.is(Object.keys((await add(127)).properties).length, 128);
  await t.throwsAsync(add(128), { code: 'TOO_LARGE' });
  await t.throwsAsync(
    images.changeProperties(owner, id, () => ({})),
    { code: 'FORBIDDEN' },
  );
});

test('a quota of 0 allows nothing, and leaves the other quota alone', async (t) => {
  const limits = { p1: { image_size_total: 0, image_count_total: -1 } };
  const { id, create, upload, refuses, get } = await openScene(t, { limits });
  t.is((await upload(id, Buffer.from('1'))).status, 413);
  limits.p1 = { image_count_total: 0, image_size_total: -1 };
  await refuses('413 image_count_total', 'POST', '/images', {});
  t.is((await upload(id, Buffer.from('1'))).status, 204);
  limits.p1 = { image_size_total: 0 };
  await create();
  limits.p1 = {};
  t.deepEqual((await get('/info/usage')).usage.image_size_total, { limit: -1, usage: 1 });
});
