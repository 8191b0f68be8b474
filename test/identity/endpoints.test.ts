/** Endpoints, who is given which, and the limits of the services behind them. */
import test from 'ava';
import { builtInServiceId } from '../../agent/identity/built-in.ts';
import { openCalls, roleId, sorted } from './calls.ts';

const open = async (t) => {
  const calls = await openCalls(t);
  const service_id = await calls.admin.make('service', { type: 'dns' });
  const add = (more = {}) =>
    calls.admin.value('POST endpoints', {
      endpoint: { service_id, interface: 'public', url: 'http://a', ...more },
    });
  return { ...calls, service_id, add };
};

test('the catalog has each service under the name and path that OpenStack clients expect', async (t) => {
  const expected = {
    identity: 'keystone /identity/v3',
    image: 'glance /image',
    network: 'neutron /network',
    'block-storage': 'cinder /volume/v3/P',
    volumev3: 'cinderv3 /volume/v3/P',
    'object-store': 'swift /object-store/v1/AUTH_P',
    'shoal-cluster': 'shoal /cluster/v1',
  };
  const { ann, admin, projectId, links } = await openCalls(t, {
    services: Object.keys(expected),
    catalogOrigin: () => '',
  });
  const { catalog, ...rest } = await ann('GET auth/catalog');
  const shown = catalog.map(({ name, endpoints }) => `${name} ${endpoints[0].url.replace(projectId, 'P')}`);
  t.deepEqual([shown, rest], [Object.values(expected), { links: links('auth/catalog') }]);
  t.is(new Set(sorted(await admin.get('endpoints'), 'id')).size, 21);
  t.like(await admin.get(`services/${catalog[0].id}`), { description: '', enabled: true });
});

test('an endpoint moves between regions, and outlasts other regions and services', async (t) => {
  const { admin, add } = await open(t);
  const { id } = await add();
  for (const [endpoint, region] of [
    [{ region: 'new' }, 'new'],
    [{ region_id: null }, null],
    [{ region_id: 'new' }, 'new'],
    [{ enabled: true }, 'new'],
  ])
    t.like(await admin.value(`PATCH endpoints/${id}`, { endpoint }), { region, region_id: region });
  for (const kind of ['region', 'service']) {
    await admin.refused(`PATCH endpoints/${id}`, RegExp(`^400 .* ${kind}: x`), {
      endpoint: { [`${kind}_id`]: 'x' },
    });
    await admin(`DELETE ${kind}s/${await admin.make(kind, { type: 'other' })}`);
  }
  for (const field of ['region', 'region_id'])
    t.deepEqual(sorted(await admin.get(`endpoints?${field}=new`), 'id'), [id]);
  await admin.refused('PUT regions/a', /^400 Conflicting region IDs/, { region: { id: 'b' } });
  await admin.refused('PUT regions/new', /^409 .*region - Duplicate ID, new/, { region: { id: 'new' } });
});

