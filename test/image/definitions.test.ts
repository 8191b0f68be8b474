/** The schemas and metadata definitions from which clients build their models and forms. */
import { execFileSync } from 'node:child_process';
import test from 'ava';
import { metadefSchemas } from '../../agent/image/metadefs/schemas.ts';
import { schemas } from '../../agent/image/schema.ts';
import { lacking, skipIf } from '../skip.ts';
import { admin, day, openScene } from './scene.ts';

const namesWhere = ({ properties }, holds) =>
  Object.keys(properties)
    .filter((name) => holds(properties[name]))
    .join(' ');

test('a schema gives each field a type and a help text, and marks those that only the service sets', (t) => {
  for (const [name, readOnly, nullable] of [
    [
      'image',
      'status checksum os_hash_algo os_hash_value size virtual_size created_at updated_at direct_url self file schema',
      'name checksum os_hash_algo os_hash_value owner size virtual_size container_format disk_format kernel_id ramdisk_id',
    ],
    ['member', 'schema', ''],
    ['task', 'self schema', 'input result expires_at'],
  ]) {
    const [one, text] = [schemas[name], { type: 'string' }];
    const isSound = ({ type, description }) =>
      /^(null,)?(string|integer|boolean|array|object)$/.test(type) && description;
    t.deepEqual([one.name, namesWhere(one, (field) => !isSound(field))], [name, '']);
    t.is(
      namesWhere(one, (field) => field.readOnly),
      readOnly,
    );
    t.is(
      namesWhere(one, ({ type }) => type.includes('null')),
      nullable,
    );
    t.deepEqual(schemas[`${name}s`], {
      name: `${name}s`,
      properties: { [`${name}s`]: { type: 'array', items: one }, first: text, next: text, schema: text },
      links: Object.entries({ first: '{first}', next: '{next}', describedby: '{schema}' }).map(
        ([rel, href]) => ({ rel, href }),
      ),
    });
  }
  for (const [path, listPath, name = path, listName = listPath] of [
    ['namespace', 'namespaces'],
    ['object', 'objects'],
    ['property', 'properties'],
    ['tag', 'tags'],
    ['resource_type', 'resource_types', 'resource_type_association', 'resource_type_associations'],
  ]) {
    const one = metadefSchemas[path];
    t.deepEqual(
      [one.name, namesWhere(one, (field) => field.readOnly && field.type === 'string')],
      [name, 'created_at updated_at self schema'],
    );
    const list = path === 'property' ? { type: 'object' } : { type: 'array', items: one };
    t.deepEqual(metadefSchemas[listPath], { name: listName, properties: { [listName]: list } });
  }
});

test("the schemas have Glance's choices, bounds and links", (t) => {
  for (const [name, field, choices] of [
    ['image', 'status', 'queued,saving,active,killed,deleted,uploading,importing,pending_delete,deactivated'],
    ['image', 'visibility', 'community,public,private,shared'],
    ['image', 'disk_format', ',ami,ari,aki,vhd,vhdx,vmdk,raw,qcow2,vdi,iso,ploop'],
    ['image', 'container_format', ',ami,ari,aki,bare,ovf,ova,docker,compressed'],
    ['member', 'status', 'pending,accepted,rejected'],
    ['task', 'status', 'pending,processing,success,failure'],
    ['task', 'type', 'import,api_image_import'],
  ])
    t.is(schemas[name].properties[field].enum.join(), choices);
  const { properties, additionalProperties, links } = schemas.image;
  t.is(
    namesWhere(schemas.image, ({ maxLength }) => maxLength === 255),
    'name owner',
  );
  t.notRegex('no-uuid', new RegExp(properties.id.pattern));
  t.deepEqual(
    [additionalProperties, properties.tags.items],
    [{ type: 'string' }, { type: 'string', maxLength: 255 }],
  );
  t.deepEqual(properties.locations.items, {
    type: 'object',
    required: ['url', 'metadata'],
    properties: {
      url: { type: 'string' },
      metadata: { type: 'object' },
      validation_data: { type: 'object', writeOnly: true },
    },
  });
  t.is(links.map(({ rel, href }) => rel + href).join(), 'self{self},enclosure{file},describedby{schema}');
});

skipIf(test, lacking('python3-glanceclient'))(
  'the image schema has each field that glanceclient expects',
  (t) => {
    const file = '/usr/lib/python3/dist-packages/glanceclient/v2/image_schema.py';
    const script = `import json, runpy; print(json.dumps(runpy.run_path('${file}')['_BASE_SCHEMA']))`;
    const { properties } = JSON.parse(execFileSync('/usr/bin/python3', ['-c', script], { encoding: 'utf8' }));
    // The client adds a field that is not a base one, and replaces the others.
    const kindOf = (field) => field && { isAdded: field.is_base === false };
    for (const [name, field] of Object.entries(properties))
      t.deepEqual(kindOf(schemas.image.properties[name]), kindOf(field), name);
  },
);

const all = '/metadefs/namespaces';
const path = `${all}/n`;
const times = (created, updated) => ({ created_at: day(created), updated_at: day(updated) });

