import test from 'ava';
import { builtInType } from '../../agent/volume/resources/types.ts';
import { admin, labels, openScene, other } from './scene.ts';

const linksTo = (url, path) => [
  { rel: 'self', href: `${url}/volume/v3/p1/${path}` },
  { rel: 'bookmark', href: `${url}/volume/p1/${path}` },
];
const timesOf = ({ created_at, updated_at }) => ({ created_at, updated_at });
const oldest = { version: '3.0' };

test("a volume, a snapshot and a backup have Cinder's fields, and each microversion adds its own", async (t) => {
  const { id, volume, url, create, show, get } = await openScene(t);
  t.regex(volume.created_at, /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}$/);
  const links = linksTo(url, `volumes/${id}`);
  const common = (made) => ({ id: made.id, size: 2, status: 'available', ...timesOf(made) });
  t.deepEqual(await show('volume', id, oldest), {
    ...common(volume),
    ...labels,
    links,
    user_id: 'u-p1',
    availability_zone: 'nova',
    volume_type: '__DEFAULT__',
    bootable: 'false',
    snapshot_id: null,
    source_volid: null,
    attachments: [],
    encrypted: false,
    multiattach: false,
    replication_status: null,
    consistencygroup_id: null,
    'os-vol-tenant-attr:tenant_id': 'p1',
  });
  t.like(await show('volume', id, admin), {
    migration_status: null,
    'os-vol-host-attr:host': 'cluster@shoal#shoal',
  });
  t.deepEqual(await get('/volumes'), { volumes: [{ id, name: 'db', links }] });

  const snapshot = await create('snapshot', { volume_id: id, ...labels }, oldest);
  const brief = { ...common(snapshot), ...labels, volume_id: id };
  t.deepEqual(snapshot, {
    ...brief,
    'os-extended-snapshot-attributes:progress': '100%',
    'os-extended-snapshot-attributes:project_id': 'p1',
  });
  t.deepEqual(await get('/snapshots'), { snapshots: [brief] });
  t.deepEqual(await get('/snapshots/detail', oldest), { snapshots: [snapshot] });

  const sources = { volume_id: id, snapshot_id: snapshot.id };
  const backup = await create('backup', { ...sources, container: 'own' }, oldest);
  t.deepEqual(backup, {
    ...common(backup),
    ...sources,
    name: null,
    description: null,
    container: 'own',
    availability_zone: 'nova',
    object_count: 1,
    fail_reason: null,
    is_incremental: false,
    has_dependent_backups: false,
    data_timestamp: snapshot.created_at,
    links: linksTo(url, `backups/${backup.id}`),
  });
  t.deepEqual(await get('/backups'), { backups: [{ id: backup.id, name: null, links: backup.links }] });

  for (const [kind, since, added, only] of [
    ['volume', 13, { group_id: null }],
    ['volume', 21, { provider_id: null }, admin],
    ['volume', 48, { shared_targets: false, service_uuid: null }],
    ['volume', 61, { cluster_name: null }, admin],
    ['volume', 63, { volume_type_id: builtInType.id }],
    ['volume', 65, { consumes_quota: true }],
    ['snapshot', 14, { group_snapshot_id: null }],
    ['snapshot', 41, { user_id: 'u-p1' }],
    ['snapshot', 65, { consumes_quota: true }],
    ['backup', 18, { 'os-backup-project-attr:project_id': 'p1' }, admin],
    ['backup', 43, { metadata: {} }],
    ['backup', 56, { user_id: 'u-p1' }, admin],
  ]) {
    const at = (minor, who?) =>
      show(kind, { volume, snapshot, backup }[kind].id, { ...who, version: `3.${minor}` });
    const [[field], before] = [Object.keys(added), await at(since - 1, only)];
    t.false(field in before, field);
    t.deepEqual(await at(since, only), { ...before, ...added });
    if (only) t.false(field in (await at(since)), field);
  }
});

test('an update changes only the labels that it names, and null clears one', async (t) => {
  const { id, ok, create, show, journaled, swift } = await openScene(t);
  for (const kind of ['volume', 'snapshot', 'backup']) {
    const target = kind === 'volume' ? id : (await create(kind, { volume_id: id, ...labels })).id;
    const update = async (fields) => (await ok('PUT', `/${kind}s/${target}`, { [kind]: fields }))[kind];
    t.like(await update({ name: 'new' }), { id: target, name: 'new' });
    t.like(swift.journal.events.at(-1), { target, outcome: 'accepted', detail: { name: 'new' } });
    t.like(await show(kind, target), { ...labels, name: 'new' });
    await update({ description: null });
    t.like(await show(kind, target), { name: 'new', description: null });
  }
  const { volume } = await ok('PUT', `/volumes/${id}`, {
    volume: { display_name: 'a', display_description: 'b', metadata: { c: 'd' } },
  });
  t.deepEqual([volume.name, volume.description, volume.metadata], ['a', 'b', { c: 'd' }]);
  for (const prefix of ['volume.', 'volume_snapshot.', 'volume_backup.'])
    t.regex(journaled(prefix), /^create update update/);
});

