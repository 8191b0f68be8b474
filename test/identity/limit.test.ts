import test from 'ava';
import { imageServiceId } from '../../agent/identity/unified-limits.ts';
import type { Tables } from '../../agent/table/port.ts';
import { fakeTables } from '../fake/tables.ts';
import { hookedTables } from './hooked-tables.ts';
import { addMember, itemsOf, openHost } from './world.ts';

const open = async (t: Parameters<typeof openHost>[0], tables?: Tables) => {
  const opened = await openHost(t, {}, tables);
  const { asAdmin } = opened;
  const { projectId } = await addMember(opened, 'ann');
  const made = await asAdmin('POST', '/v3/services', { service: { type: 'dns', name: 'designate' } });
  const service = String(made.body.service?.id);
  const register = (...asked: object[]) =>
    asAdmin('POST', '/v3/registered_limits', {
      registered_limits: asked.map((one) => ({ service_id: service, default_limit: 5, ...one })),
    });
  const limit = (...asked: object[]) =>
    asAdmin('POST', '/v3/limits', {
      limits: asked.map((one) => ({
        ...{ service_id: service, project_id: projectId, resource_name: 'zones', resource_limit: 9 },
        ...one,
      })),
    });
  const names = async (many = 'registered_limits') => {
    const { body } = await asAdmin('GET', `/v3/${many}`);
    return itemsOf<{ resource_name: string }>(body[many]).map(({ resource_name }) => resource_name);
  };
  return { ...opened, service, projectId, register, limit, names };
};

/** One thing that happens right before the next call of the table. */
const between = (table: string, verb: string) => {
  let meanwhile: (() => Promise<unknown>) | undefined;
  const tables = hookedTables(fakeTables(), async (call) => {
    const first = call.table === table && call.verb === verb ? meanwhile : undefined;
    if (first) meanwhile = undefined;
    await first?.();
    return undefined;
  });
  const once = (work: () => Promise<unknown>): void => {
    meanwhile = work;
  };
  return { tables, once };
};

test('limits: one registers for everybody, one is for a project, and neither stands twice', async (t) => {
  const { register, limit, names, asAdmin } = await open(t);
  t.is((await limit({})).status, 400, 'nothing is registered');
  const [zones] = itemsOf((await register({ resource_name: 'zones' })).body.registered_limits);
  t.is((await register({ resource_name: 'records' }, { resource_name: 'zones' })).status, 409);
  t.deepEqual(await names(), ['zones'], 'all of a request or none');
  t.is((await limit({})).status, 201);
  t.is((await limit({ domain_id: 'default', project_id: null }, {})).status, 409);
  t.deepEqual(await names('limits'), ['zones'], 'all of a request or none');
  t.is((await limit({ domain_id: 'default' })).status, 400, 'for a project and a domain');
  t.is((await limit({ project_id: 'missing' })).status, 400);

  const path = `/v3/registered_limits/${zones?.id}`;
  t.is((await asAdmin('PATCH', path, { registered_limit: { default_limit: 7 } })).status, 200);
  t.is((await asAdmin('PATCH', path, { registered_limit: { resource_name: 'x' } })).status, 403);
  t.is((await asAdmin('DELETE', path)).status, 403, 'a project has a limit that stands on it');
  const [own] = itemsOf((await asAdmin('GET', '/v3/limits')).body.limits);
  t.is((await asAdmin('DELETE', `/v3/limits/${own?.id}`)).status, 204);
  await register({ resource_name: 'records' });
  t.is((await asAdmin('PATCH', path, { registered_limit: { resource_name: 'records' } })).status, 409);
  t.is((await asAdmin('DELETE', path)).status, 204);
  t.deepEqual(await names(), ['records']);
});

test('limits: of two changes at once neither undoes the other', async (t) => {
  const { tables, once } = between('identity.registered-limit', 'change');
  const { register, asAdmin } = await open(t, tables);
  const [zones] = itemsOf((await register({ resource_name: 'zones' })).body.registered_limits);
  const path = `/v3/registered_limits/${zones?.id}`;
  const change = (registered_limit: object) => asAdmin('PATCH', path, { registered_limit });
  once(() => change({ default_limit: 7 }));
  await change({ description: 'of names' });
  t.like((await asAdmin('GET', path)).body.registered_limit, { default_limit: 7, description: 'of names' });
});

