/** Each kind of record: its defaults, a change of one field at a time, its filters and its events. */
import test from 'ava';
import { builtInRoles, builtInServiceId } from '../../agent/identity/built-in.ts';
import { openCalls, roleId, sorted } from './calls.ts';

const [compute, image] = ['compute', 'image'].map(builtInServiceId);
const options = { immutable: false };
const place = { description: '', enabled: true, tags: [], options: {} };
const placed = { name: 'two', description: 'd', enabled: false, tags: ['x'], options, colour: 'red' };
const rule = (type) => [{ remote: [{ type }], local: [{ user: { name: '{0}' } }] }];

/** `least` is enough to create one. `others` has another value for each field, and null resets those in `nullable`. */
const kinds = {
  domain: { defaults: place, others: placed, filters: ['name', 'enabled'] },
  project: {
    defaults: { ...place, domain_id: 'default', parent_id: 'default', is_domain: false },
    others: placed,
    filters: ['name', 'enabled'],
  },
  user: {
    defaults: { domain_id: 'default', enabled: true, password_expires_at: null, options: {} },
    others: { name: 'two', enabled: false, default_project_id: 'p', options: { lock_password: true }, a: 1 },
    filters: ['name', 'enabled'],
    nullable: [],
  },
  group: {
    defaults: { domain_id: 'default', description: '' },
    others: { name: 'two', description: 'd', a: 1 },
  },
  role: {
    defaults: { domain_id: null, description: null, options: {} },
    others: { name: 'two', description: 'd', options, a: 1 },
  },
  region: {
    least: { b: 2 },
    defaults: { description: '', parent_region_id: null },
    others: { description: 'd', parent_region_id: 'RegionOne', a: 1 },
    filters: ['parent_region_id'],
    nullable: ['description', 'parent_region_id'],
  },
  service: {
    least: { type: 'dns' },
    defaults: { name: '', description: '', enabled: true },
    others: { type: 'mail', name: 'two', description: 'd', enabled: false, a: 1 },
    filters: ['name', 'type'],
    nullable: ['name', 'description'],
  },
  endpoint: {
    least: { service_id: compute, interface: 'public', url: 'http://a' },
    defaults: { enabled: true, region: null, region_id: null },
    others: { service_id: image, interface: 'admin', url: 'http://b', enabled: false, a: 1 },
    filters: ['service_id', 'interface'],
    nullable: [],
  },
  endpoint_group: {
    path: 'OS-EP-FILTER/endpoint_groups',
    least: { name: 'one', filters: {} },
    defaults: { description: null },
    others: { name: 'two', description: 'd', filters: { interface: 'admin' } },
  },
  policy: {
    path: 'policies',
    least: { type: 'a', blob: 'b' },
    others: { type: 'c', blob: 'd', a: 1 },
    filters: ['type'],
    nullable: [],
  },
  consumer: {
    path: 'OS-OAUTH1/consumers',
    least: {},
    defaults: { description: null },
    others: { description: 'd' },
    filters: [],
  },
  mapping: {
    path: 'OS-FEDERATION/mappings',
    least: { rules: rule('a') },
    defaults: { schema_version: '1.0' },
    others: { rules: rule('b') },
    filters: [],
    nullable: [],
  },
};

for (const [kind, { path = `${kind}s`, least = { name: 'one' }, ...of }] of Object.entries(kinds))
  test(`${kind}: it starts with Keystone's defaults, and a change touches only the field that it names`, async (t) => {
    const { defaults, others, filters = ['name'], nullable = ['description'] } = of;
    const { admin, links, said, url } = await openCalls(t);
    const create = async (fields) => {
      const line = kind === 'mapping' ? `PUT ${path}/m` : `POST ${path}`;
      const padded = ['domain', 'project', 'user', 'group', 'role'].includes(kind) && {
        name: ` ${fields.name} `,
      };
      const { secret: _, ...row } = (await admin(line, { [kind]: { ...fields, ...padded } }))[kind];
      t.deepEqual(row, { ...defaults, ...fields, id: row.id, links: links(`${path}/${row.id}`) });
      return row;
    };
    said();
    const row = await create(least);
    const at = `${path}/${row.id}`;
    const change = async (field, value, shown = value) =>
      t.deepEqual(await admin(`PATCH ${at}`, { [kind]: { [field]: value } }), {
        [kind]: Object.assign(row, { [field]: shown }),
      });
    const isFoundBy = async (field) =>
      sorted(await admin.get(`${path}?${field}=${others[field]}`), 'id').includes(row.id);

    for (const field of filters) t.false(await isFoundBy(field), field);
    const changes = Object.entries(others);
    for (const [field, value] of [...changes, changes[0]]) await change(field, value);
    for (const field of filters) t.true(await isFoundBy(field), field);
    for (const field of nullable) await change(field, null, defaults[field]);
    t.deepEqual(await admin(`GET ${at}`), { [kind]: row });
    const list = await admin(`GET ${path}`);
    const listed = list[path.split('/').at(-1)].find(({ id }) => id === row.id);
    t.deepEqual([listed, list.links], [row, { self: url(path), next: null, previous: null }]);

    await admin(`DELETE ${at}`);
    const gone = new RegExp(`^404 Could not find ${kind.replace('_', '.')}: ${row.id}`);
    for (const verb of ['GET', 'DELETE']) await admin.refused(`${verb} ${at}`, gone);
    await admin.refused(`PATCH ${at}`, gone, { [kind]: others });
    const events = ['create', 'update', 'delete'].map((verb) => `${kind}.${verb} ${row.id}`);
    t.deepEqual([...new Set(said())], events);
    await create({ ...least, ...others });
  });

