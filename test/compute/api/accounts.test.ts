/** What a project and a user have beside servers: quotas, key pairs and server groups. */
import test from 'ava';
import { generateKey } from '../../../agent/compute/key-pair/ssh-key.ts';
import { clientOf } from '../calls.ts';
import { beyond, nowText, withStoredServers } from './stored-servers.ts';

const { text: public_key, fingerprint } = await generateKey('ed25519', 'me');
const pairOf = (name, fields = {}) => ({ keypair: { name, public_key, ...fields } });
const groupOf = (name, fields = {}) => ({ server_group: { name, policy: 'anti-affinity', ...fields } });

test('quotas and limits lose the resources of networks and files in later microversions', async (t) => {
  const { admin, addedIn } = await withStoredServers(t);
  const [set, ofClass] = ['/os-quota-sets/p1/defaults', '/os-quota-class-sets/default'];
  const groups = { server_groups: 100, server_group_members: 100 };
  const network = { fixed_ips: -1, floating_ips: -1, security_groups: -1, security_group_rules: -1 };
  const read = async (minor, path) => {
    const [view] = Object.values(await admin(minor).get(path));
    return view.absolute ?? view;
  };
  await admin().ok('PUT', ofClass, { quota_class_set: { key_pairs: 7 } });
  t.deepEqual(await read(57, set), {
    id: 'p1',
    instances: 1000,
    cores: -1,
    ram: -1,
    key_pairs: 7,
    metadata_items: 128,
    ...groups,
  });
  t.like(await read(57, ofClass), { id: 'default', key_pairs: 7 });
  t.deepEqual(await addedIn(50, ofClass), groups);
  for (const [minor, path, lost] of [
    [36, set, network],
    [50, ofClass, network],
    [57, set, { injected_files: 5, injected_file_content_bytes: 10_240, injected_file_path_bytes: 255 }],
    [39, '/limits', { maxImageMeta: 128 }],
  ])
    t.deepEqual(beyond(await read(minor - 1, path), await read(minor, path)), lost);
});

test("a quota lies between what is used and the project's, and a user's counts and is reset alone", async (t) => {
  const { cloud, host, admin, user, store, answers, journal } = await withStoredServers(t);
  await host.compute.projectResources.shareQuota('fork', 'p1');
  for (const changes of [{}, { userId: 'u2' }, { userId: 'u2', projectId: 'fork' }]) await store(changes);
  await user().ok('POST', '/os-keypairs', pairOf('k'));
  await user().ok('POST', '/os-server-groups', groupOf('g'));
  const path = '/os-quota-sets/p1';
  for (const [userId, expected] of Object.entries({ '': [3, 0, 1], 'u-p1': [1, 1, 1], u2: [2, 0, 0] })) {
    const { quota_set } = await user().get(`${path}/detail?user_id=${userId}`);
    t.deepEqual(
      ['cores', 'key_pairs', 'server_groups'].map((name) => quota_set[name].in_use),
      expected,
    );
  }
  const { limits } = await admin().get('/limits?tenant_id=p1');
  t.deepEqual([limits.rate, limits.absolute.totalInstancesUsed, limits.absolute.totalRAMUsed], [[], 3, 384]);
  journal();
  const cores = (limit) => ({ quota_set: { cores: limit } });
  const ofUser = `${path}?user_id=u2`;
  cloud.deletedProjects.add('gone');
  await answers(
    admin(),
    [/400 .*already used and reserved 3/, `PUT ${path}`, cores(0)],
    [200, `PUT ${path}`, cores(3)],
    [/400 .*less than or equal to 3/, `PUT ${ofUser}`, cores(-1)],
    [200, `PUT ${ofUser}`, cores(3)],
    [200, `PUT ${path}`, cores(4)],
    [202, `DELETE ${ofUser}`],
    [400, 'GET /os-quota-sets/gone'],
    [400, `GET ${path}?x`],
    [400, `DELETE ${path}?x`],
    [400, 'GET /limits?x'],
    [409, 'PUT /os-quota-sets/fork', cores(9)],
    [200, 'PUT /os-quota-class-sets/c', { quota_class_set: { ram: 1 } }],
  );
  t.like(await admin().get(ofUser), cores(4));
  t.like(await admin().get('/os-quota-sets/fork'), cores(4));
  t.deepEqual(journal().slice(2), [
    ['quota.update', 'p1', { cores: 4 }],
    ['quota.reset', 'p1', { user: 'u2' }],
    ['quota.updateClass', 'c', { ram: 1 }],
  ]);
  await answers(user(), [403, 'GET /limits?tenant_id=p2']);
});