test('limits: one that is made while its registered limit goes keeps it, or is not made', async (t) => {
  const removal = between('identity.registered-limit', 'change');
  const kept = await open(t, removal.tables);
  const [zones] = itemsOf((await kept.register({ resource_name: 'zones' })).body.registered_limits);
  const path = `/v3/registered_limits/${zones?.id}`;
  removal.once(() => kept.limit({}));
  t.is((await kept.asAdmin('DELETE', path)).status, 403, 'it was seen by the second look');
  t.deepEqual([await kept.names(), await kept.names('limits')], [['zones'], ['zones']]);
  await kept.asAdmin(
    'DELETE',
    `/v3/limits/${itemsOf((await kept.asAdmin('GET', '/v3/limits')).body.limits)[0]?.id}`,
  );
  const renamed = { registered_limit: { resource_name: 'records' } };
  removal.once(async () => {
    await kept.asAdmin('PATCH', path, { registered_limit: { default_limit: 7 } });
    await kept.limit({});
  });
  t.is((await kept.asAdmin('PATCH', path, renamed)).status, 403);
  t.like(
    (await kept.asAdmin('GET', path)).body.registered_limit,
    { default_limit: 7 },
    'nor is a change undone',
  );
  t.deepEqual(await kept.names(), ['zones']);

  const making = between('identity.limit', 'change');
  const gone = await open(t, making.tables);
  const [other] = itemsOf((await gone.register({ resource_name: 'zones' })).body.registered_limits);
  making.once(async () =>
    t.is((await gone.asAdmin('DELETE', `/v3/registered_limits/${other?.id}`)).status, 204),
  );
  t.is((await gone.limit({})).status, 400);
  t.deepEqual([await gone.names(), await gone.names('limits')], [[], []]);
});

test('limits: none for services that would not hold anybody to them', async (t) => {
  const { asAdmin, register } = await open(t);
  const own = itemsOf<{ id: string; name: string }>((await asAdmin('GET', '/v3/services')).body.services);
  const compute = own.find(({ name }) => name !== 'designate')?.id;
  t.is((await register({ resource_name: 'servers', service_id: compute })).status, 403);
  t.is((await register({ resource_name: 'servers', service_id: 'missing' })).status, 400);
  t.is((await register({ resource_name: 'zones', region_id: 'nowhere' })).status, 400);
});

test('limits: a project sees its own, and they go with it and with their service', async (t) => {
  const { host, asAdmin, register, limit, names, service, projectId } = await open(t);
  const other = await asAdmin('POST', '/v3/projects', { project: { name: 'other' } });
  await register({ resource_name: 'zones' });
  const made = itemsOf<{ id: string }>(
    (await limit({}, { project_id: String(other.body.project?.id) })).body.limits,
  );
  const token = await host.login('ann', 'secret', 'ann-project');
  const seen = itemsOf((await host.call('GET', '/v3/limits', { token })).body.limits);
  t.like(seen, [{ project_id: projectId, resource_limit: 9 }]);
  const statuses = made.map(async ({ id }) => (await host.call('GET', `/v3/limits/${id}`, { token })).status);
  t.deepEqual(await Promise.all(statuses), [200, 403]);
  t.is((await names('limits')).length, 2);
  await asAdmin('DELETE', `/v3/projects/${other.body.project?.id}`);
  t.is((await names('limits')).length, 1);
  await asAdmin('DELETE', `/v3/services/${service}`);
  t.deepEqual([await names(), await names('limits')], [[], []]);
});

test("limits: deleting a service leaves another's, and a region with one cannot be deleted", async (t) => {
  const { asAdmin, service, register, limit, names } = await open(t);
  const other = await asAdmin('POST', '/v3/services', { service: { type: 'queue' } });
  const its = { service_id: other.body.service?.id, resource_name: 'queues' };
  await asAdmin('PUT', '/v3/regions/north', { region: {} });
  await register({ resource_name: 'zones', region_id: 'north' }, its);
  await limit({ region_id: 'north' }, its);
  t.is((await asAdmin('DELETE', '/v3/regions/north')).status, 403);
  await asAdmin('DELETE', `/v3/services/${service}`);
  t.deepEqual([await names(), await names('limits')], [['queues'], ['queues']]);
  t.is((await asAdmin('DELETE', '/v3/regions/north')).status, 204);
});

for (const kind of ['project', 'domain'])
  test(`limits: that of a ${kind} keeps its registered limit only until the ${kind} is deleted`, async (t) => {
    const { asAdmin, register, limit } = await open(t);
    const [registered] = itemsOf((await register({ resource_name: 'zones' })).body.registered_limits);
    const { body } = await asAdmin('POST', `/v3/${kind}s`, { [kind]: { name: 'other', enabled: false } });
    await limit({ project_id: undefined, [`${kind}_id`]: body[kind]?.id });
    t.is((await asAdmin('DELETE', `/v3/registered_limits/${registered?.id}`)).status, 403);
    await asAdmin('DELETE', `/v3/${kind}s/${body[kind]?.id}`);
    t.is((await asAdmin('DELETE', `/v3/registered_limits/${registered?.id}`)).status, 204);
  });

test('limits: a fork has no room for images where its original has a limit', async (t) => {
  const { register, limit, projectId, host } = await open(t);
  const [count, size] = ['image_count_total', 'image_size_total'].map((resource_name) => ({
    service_id: imageServiceId,
    resource_name,
  }));
  await register({ ...count, default_limit: -1 }, { ...size, default_limit: -1 });
  await limit({ ...count, resource_limit: 3 });
  await host.identity.projectResources.shareQuota('fork', projectId);
  t.deepEqual(await host.identity.imageLimitsOf('fork'), { image_count_total: 0 });
});
