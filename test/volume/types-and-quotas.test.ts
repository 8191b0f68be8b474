import test from 'ava';
import { builtInType, unmetSpec } from '../../agent/volume/resources/types.ts';
import { admin, openScene, other } from './scene.ts';

test('a type is changed field by field, and members see only some of its extra specs', async (t) => {
  const { ok, get, remove, addType, refuses, journaled } = await openScene(t);
  const visible = { multiattach: '<is> False', replication_enabled: '<is> False' };
  const fields = { name: 'gold', description: 'fast', extra_specs: { ...visible, a: '1' } };
  const made = await addType(fields);
  const [path, basic] = [`/types/${made.id}`, { ...fields, id: made.id, is_public: true }];
  t.deepEqual(made, { ...basic, 'os-volume-type-access:is_public': true });
  t.deepEqual(await get(path), { volume_type: { ...made, extra_specs: visible } });
  for (const volume_type of [{ is_public: false }, { name: 'tin' }, { description: '' }])
    t.deepEqual(
      (await ok('PUT', path, { volume_type }, admin)).volume_type,
      Object.assign(basic, volume_type),
    );
  const specs = `${path}/extra_specs`;
  t.deepEqual(await ok('POST', specs, { extra_specs: { b: '2' } }, admin), { extra_specs: { b: '2' } });
  t.deepEqual(await ok('PUT', `${specs}/c`, { c: '3' }, admin), { c: '3' });
  await remove(`${specs}/a`, admin);
  t.deepEqual(await get(specs, admin), { extra_specs: { ...visible, b: '2', c: '3' } });
  t.deepEqual(await get(`${specs}/b`, admin), { b: '2' });
  t.deepEqual(await get(`${path}/encryption`, admin), {});
  const many = Object.fromEntries(Array.from({ length: 128 }, (_, at) => [`k${at}`, '']));
  for (const [expected, method, target, body] of [
    ['404 volume type has no key a', 'GET', `${specs}/a`],
    ['404 volume type has no key a', 'DELETE', `${specs}/a`],
    ['400 at most 128', 'POST', specs, { extra_specs: many }],
    ['400 Specify a name', 'PUT', path, { volume_type: {} }],
    ['400 Invalid volume type: The name cannot be empty', 'PUT', path, { volume_type: { name: ' ' } }],
    ['409 already exists', 'PUT', path, { volume_type: { name: '__DEFAULT__' } }],
    ['400 must stay public', 'PUT', '/types/__DEFAULT__', { volume_type: { is_public: false } }],
    ['400 is a default', 'DELETE', '/types/__DEFAULT__'],
    ['400 Encryption', 'POST', `${path}/encryption`, {}],
    ['404 Volume type x', 'POST', '/types/x/encryption', {}],
    ['404 Volume type x', 'GET', '/types/x/encryption'],
    ['404 public', 'GET', '/types/default/os-volume-type-access'],
    ['400 public', 'POST', '/types/__DEFAULT__/action', { addProjectAccess: { project: 'p1' } }],
  ])
    await refuses(expected, method, target, body, admin);
  await remove(path, admin);
  await refuses('404', 'GET', path, undefined, admin);
  t.regex(journaled('volume_type.'), /^create( update){6} delete$/);
});

test('a private type is listed, counted and made the default only for the projects that have access', async (t) => {
  const { ok, get, remove, addType, refuses, journaled } = await openScene(t);
  const { id } = await addType({ name: 'gold', is_public: false });
  const access = (verb, project) => [
    'POST',
    `/types/${id}/action`,
    { [`${verb}ProjectAccess`]: { project } },
    admin,
  ];
  for (const project of ['p1', 'p2']) await ok(...access('add', project));
  await ok(...access('remove', 'p2'));
  await refuses('409', ...access('add', 'p1'));
  await refuses('404', ...access('remove', 'p2'));
  const pair = { volume_type_id: id, project_id: 'p1' };
  t.deepEqual(await get(`/types/${id}/os-volume-type-access`, admin), { volume_type_access: [pair] });
  await ok('PUT', '/types/__DEFAULT__', { volume_type: { name: 'plain' } }, admin);
  for (const [query, expected, who] of [
    ['', 'plain,gold'],
    ['is_public=false', 'plain', other],
    ['', 'plain,gold', admin],
    ['is_public=None', 'plain,gold', admin],
    ['is_public=true', 'plain', admin],
    ['is_public=false', 'gold', admin],
  ])
    t.is((await get(`/types?sort=name&${query}`, who)).volume_types.map(({ name }) => name).join(), expected);
  for (const [who, limit] of [[undefined, -1], [admin, -1], [other]])
    t.is((await get('/os-quota-sets/p1/defaults', who)).quota_set.volumes_gold, limit);
  t.is((await get('/os-quota-class-sets/default', admin)).quota_class_set.volumes_gold, -1);

  const choice = { default_type: { volume_type: 'gold' } };
  await refuses('400 p2 has no access', 'PUT', '/default-types/p2', choice, admin);
  t.deepEqual(await ok('PUT', '/default-types/p1', choice, admin), { default_type: pair });
  t.deepEqual(await get('/default-types/p1', admin), { default_type: pair });
  t.deepEqual(await get('/default-types', admin), { default_types: [pair] });
  t.is((await get('/types/default')).volume_type.id, id);
  await refuses('400 is a default', 'DELETE', `/types/${id}`, undefined, admin);
  await remove('/default-types/p1', admin);
  await refuses('404 default type of project p1', 'GET', '/default-types/p1', undefined, admin);
  t.like((await get('/types/default')).volume_type, {
    id: builtInType.id,
    description: 'Default Volume Type',
  });
  t.regex(journaled('volume_type.'), / set_default unset_default$/);
});