test('a namespace is private by default, and an update replaces its attributes but not its owner', async (t) => {
  const { ok, get, refuses, goToDay, lastEvent, journal } = await openScene(t);
  const texts = { namespace: 'n', display_name: 'N', description: 'D' };
  const plain = {
    namespace: 'n',
    visibility: 'private',
    protected: false,
    owner: 'p-admin',
    self: `/v2${path}`,
    schema: '/v2/schemas/metadefs/namespace',
  };
  t.deepEqual(await ok('POST', all, texts, admin), { ...plain, ...texts, ...times(1, 1) });
  t.deepEqual(lastEvent(), { action: 'image.metadefs.create' });
  goToDay(2);
  const resource_type_associations = [{ name: 'X' }, { name: 'OS::Nova::Server' }];
  await ok('POST', all, { namespace: 'b', owner: 'p1', resource_type_associations }, admin);
  await ok('POST', all, { namespace: 'a', visibility: 'public' }, admin);
  t.deepEqual(await ok('PUT', path, { namespace: 'n' }, admin), { ...plain, ...times(1, 2) });
  t.like(journal.events.at(-1), { action: 'image.metadefs.update', target: 'n' });
  for (const [query, names, who] of [
    ['', 'ba'],
    ['', 'ban', admin],
    ['sort_key=namespace&sort_dir=asc', 'abn', admin],
    ['visibility=public', 'a'],
    ['visibility=private', 'b'],
    ['resource_types=Y,X', 'b'],
  ])
    t.is(
      (await get(`${all}?${query}`, who)).namespaces.map(({ namespace }) => namespace).join(''),
      names,
      query,
    );
  t.like(await get(`${all}?limit=2`, admin), {
    next: `/v2${all}?limit=2&marker=a`,
    schema: `/v2/schemas${all}`,
  });
  t.like(await get(`${all}?marker=b`), { first: `/v2${all}`, next: undefined });
  await refuses('400 Invalid visibility', 'GET', `${all}?visibility=shared`);
  await refuses('400 Invalid marker: x', 'GET', `${all}?marker=x`);
  await refuses('400 one of created_at, updated_at', 'GET', `${all}?sort_key=x`);
  t.is(
    (await get('/metadefs/resource_types')).resource_types.map(({ name }) => name).join(),
    'OS::Glance::Image,OS::Cinder::Volume,OS::Nova::Server,OS::Nova::Flavor,OS::Nova::Aggregate,X',
  );
});

test("a namespace's items are added, renamed, listed, and deleted singly or together", async (t) => {
  const { ok, get, refuses, goToDay } = await openScene(t);
  const send = (method, below, json?, headers?) => ok(method, path + below, json, { ...admin, headers });
  const cores = { title: 'Cores', type: 'integer' };
  const bare = await ok('POST', all, { namespace: 'n', visibility: 'public' }, admin);
  await send('POST', '/objects', { name: 'old' });
  await send('POST', '/properties', { name: 'old', ...cores });
  await send('POST', '/resource_types', { name: 'X', prefix: null });
  t.deepEqual(await send('POST', '/tags/a'), { name: 'a', ...times(1, 1) });
  goToDay(2);
  const object = {
    name: 'o',
    ...times(1, 2),
    self: `/v2${path}/objects/o`,
    schema: '/v2/schemas/metadefs/object',
  };
  t.deepEqual(await send('PUT', '/objects/old', { name: 'o', description: null }), object);
  t.deepEqual(await send('GET', '/objects/o'), object);
  t.deepEqual(await send('GET', '/objects'), { objects: [object], schema: '/v2/schemas/metadefs/objects' });
  t.deepEqual(await send('PUT', '/properties/old', { name: 'cores', ...cores }), { name: 'cores', ...cores });
  t.deepEqual(await send('GET', '/properties'), { properties: { cores } });
  const associations = { resource_type_associations: [{ name: 'X', ...times(1, 1) }] };
  t.deepEqual(await send('GET', '/resource_types'), associations);
  t.deepEqual(await get(path), {
    ...bare,
    ...associations,
    properties: { cores },
    objects: [{ ...object, properties: {} }],
    tags: [{ name: 'a' }],
  });
  for (const [name, append, names] of [
    ['b', 'True', 'b,a'],
    ['c', 'False', 'c'],
  ]) {
    t.deepEqual(await send('POST', '/tags', { tags: [{ name }] }, { 'X-OpenStack-Append': append }), {
      tags: [{ name, ...times(2, 2) }],
    });
    t.is((await send('GET', '/tags')).tags.map((tag) => tag.name).join(), names);
  }
  t.deepEqual(await send('GET', '/tags?marker=c'), { tags: [] });
  await refuses('400 the tag', 'POST', `${path}/tags/${'x'.repeat(81)}`, undefined, admin);
  for (const below of ['/tags', '/objects/o', '/properties', '/resource_types/X'])
    await send('DELETE', below);
  t.deepEqual(await get(path), bare);
});