test("key pairs are paged from 2.35, and from 2.10 admins reach another user's", async (t) => {
  const { admin, user, answers, journal } = await withStoredServers(t);
  const view = { name: 'a', public_key, fingerprint, user_id: 'u-p1' };
  t.deepEqual(await admin(10).ok('POST', '/os-keypairs', pairOf('a', { user_id: 'u-p1' })), {
    keypair: { ...view, type: 'ssh' },
  });
  const { id, ...shown } = (await user(1).get('/os-keypairs/a')).keypair;
  t.deepEqual(shown, { ...view, created_at: nowText, deleted: false, deleted_at: null, updated_at: null });
  const { keypair } = await user(1).ok('POST', '/os-keypairs', { keypair: { name: 'b' } });
  t.regex(keypair.private_key, /PRIVATE KEY/);
  t.regex(keypair.public_key, /^ssh-ed25519 \S+ Generated-by-shoal$/);
  t.not((await user().get('/os-keypairs/b')).keypair.id, id);
  for (const [client, names] of [
    [admin(9), ''],
    [admin(34), 'a,b'],
    [user(35), 'b'],
  ])
    t.is(
      (await client.get('/os-keypairs?user_id=u-p1&marker=a')).keypairs.map((one) => one.keypair.name).join(),
      names,
    );
  await answers(
    user(),
    [403, 'GET /os-keypairs?user_id=admin'],
    [400, 'GET /os-keypairs?x'],
    [400, 'GET /os-keypairs/a?x'],
    [400, 'DELETE /os-keypairs/a?x'],
    [409, 'POST /os-keypairs', pairOf('b')],
    [204, 'DELETE /os-keypairs/a'],
  );
  t.deepEqual(journal().map(String), ['keypair.create,a', 'keypair.create,b', 'keypair.delete,a']);
});

test('the quota of key pairs holds before and after an upgrade, and a refused pair is not kept', async (t) => {
  const { cloud, host, runtime, admin, user, answers, setLevel } = await withStoredServers(t);
  const post = 'POST /os-keypairs';
  await admin().ok('PUT', '/os-quota-class-sets/default', { quota_class_set: { key_pairs: 1 } });
  await answers(clientOf(host, 93, 'unscoped:x'), [201, post, pairOf('a')], [403, post, pairOf('b')]);
  setLevel(1);
  await answers(
    user(),
    [201, post, pairOf('a')],
    [/409 Cannot create an x509/, post, pairOf('b', { type: 'x509' })],
  );
  for (let n = 0; n < 100; n++)
    await cloud.records.keyPairs.change('u-p2', `k${n}`, () => ({ name: `k${n}` }));
  await answers(user(93, 'p2'), [403, post, pairOf('a')]);
  await answers(
    admin(),
    [202, 'DELETE /os-quota-sets/p1'],
    [/409 Cannot set quotas/, 'PUT /os-quota-sets/p1', { quota_set: { ram: 1 } }],
  );
  setLevel(2);
  runtime.clock.wallMs = Date.now;
  await answers(
    user(),
    [403, post, pairOf('b')],
    [404, 'GET /os-keypairs/b'],
    [409, post, pairOf('a')],
    [/400 .*not an X.509/, post, pairOf('b', { type: 'x509' })],
  );
});