test('a taken name, a missing domain and a move to another domain are refused as in Keystone', async (t) => {
  const { admin, projectId } = await openCalls(t);
  for (const [kind, taken] of Object.entries({
    domain: 'it is not permitted .* same name: x',
    user: 'Duplicate entry found with name x at domain ID default',
    group: 'Duplicate entry found with name x at domain ID default',
    role: 'Duplicate entry found with name x',
    project: 'it is not permitted .* name is x, project id \\w+',
  })) {
    const patch = `PATCH ${kind}s/${await admin.make(kind, { name: 'y' })}`;
    t.is((await admin.value(patch, { [kind]: { name: ' x ' } })).name, 'x');
    await admin.refused(`POST ${kind}s`, RegExp(`^409 .* ${kind} - ${taken}\\.$`), { [kind]: { name: 'x' } });
    if (kind === 'domain') continue;
    const elsewhere = { [kind]: { name: 'z', domain_id: 'none' } };
    await admin.refused(`POST ${kind}s`, /^40[04] Could not find domain: none/, elsewhere);
    await admin.refused(patch, /^400 Update of `domain_id`/, elsewhere);
  }
  const patch = `PATCH projects/${projectId}`;
  await admin.refused(patch, /^400 Update of `parent_id`/, { project: { parent_id: 'x' } });
  await admin.refused(patch, /^400 Update of `is_domain`/, { project: { is_domain: true } });
  await admin.refused('PATCH projects/default', /^400 .*`is_domain`/, { project: { is_domain: false } });
  await admin(patch, { project: { parent_id: 'default', is_domain: false, domain_id: null } });
  await admin('PATCH projects/default', { project: { is_domain: true, parent_id: null, domain_id: null } });
  const domain = await admin.get('domains/default');
  t.deepEqual(domain, {
    ...place,
    id: 'default',
    name: 'Default',
    description: 'The default domain',
    links: domain.links,
  });
  const domain_id = await admin.make('domain', { name: 'off', enabled: false });
  for (const [fields, why] of [
    [{ domain_id }, /^400 .*disabled project/],
    [{ domain_id, is_domain: true }, /^400 only root/],
    [{ domain_id: 'default', parent_id: 'none' }, /^400 Could not find project: none/],
    [{ domain_id: 'default', parent_id: domain_id }, /^400 .*different domain/],
  ])
    await admin.refused('POST projects', why, { project: { name: 'p', ...fields } });
});

test('lists compare names in part, with or without case', async (t) => {
  const { admin } = await openCalls(t);
  for (const name of ['Abc', 'bcA', 'cab']) await admin.make('group', { name });
  for (const [query, names] of Object.entries({
    'contains=bc': 'Abc,bcA',
    'contains=ab': 'cab',
    'icontains=AB': 'Abc,cab',
    'startswith=c': 'cab',
    'iendswith=C': 'Abc',
  }))
    t.is(sorted(await admin.get(`groups?name__${query}`)).join(), names, query);
  for (const none of ['', 'None'])
    t.like(await admin.get(`regions?parent_region_id=${none}`), [{ id: 'RegionOne' }]);
  for (const path of [
    'services?type=COMPUTE',
    'users?name=ann&enabled=0',
    'projects?is_domain&name=x',
    'projects?is_domain&tags=x',
  ])
    t.deepEqual(await admin.get(path), [], path);
  await admin.refused('GET groups?limit=1x', /^400 .*'limit': "1x"/);
});