test("a project's endpoints are those that it was given, singly or through a group", async (t) => {
  const { admin, ann, add, projectId, said, links, host } = await open(t);
  const [north, single] = [await add({ region: 'north' }), await add()];
  await add({ region: 'north', enabled: false });
  const groupOf = (filters) =>
    admin.value('POST OS-EP-FILTER/endpoint_groups', { endpoint_group: { name: 'g', filters } });
  const [group] = [await groupOf({ region_id: 'north', enabled: true }), await groupOf({})];
  const [project, groupAt] = [
    `OS-EP-FILTER/projects/${projectId}`,
    `OS-EP-FILTER/endpoint_groups/${group.id}`,
  ];
  await admin.lists(`${groupAt}/endpoints`, 'endpoints', [north]);
  for (const [share, at, from, endpoint, groups] of [
    [`group/${group.id}`, `${groupAt}/projects/${projectId}`, groupAt, north, [group]],
    [
      `endpoint/${single.id}`,
      `${project}/endpoints/${single.id}`,
      `OS-EP-FILTER/endpoints/${single.id}`,
      single,
      [],
    ],
  ]) {
    said();
    await admin(`PUT ${at}`);
    await admin.lists(`${project}/endpoints`, 'endpoints', [endpoint]);
    await admin.lists(`${project}/endpoint_groups`, 'endpoint_groups', groups);
    t.deepEqual(sorted((await ann.get('auth/catalog'))[0].endpoints, 'id'), [endpoint.id]);
    t.deepEqual(await admin.get(`${from}/projects`), [
      { id: projectId, links: links(`projects/${projectId}`) },
    ]);
    await admin(`DELETE ${at}`);
    t.deepEqual(said(), [`endpoint.share ${projectId} ${share}`, `endpoint.unshare ${projectId} ${share}`]);
    for (const verb of ['GET', 'DELETE']) await admin.refused(`${verb} ${at}`, /^404 .* in project/);
  }
  await admin.refused(`PUT ${groupAt}x/projects/${projectId}`, /^404 .*endpoint group/);
  await admin.refused(`HEAD ${groupAt}x`, /^404/);
  await admin(`PUT ${groupAt}/projects/${projectId}`);
  const purge = host.identity.projectResources.kinds.find(({ kind }) => kind === 'endpoint association');
  t.deepEqual([purge.isSetting, await purge.list(projectId)], [true, [{ id: `group/${group.id}` }]]);
  await purge.remove(`group/${group.id}`, { projectId });
  t.deepEqual(await admin.get(`${groupAt}/projects`), []);
});

test('a project sees the whole catalog again once its endpoints are deleted, singly or with their service', async (t) => {
  const { admin, ann, add, service_id, projectId } = await open(t);
  const [first, second] = [await add(), await add()];
  for (const { id } of [first, second]) await admin(`PUT OS-EP-FILTER/projects/${projectId}/endpoints/${id}`);
  await admin(`DELETE endpoints/${first.id}`);
  t.deepEqual(sorted(await ann.get('auth/catalog'), 'type'), ['dns']);
  await admin(`DELETE services/${service_id}`);
  t.deepEqual(sorted(await ann.get('auth/catalog')), sorted(await admin.get('services')));
});

test('limits show all their fields, and a change keeps the other fields and limits', async (t) => {
  const { admin, service_id, projectId, links, said } = await open(t);
  const region_id = await admin.make('region', { id: 'north' });
  const made = [];
  for (const [kind, amount, owner] of [
    ['registered_limit', 'default_limit', {}],
    ['limit', 'resource_limit', { project_id: projectId, domain_id: null }],
  ]) {
    const [many, least] = [`${kind}s`, { service_id, resource_name: 'zones', [amount]: 5, ...owner }];
    said();
    const [one, two] = await admin.value(`POST ${many}`, {
      [many]: [least, { ...least, region_id, description: 'd' }],
    });
    t.deepEqual(one, {
      ...least,
      id: one.id,
      region_id: null,
      description: null,
      links: links(`${many}/${one.id}`),
    });
    t.like(two, { region_id, description: 'd' });
    for (const fields of [{ description: 'e' }, { [amount]: 0 }])
      t.deepEqual(
        await admin.value(`PATCH ${many}/${one.id}`, { [kind]: fields }),
        Object.assign(one, fields),
      );
    t.like(said(), [`${kind}.create ${one.id},${two.id}`, `${kind}.update ${one.id}`]);
    await admin.lists(`${many}?region_id=north&resource_name=zones&service_id=${service_id}`, many, [two]);
    await admin.refused(`POST ${many}`, RegExp(`^409 .* ${kind} - Duplicate entry for zones`), {
      [many]: [least],
    });
    made.unshift([kind, one.id]);
  }
  for (const [kind, id] of made) {
    await admin(`DELETE ${kind}s/${id}`);
    t.deepEqual(said(), [`${kind}.delete ${id}`]);
    await admin.refused(`GET ${kind}s/${id}`, /^404 Could not find (registered )?limit/);
  }
  t.is((await admin.get('limits/model')).name, 'flat');
});