test('an extra spec that names a capability must have its value', (t) => {
  const met = {
    vendor_name: 'shoal',
    storage_protocol: 'SHOAL',
    thin_provisioning_support: '<is> True',
    online_extend_support: '<is>True',
    thick_provisioning_support: '<is>  False',
    'capabilities:multiattach': 'false',
    replication_enabled: '<is> False',
  };
  t.is(unmetSpec({ extraSpecs: { ...met, label: 'x', 'multicapabilities:attach': 'x' } }), undefined);
  for (const key of Object.keys(met)) t.is(unmetSpec({ extraSpecs: { ...met, [key]: 'x' } }), `${key}=x`);
});

test('an attached volume can be retyped, and its snapshots keep their type in use and pass it on', async (t) => {
  const { id, perform, create, addType, attachTo, refuses, refusesAction, journaled } = await openScene(t);
  const retype = (new_type) => ({ 'os-retype': { new_type } });
  await addType({ name: 'gold' });
  await addType({ name: 'odd', extra_specs: { vendor_name: 'x' } });
  await addType({ name: 'slow', extra_specs: { disk_class: 'hdd' } });
  await attachTo('s1');
  await create('snapshot', { volume_id: id });
  await perform(retype('gold'));
  await refusesAction('400 must be different', retype('gold'));
  await refusesAction('400 requires vendor_name=x', retype('odd'));
  await refusesAction('400 another disk_class', retype('slow'));
  const snapshot = await create('snapshot', { volume_id: id });
  await perform(retype('__DEFAULT__'));
  await refuses('400 still in use', 'DELETE', '/types/gold', undefined, admin);
  t.like(await create('volume', { snapshot_id: snapshot.id }), { volume_type: 'gold', source_volid: null });
  t.like(await create('volume', { source_volid: id }), { volume_type: '__DEFAULT__', snapshot_id: null });
  t.is(journaled('volume.'), 'create retype retype create create');
});

test("a project's quotas lie over the default class, and limits show what is in use", async (t) => {
  const { id, ok, get, remove, create, refuses, service, journaled } = await openScene(t);
  await create('snapshot', { volume_id: id });
  await create('backup', { volume_id: id });
  const defaults = {
    volumes: 7,
    snapshots: 100,
    gigabytes: 10_000,
    per_volume_gigabytes: -1,
    backups: 100,
    backup_gigabytes: 10_000,
    groups: 10,
    volumes___DEFAULT__: -1,
    snapshots___DEFAULT__: -1,
    gigabytes___DEFAULT__: -1,
  };
  const [path, classPath] = ['/os-quota-sets/p1', '/os-quota-class-sets/default'];
  t.deepEqual(await ok('PUT', classPath, { quota_class_set: { volumes: 7, class_name: 'default' } }, admin), {
    quota_class_set: defaults,
  });
  const quota_set = { gigabytes: '50', tenant_id: 'p1', id: 'p1', force: true, skip_validation: true };
  t.deepEqual(await ok('PUT', path, { quota_set }, admin), { quota_set: { ...defaults, gigabytes: 50 } });
  t.deepEqual(await get(classPath, admin), { quota_class_set: { ...defaults, id: 'default' } });
  t.deepEqual(await get(`${path}/defaults`), { quota_set: { ...defaults, id: 'p1' } });
  t.deepEqual((await get(`${path}?usage=1`)).quota_set.gigabytes___DEFAULT__, {
    limit: -1,
    in_use: 4,
    reserved: 0,
  });
  t.is(await service.gigabytesQuotaOf('p1'), 50);
  const absolute = {
    maxTotalVolumes: 7,
    totalVolumesUsed: 1,
    maxTotalSnapshots: 100,
    totalSnapshotsUsed: 1,
    maxTotalVolumeGigabytes: 50,
    totalGigabytesUsed: 4,
    maxTotalBackups: 100,
    totalBackupsUsed: 1,
    maxTotalBackupGigabytes: 10_000,
    totalBackupGigabytesUsed: 2,
  };
  t.deepEqual(await get('/limits?project_id=p2'), { limits: { rate: [], absolute } });
  t.deepEqual((await get('/limits?project_id=p1', admin)).limits.absolute, absolute);

  const checked = (gigabytes) => [
    'PUT',
    `${path}?skip_validation=false`,
    { quota_set: { gigabytes } },
    admin,
  ];
  for (const value of [4, -1, 2 ** 31 - 1]) await ok(...checked(value));
  for (const value of [0, 3]) await refuses('400 less than what is in use', ...checked(value));
  for (const value of [-2, 4.5, '5x', [5], 2 ** 31])
    await refuses('400 must be an integer', ...checked(value));
  await refuses('400 Bad key', 'PUT', path, { quota_set: { cores: 1 } }, admin);
  await refuses('400 not a project id', 'GET', '/os-quota-sets/a.b', undefined, admin);
  await refuses('403 another project', 'GET', path, undefined, other);
  await refuses('404 Quota class', 'GET', `${classPath}2`, undefined, admin);
  await refuses('404 Quota class', 'PUT', `${classPath}2`, { quota_class_set: {} }, admin);
  await remove(path, admin);
  t.deepEqual(await get(path), { quota_set: { ...defaults, id: 'p1' } });
  t.regex(journaled('volume_quota.'), /^(update ){5}delete$/);
});

