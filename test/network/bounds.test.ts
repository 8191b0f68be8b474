/** What one project can create, and what its records cost the others. */
import test from 'ava';
import { createBodies } from '../../proto/rest/network/bodies.ts';
import { startNetworkApi } from './serve.ts';

test('network quotas: every kind of resource has a limit by default', async (t) => {
  const { call } = await startNetworkApi(t);
  const { quota } = (await call('GET', '/quotas/a')).body;
  for (const kind of Object.keys(createBodies)) t.true(quota[kind] > 0, kind);
});

test('network quotas: subnet pools are counted, refused over the limit, and given back', async (t) => {
  const { call, create } = await startNetworkApi(t);
  const subnetpool = { prefixes: ['10.0.0.0/16'] };
  await call('PUT', '/quotas/a', { quota: { subnetpool: 2 } }, 'admin');
  const { id } = await create('subnetpool', subnetpool);
  const refused = await call('POST', '/subnetpools', { subnetpools: [subnetpool, subnetpool] });
  t.like(refused, { status: 409, body: { NeutronError: { type: 'OverQuota' } } });
  t.like((await call('GET', '/quotas/a/details')).body.quota.subnetpool, { limit: 2, used: 1 });
  await call('DELETE', `/subnetpools/${id}`);
  t.is((await call('POST', '/subnetpools', { subnetpools: [subnetpool, subnetpool] })).status, 201);
});