test("server groups are their project's, oldest first, with one policy and its rules from 2.64", async (t) => {
  const { runtime, admin, user, answers, journal, addedIn, store } = await withStoredServers(t);
  const body = groupOf('a', { rules: { max_server_per_host: 2 } });
  const { id } = (await user().ok('POST', '/os-server-groups', body)).server_group;
  const path = `/os-server-groups/${id}`;
  t.deepEqual(journal(), [['serverGroup.create', id, { name: 'a', policy: 'anti-affinity' }]]);
  t.deepEqual((await user(12).get(path)).server_group, {
    id,
    name: 'a',
    members: [],
    policies: ['anti-affinity'],
    metadata: {},
  });
  t.deepEqual(await addedIn(13, path), { project_id: 'p1', user_id: 'u-p1' });
  t.deepEqual({ name: 'a', ...(await addedIn(64, path)) }, body.server_group);
  for (const name of '3142') {
    runtime.clock.wallMs = () => Number(name);
    await user(63, 'p2').ok('POST', '/os-server-groups', { server_group: { name, policies: ['affinity'] } });
  }
  const list = async (client, query) => (await client.get(`/os-server-groups?${query}`)).server_groups;
  for (const [client, query, names] of [
    [user(), 'all_projects', 'a'],
    [admin(), '', ''],
    [admin(), 'all_projects&limit=0', '1234a'],
    [admin(74), 'all_projects&offset=1&limit=2&marker=x', '23'],
  ])
    t.is((await list(client, query)).map(({ name }) => name).join(''), names);
  t.like(await list(user(93, 'p2'), ''), [{ policy: 'affinity', rules: { max_server_per_host: undefined } }]);
  const server = `/servers/${(await store({ groupId: id })).id}`;
  t.deepEqual(await addedIn(71, server), { server_groups: [id] });
  await answers(user(93, 'p2'), [404, `DELETE ${path}`], [400, 'GET /os-server-groups?x']);
  await answers(
    user(),
    [400, 'POST /os-server-groups', groupOf('a', { ...body.server_group, policy: 'affinity' })],
    [204, `DELETE ${path}`],
    [404, `GET ${path}`],
  );
  t.deepEqual(journal().at(-1), ['serverGroup.delete', id, { name: 'a' }]);
  t.deepEqual(await addedIn(71, server), { server_groups: [] });
});

test('a project that shares a quota shows the use of all that share it', async (t) => {
  const { host, user, store } = await withStoredServers(t);
  await host.compute.projectResources.shareQuota('p2', 'p1');
  for (const projectId of ['p1', 'p2', 'p3']) await store({ projectId, host: null });
  for (const [projectId, count] of Object.entries({ p1: 2, p2: 2, p3: 1 }))
    t.is((await user(93, projectId).call('GET', '/limits')).body.limits.absolute.totalInstancesUsed, count);
});

test("the purge of a project removes all that it has in Compute, and nothing of another's", async (t) => {
  const { host, admin, user, store } = await withStoredServers(t);
  const { kinds, shareQuota, owners } = host.compute.projectResources;
  for (const projectId of ['p1', 'p2']) {
    await store({ projectId, host: null, lock: { by: 'admin' } });
    await user(93, projectId).ok('POST', '/os-server-groups', groupOf('g'));
    await admin(6).ok('POST', '/flavors/42/action', { addTenantAccess: { tenant: projectId } });
    await admin().ok('PUT', `/os-quota-sets/${projectId}`, { quota_set: { cores: 5 } });
    await shareQuota(projectId, 'payer');
  }
  t.deepEqual((await Array.fromAsync(owners())).sort(), ['p1', 'p1', 'p2', 'p2']);
  t.deepEqual(
    kinds.map(({ kind, isSetting }) => (isSetting ? `(${kind})` : kind)),
    ['server', 'server group', '(flavor permission)', '(compute quota)', '(shared compute quota)'],
  );
  for (const { kind, list, remove } of kinds) {
    const [{ id }] = await list('p1');
    for (const requestId of ['first', 'again']) await remove(id, { projectId: 'p1', requestId });
    t.deepEqual([(await list('p1')).length, (await list('p2')).length], [0, 1], kind);
  }
  t.deepEqual(await host.compute.payers.sharersOf('payer'), ['p2']);
});