test("each quota refuses in Cinder's words", async (t) => {
  const { id, ok, remove, perform, refuses, refusesAction } = await openScene(t);
  for (const [quota_set, kind, expected] of [
    [{ volumes: 0 }, 'volume', String.raw`\bVolumeLimitExceeded: .* volumes allowed \(0\) exceeded\.$`],
    [{ snapshots___DEFAULT__: 0 }, 'snapshot', `SnapshotLimitExceeded.* for volume type ${builtInType.id}`],
    [{ backup_gigabytes: 1 }, 'backup', 'VolumeSizeExceedsAvailableQuota: Requested 2G'],
    [{ per_volume_gigabytes: 0 }, 'volume', 'VolumeSizeExceedsLimit'],
    [{ per_volume_gigabytes: 3 }, 'volume', 'VolumeSizeExceedsLimit'],
  ]) {
    await remove('/os-quota-sets/p1', admin);
    await ok('PUT', '/os-quota-sets/p1', { quota_set }, admin);
    await refuses(`413 ${expected}`, 'POST', `/${kind}s`, {
      [kind]: kind === 'volume' ? { size: 4 } : { volume_id: id },
    });
  }
  await refusesAction('413 VolumeSizeExceedsLimit', { 'os-extend': { new_size: 4 } }, admin);
  await perform({ 'os-extend': { new_size: 3 } });
});

test('a QoS rate per GiB grows with the volume, between its bounds', async (t) => {
  const { id, ok, get, remove, service, journaled } = await openScene(t);
  const { qos_specs: qos, links } = await ok(
    'POST',
    '/qos-specs',
    { qos_specs: { name: 'q', label: null } },
    admin,
  );
  const path = `/qos-specs/${qos.id}`;
  t.deepEqual([qos.specs, links[0].href.endsWith(path)], [{ label: '' }, true]);
  await get(`${path}/associate?vol_type_id=__DEFAULT__`, admin);
  t.like((await get(`${path}/associations`, admin)).qos_associations, [{ association_type: 'volume_type' }]);
  for (const [qos_specs, expected] of [
    [
      { read_iops_sec: 5, read_iops_sec_max: 50 },
      { read_iops_sec: 5, read_iops_sec_max: 50 },
    ],
    [{ read_iops_sec_per_gb: 10 }, { read_iops_sec: 20 }],
    [{ read_iops_sec_per_gb_min: 30 }, { read_iops_sec: 30 }],
    [{ read_iops_sec_per_gb: 40 }, { read_iops_sec: 50 }],
  ]) {
    await ok('PUT', path, { qos_specs }, admin);
    t.deepEqual(await service.limitsOf(id), expected);
  }
  await ok('PUT', `${path}/delete_keys`, { keys: ['read_iops_sec_max'] }, admin);
  t.deepEqual([await service.limitsOf(id), await service.limitsOf('none')], [{ read_iops_sec: 80 }, {}]);
  for (const how of ['disassociate?vol_type_id=__DEFAULT__', 'disassociate_all'])
    await get(`${path}/${how}`, admin);
  await remove(path, admin);
  t.regex(journaled('qos_specs.'), /^create associate( update){5}( disassociate){2} delete$/);
});
