/** The calls whose path names a project: quotas and the auto-allocated topology. */
import { Quota } from '../../../proto/rest/network/bodies.ts';
import { networkRoutes as routes } from '../../../proto/rest/network.ts';
import { quotaUsageOf } from '../../table/transaction/usage.ts';
import { forbidden } from '../errors.ts';
import { owns } from '../model/access.ts';
import { defaultLimits, limitsOf, listQuotas, resetLimits, updateQuota } from '../model/quotas.ts';
import { deleteAutoTopology, ensureAutoTopology } from '../resources/auto-topology.ts';
import { bodyChecker, unwrap } from './body.ts';
import type { Serve } from './context.ts';

const checkQuota = bodyChecker(Quota, 'quota');

export const serveProjects = (serve: Serve): void => {
  const serveOwn: Serve = (route, handler) =>
    serve(route, (call) => {
      if (!owns(call.caller, { projectId: call.id }))
        throw forbidden('Only an administrator may do this for another project.');
      return handler(call);
    });

  serve(routes.listQuotas, async ({ store }) => {
    const changed = await listQuotas(store.reader());
    const quotas = changed.map(({ projectId, limits }) => ({
      ...defaultLimits,
      ...limits,
      project_id: projectId,
      tenant_id: projectId,
    }));
    return { body: { quotas } };
  });
  serveOwn(routes.showQuota, async ({ store, id }) => ({
    body: { quota: await limitsOf(store.reader(), id) },
  }));
  serveOwn(routes.showDefaultQuota, async () => ({ body: { quota: defaultLimits } }));
  for (const route of [routes.showQuotaDetails, routes.showQuotaDetailsJson])
    serveOwn(route, async ({ store, id }) => {
      const reader = store.reader();
      const details = Object.entries(await limitsOf(reader, id)).map(async ([kind, limit]) => [
        kind,
        { limit, used: await quotaUsageOf(reader, id, kind), reserved: 0 },
      ]);
      return { body: { quota: Object.fromEntries(await Promise.all(details)) } };
    });
  serve(routes.updateQuota, async ({ store, id, body, record }) => {
    const limits = checkQuota(unwrap(body, 'quota'));
    const quota = await store.transact(id, (tx) => updateQuota(tx, id, limits));
    record('network_quota.update', id);
    return { body: { quota } };
  });
  serve(routes.resetQuota, async ({ store, id, record }) => {
    await store.transact(id, async (tx) => resetLimits(tx, id));
    record('network_quota.delete', id);
    return {};
  });

  serveOwn(routes.allocateTopology, async ({ store, id, query }) => {
    // A dry run asks whether the operator has set up what is needed, and here nothing is needed.
    const isDryRun = query.getAll('fields').includes('dry-run');
    const networkId = isDryRun
      ? 'dry-run=pass'
      : await store.transact(id, (tx) => ensureAutoTopology(tx, id));
    const topology = { id: networkId, project_id: id, tenant_id: id, ...(isDryRun && { 'dry-run': 'pass' }) };
    return { body: { auto_allocated_topology: topology } };
  });
  serveOwn(routes.deleteTopology, async ({ store, id, record }) => {
    await store.transact(id, (tx) => deleteAutoTopology(tx, id));
    record('auto_allocated_topology.delete', id);
    return {};
  });
};