test("a limit is seen in its project, in its domain and by the system's readers", async (t) => {
  const { admin, ann, as, service_id, projectId, userId, host } = await open(t);
  const resource = { service_id, resource_name: 'zones' };
  await admin('POST registered_limits', { registered_limits: [{ ...resource, default_limit: 5 }] });
  const domain_id = await admin.make('domain', { name: 'far' });
  const project_id = await admin.make('project', { name: 'far', domain_id });
  const owners = [{ project_id: projectId }, { domain_id: 'default' }, { project_id }, { domain_id }];
  const { limits } = await admin('POST limits', {
    limits: owners.map((owner, resource_limit) => ({ ...resource, ...owner, resource_limit })),
  });
  t.like(limits[3], { project_id: null, domain_id });
  for (const on of ['system', 'domains/default'])
    await admin(`PUT ${on}/users/${userId}/roles/${roleId('reader')}`);
  for (const [caller, query, seen] of [
    [ann, '', [0]],
    [ann, `project_id=${project_id}`, []],
    [await as('ann'), '', []],
    [await as('ann', { domain: { id: 'default' } }), '', [0, 1]],
    [await as('ann', { system: { all: true } }), '', [0, 1, 2, 3]],
    [admin, `project_id=${project_id}`, [2]],
    [admin, `domain_id=${domain_id}`, [3]],
    [admin, `domain_id=${project_id}`, []],
  ])
    t.deepEqual(sorted(await caller.get(`limits?${query}`), 'resource_limit'), seen);
  await ann.refused(`GET limits/${limits[1].id}`, /^403 .*get_limit/);
  await admin(`DELETE projects/${project_id}`);
  await admin.refused(`PATCH limits/${limits[2].id}`, /^404/, { limit: { resource_limit: 1 } });
  const purge = host.identity.projectResources.kinds.find(({ kind }) => kind === 'limit');
  t.deepEqual([purge.isSetting, sorted(await purge.list(project_id), 'id')], [true, [limits[2].id]]);
  await purge.remove(limits[2].id);
  await host.identity.projectResources.shareQuota(project_id, projectId);
  t.deepEqual([await purge.list(project_id), await purge.list(domain_id)], [[], []]);
  t.deepEqual(await host.identity.imageLimitsOf(projectId), {});
});

test('the Image service takes only its own limits, for projects, and the lowest counts', async (t) => {
  const { admin, host, projectId } = await open(t);
  const resource = { service_id: builtInServiceId('image'), resource_name: 'image_count_total' };
  const [{ id }] = await admin.value('POST registered_limits', {
    registered_limits: [
      { ...resource, default_limit: 3 },
      { ...resource, region_id: 'RegionOne', default_limit: 7 },
    ],
  });
  t.deepEqual(await host.identity.imageLimitsOf(projectId), { image_count_total: 3 });
  for (const [registered_limit, why] of [
    [{ resource_name: 'x' }, /^403 .*has only \w+ and \w+/],
    [{ region_id: 'x' }, /^403 .*in region RegionOne/],
    [{ service_id: builtInServiceId('compute') }, /^403 .*built in/],
    [{ service_id: 'x' }, /^400 .*service: x/],
  ])
    await admin.refused(`PATCH registered_limits/${id}`, why, { registered_limit });
  for (const [more, why] of [
    [{ domain_id: 'default' }, /^400 .*not domains/],
    [{}, /^400 .*one project_id or/],
    [{ project_id: 'x' }, /^400 .*project: x/],
    [{ project_id: projectId, service_id: 'x' }, /^400 .*no corresponding/],
  ])
    await admin.refused('POST limits', why, { limits: [{ ...resource, resource_limit: 1, ...more }] });
});