test('a tag has up to 255 characters, and goes without the others', async (t) => {
  const { admin, asAdmin, projectId, url, links } = await openCalls(t);
  const [tags, long] = [`projects/${projectId}/tags`, 'x'.repeat(255)];
  t.is((await asAdmin('PUT', `/v3/${tags}/a%20b`)).headers.get('location'), url(`${tags}/a%20b`));
  await admin(`PUT ${tags}/${long}`);
  for (const tag of [`${long}x`, 'a,b']) await admin.refused(`PUT ${tags}/${tag}`, /^400 .*field tag/);
  await admin(`DELETE ${tags}/${long}`);
  await admin(`PATCH projects/${projectId}`, { project: { options: { immutable: true } } });
  await admin.refused(`DELETE ${tags}`, /^403 Unable to update immutable project/);
  await admin.refused(`DELETE projects/${projectId}`, /^403 Unable to delete immutable project/);
  t.deepEqual(await admin(`GET ${tags}`), { tags: ['a b'], links: links(tags) });
});

test("a domain's configuration is read, merged and removed by group and by option", async (t) => {
  const { admin, said } = await openCalls(t);
  const [at, identity] = ['domains/default/config', { driver: 'sql' }];
  said();
  await admin(`PUT ${at}`, { config: { identity, ldap: { suffix: 'a' } } });
  t.deepEqual(said(), ['domain_config.update default']);
  for (const [part, config, ldap] of [
    ['', { ldap: { user: 'u' } }, { suffix: 'a', user: 'u' }],
    ['/ldap', { ldap: { suffix: 'b' } }, { suffix: 'b', user: 'u' }],
    ['/ldap/user', { user: 'v' }, { suffix: 'b', user: 'v' }],
  ])
    t.deepEqual(await admin(`PATCH ${at}${part}`, { config }), { config: { identity, ldap } });
  for (const [part, config, why] of [
    ['', {}, /^400 .*No options/],
    ...[[], null, 'x'].map((identity) => ['', { identity }, /^400 .*identity is not a group/]),
    ['', { other: {} }, /^403 .*group other is not supported/],
    ['', { security_compliance: { minimum_password_age: -1 } }, /^400 .*: minimum_password_age must/],
    ['', { security_compliance: { unique_last_password_count: 33 } }, /^400 .*: unique_last/],
    ['', { security_compliance: { password_regex: '\\-' } }, /^400 Cannot use the password_regex/],
    ['/ldap', { identity }, /^403 .*must hold the group ldap/],
    ['/ldap/user', { suffix: 'x' }, /^403 .*must hold the option user/],
    ['/ldap/url', { url: 'x' }, /^404 .*domain configuration: ldap\.url\.$/],
    ['/security_compliance', { security_compliance: {} }, /^404 .*: security_compliance\.$/],
  ])
    await admin.refused(`PATCH ${at}${part}`, why, { config });
  await admin.refused('GET domains/config/ldap/x/default', /^403 .*option x in group ldap/);
  await admin.refused('GET domains/none/config', /^404 Could not find domain: none/);
  t.deepEqual(
    [await admin.get(`${at}/identity`), await admin.get(`${at}/ldap/user`)],
    [{ identity }, { user: 'v' }],
  );
  for (const [part, left] of [
    ['ldap/user', { identity, ldap: { suffix: 'b' } }],
    ['identity/driver', { ldap: { suffix: 'b' } }],
  ]) {
    await admin(`DELETE ${at}/${part}`);
    t.deepEqual(await admin.get(at), left);
    await admin.refused(`DELETE ${at}/${part}`, /^404/);
  }
  await admin(`DELETE ${at}/ldap`);
  await admin.refused(`GET ${at}`, /^404 .*any group/);
  t.like(await admin.get('domains/config/default'), {
    identity,
    ldap: { url: 'ldap://localhost', use_tls: false, chase_referrals: false, alias_dereferencing: 'default' },
    security_compliance: { lockout_duration: 1800, change_password_upon_first_use: false },
  });
});

test('the roles that a cloud starts with cannot be renamed or deleted by mistake', async (t) => {
  const { admin } = await openCalls(t);
  for (const name of builtInRoles) {
    await admin.refused(`PATCH roles/${roleId(name)}`, /^403 .*immutable/, { role: { name: 'other' } });
    await admin.refused(`DELETE roles/${roleId(name)}`, /^403 .*immutable/);
  }
});

test("a user's fields that could not take effect are refused", async (t) => {
  const { admin, userId } = await openCalls(t);
  const federated = [{ idp_id: 'sso', protocols: [{ protocol_id: 'openid', unique_id: 'a1' }] }];
  for (const line of ['POST users', `PATCH users/${userId}`]) {
    await admin.refused(line, /^400 .*`federated`/, { user: { name: 'x', federated } });
    await admin.refused(line, /^400 .*is a domain/, { user: { name: 'x', default_project_id: 'default' } });
  }
  await admin('POST users', { user: { name: 'x', federated: [] } });
});