test('metadata is merged, replaced, and changed by key', async (t) => {
  const { id, ok, get, remove, create, refuses, journaled } = await openScene(t);
  const snapshot = await create('snapshot', { volume_id: id, ...labels });
  const items = (length) => ({
    metadata: Object.fromEntries(Array.from({ length }, (_, at) => [`k${at}`, ''])),
  });
  for (const path of [`/volumes/${id}/metadata`, `/snapshots/${snapshot.id}/metadata`]) {
    t.deepEqual(await ok('POST', path, { metadata: { b: '2' } }), { metadata: { a: '1', b: '2' } });
    t.deepEqual(await ok('PUT', `${path}/c`, { meta: { c: '3' } }), { meta: { c: '3' } });
    await remove(`${path}/a`);
    t.deepEqual(await get(path), { metadata: { b: '2', c: '3' } });
    t.deepEqual(await get(`${path}/b`), { meta: { b: '2' } });
    for (const method of ['GET', 'DELETE']) await refuses('404 metadata has no key a', method, `${path}/a`);
    for (const meta of [{ b: '' }, { b: '', c: '' }])
      await refuses('400 the key c', 'PUT', `${path}/c`, { meta });
    t.deepEqual(await ok('PUT', path, items(128)), items(128));
    await refuses('400 at most 128', 'PUT', path, items(129));
    await refuses('400 __proto__', 'PUT', path, JSON.parse('{"metadata":{"__proto__":"x"}}'));
  }
  for (const prefix of ['volume.', 'volume_snapshot.']) t.regex(journaled(prefix), /( set_metadata){4}$/);
});

test('lists take filters on times, flags and dictionaries, both ways to sort, and offsets', async (t) => {
  const { id, get, create, set, refuses } = await openScene(t);
  const web = await create('volume', { size: 1, name: 'web', metadata: { a: '1', b: '2\t\r\b\f' } });
  const log = await create('volume', { size: 1, name: 'log', metadata: { a: '3' } });
  await create('volume', { size: 1, name: 'far' }, other);
  for (const [at, each] of [id, web.id, log.id].entries())
    await set('volume', each, { createdAtMs: Date.UTC(2020, 0, at + 1), isBootable: at === 1 });
  for (const [query, expected, options] of [
    ['', 'log,web,db'],
    ['sort_dir=asc', 'db,web,log'],
    ['sort_key=name', 'web,log,db'],
    ['sort=size:asc, name', 'web,log,db'],
    ['sort=size:asc', 'web,log,db'],
    ['offset=1&limit=1', 'web'],
    ['bootable=True', 'web'],
    ['size=2', 'db'],
    ['description=null', ''],
    ['description~=ow', 'db'],
    ['created_at=2020-01-02T00:00:00', 'web'],
    ['created_at=neq:2020-01-02T00:00:00', 'log,db'],
    ['created_at=gt:2020-01-01T00:00:00,lte:2020-01-02T00:00:00', 'web'],
    ['created_at=gte:2020-01-02T00:00:00,eq:2020-01-03T00:00:00', 'log'],
    [String.raw`metadata= { u'a' : '\x31' , 'b':'2\t\r\b\f' }`, 'web'],
    ['glance_metadata={"a":"1"}', ''],
    ['colour=red', 'log,web,db', { version: '3.30' }],
    ['project_id=p1', '', admin],
    ['all_tenants', 'far,log,web,db', admin],
    ['all_tenants=1&project_id=a/b', '', admin],
  ])
    t.is((await get(`/volumes?${query}`, options)).volumes.map(({ name }) => name).join(), expected, query);
  for (const [query, expected] of Object.entries({
    'colour=red': '400 Invalid filters colour',
    'sort=name&sort_key=name': '400 cannot be used with',
    'sort=name&sort_dir=asc': '400 cannot be used with',
    'sort=colour': '400 Invalid sort key',
    'sort=name:up': '400 sort direction',
    'limit=-1': '400 limit param',
    'marker=none': '404 Marker none',
    'created_at=soon': '400 not a time filter',
    'bootable=maybe': '400 Invalid input received: .maybe. is not a boolean',
    'metadata=x{}': '400 not a dictionary',
    'metadata={}x': '400 not a dictionary',
  }))
    await refuses(expected, 'GET', `/volumes?${query}`, undefined, { version: '3.31' });
  t.deepEqual(
    (await get('/volumes?offset=0&limit=3')).volumes_links.map(({ rel, href }) => [
      rel,
      new URL(href).search,
    ]),
    [['next', `?limit=3&marker=${id}`]],
  );
  t.deepEqual(await get('/volumes?limit=0&with_count=1', { version: '3.44' }), { volumes: [] });
  t.deepEqual(await get('/volumes?limit=0&with_count=1', { version: '3.45' }), { volumes: [], count: 3 });
  const summary = async (version) => (await get('/volumes/summary', { version }))['volume-summary'];
  t.deepEqual(await summary('3.35'), { total_count: 3, total_size: 4 });
  t.deepEqual((await summary('3.36')).metadata.a.sort(), ['1', '3']);
});

