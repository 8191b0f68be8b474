import test from 'ava';
import { serveImages } from './serve.ts';

const cores = { title: 'Cores', type: 'integer', minimum: 1 };
const topology = {
  namespace: 'OS::Topology',
  visibility: 'public',
  protected: true,
  resource_type_associations: [
    { name: 'OS::Glance::Image', prefix: 'hw_' },
    { name: 'OS::Nova::Flavor', prefix: 'hw:' },
  ],
  properties: { cores },
  objects: [{ name: 'cpu', required: ['cores'], properties: { cores } }],
};
const path = '/namespaces/OS%3A%3ATopology';

const catalog = async (t) => {
  const { call } = await serveImages(t);
  const admin = async (method, path, json?) =>
    (await call(method, `/v2/metadefs${path}`, { token: 'admin', json })).status;
  t.is(await admin('POST', '/namespaces', topology), 201);
  return { call, admin, read: async (path) => (await call('GET', `/v2/metadefs${path}`)).json() };
};

test("a member reads public definitions with the resource type's prefix, as Horizon does", async (t) => {
  const { admin, read, call } = await catalog(t);
  await admin('POST', '/namespaces', { namespace: 'private' });
  t.is((await read('/namespaces')).namespaces.length, 1);
  t.like((await read('/namespaces?resource_types=OS::Nova::Flavor')).namespaces, [
    { namespace: 'OS::Topology' },
  ]);
  t.deepEqual((await read('/namespaces?resource_types=OS::Nova::Server')).namespaces, []);
  t.like(await read(`${path}?resource_type=OS::Nova::Flavor`), {
    properties: { 'hw:cores': cores },
    objects: [{ required: ['hw:cores'], properties: { 'hw:cores': cores } }],
  });
  t.deepEqual(await read(`${path}/properties/hw_cores?resource_type=OS::Glance::Image`), {
    name: 'cores',
    ...cores,
  });
  t.is((await call('GET', '/v2/metadefs/namespaces/private')).status, 404);
  t.is((await call('POST', '/v2/metadefs/namespaces', { json: { namespace: 'mine' } })).status, 403);
});

test('an admin changes definitions, names stay unique, and a protected namespace loses nothing', async (t) => {
  const { admin, read } = await catalog(t);
  t.is(await admin('POST', '/namespaces', topology), 409);
  t.is(await admin('POST', `${path}/properties`, { name: 'cores', ...cores }), 409);
  t.is(await admin('POST', `${path}/properties`, { name: 'untyped' }), 400);
  t.is(
    await admin('POST', `${path}/objects`, {
      name: 'big',
      properties: { a: { ...cores, title: 'x'.repeat(600_000) } },
    }),
    413,
  );
  t.is(await admin('PUT', `${path}/properties/cores`, { name: 'threads', ...cores }), 200);
  t.is(await admin('POST', `${path}/tags`, { tags: [{ name: 'a' }] }), 201);
  t.is(await admin('POST', `${path}/tags/b`), 201);
  for (const item of ['', '/tags/a', '/objects']) t.is(await admin('DELETE', path + item), 403);

  t.is(await admin('PUT', path, { namespace: 'renamed', visibility: 'public' }), 200);
  t.is(await admin('DELETE', '/namespaces/renamed/tags/a'), 204);
  t.like(await read('/namespaces/renamed'), { properties: { threads: cores }, tags: [{ name: 'b' }] });
  t.deepEqual([await admin('DELETE', '/namespaces/renamed'), await admin('GET', path)], [204, 404]);
});