test('the cluster appears as one backend, whose usable space allows for up to three copies', async (t) => {
  const { get, refuses } = await openScene(t);
  const [host, zone] = ['cluster@shoal', 'nova'];
  const both = ['cinder-volume', 'cinder-backup'];
  for (const [query, binaries] of [
    ['', both],
    ['host=cluster', both],
    [`host=${host}&binary=cinder-backup`, ['cinder-backup']],
    ['host=clu', []],
  ])
    t.deepEqual(
      (await get(`/os-services?${query}`, admin)).services.map(({ updated_at: _, ...rest }) => rest),
      binaries.map((binary) => ({
        binary,
        host,
        zone,
        status: 'enabled',
        state: 'up',
        disabled_reason: null,
      })),
    );
  t.like((await get('/os-hosts', admin)).hosts[1], { host_name: host, 'service-status': 'available' });
  for (const name of [host, `${host}#shoal`])
    t.like(await get(`/capabilities/${encodeURIComponent(name)}`, admin), {
      namespace: `OS::Storage::Capabilities::${name}`,
      volume_backend_name: 'shoal',
      pool_name: 'shoal',
      display_name: 'Replicated volumes',
      driver_version: '1',
      replication_targets: [],
    });
  await refuses('404 Backend x', 'GET', '/capabilities/x', undefined, admin);
  t.deepEqual(await get('/os-availability-zone'), {
    availabilityZoneInfo: [{ zoneName: zone, zoneState: { available: true } }],
  });
  t.deepEqual(await get('/scheduler-stats/get_pools', admin), { pools: [{ name: `${host}#shoal` }] });
  const [{ capabilities }] = (await get('/scheduler-stats/get_pools?detail=true', admin)).pools;
  t.like(capabilities, { total_capacity_gb: 1000, free_capacity_gb: 700, volume_backend_name: 'shoal' });
});

test('clients can discover the microversions, extensions and filters, and find no groups', async (t) => {
  const { get, refuses, url } = await openScene(t);
  const [{ updated, ...version }] = (await get('')).versions;
  t.deepEqual(version, {
    id: 'v3.0',
    status: 'CURRENT',
    min_version: '3.0',
    version: '3.71',
    links: [{ rel: 'self', href: `${url}/volume/v3/` }],
    'media-types': [{ base: 'application/json', type: 'application/vnd.openstack.volume+json;version=3' }],
  });
  t.true(Date.parse(updated) > 0);
  await refuses('404 needs 3.12', 'GET', '/volumes/summary', undefined, oldest);
  const { extensions } = await get('/extensions');
  t.like(
    extensions.find(({ alias }) => alias === 'os-volume-transfer'),
    { name: 'VolumeTransfer' },
  );
  for (const each of extensions)
    t.true(/^[A-Z]\w+$/.test(each.name) && Date.parse(each.updated) > 0, each.alias);
  t.is((await get('/resource_filters')).resource_filters.length, 8);
  t.deepEqual((await get('/resource_filters?resource=qos_specs')).resource_filters, [
    { resource: 'qos_specs', filters: ['id', 'name', 'consumer', 'created_at'] },
  ]);
  for (const name of ['groups', 'group_types', 'group_snapshots', 'consistencygroups', 'cgsnapshots']) {
    t.deepEqual(await get(`/${name}/detail`), { [name]: [] });
    await refuses(`400 Creating ${name} is not supported`, 'POST', `/${name}`, {});
  }
});
