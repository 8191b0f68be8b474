/** Network v2.0 (OpenStack Neutron). */
import { Type } from 'typebox';
import { ExtraRoutes, type ResourceKind, RouterInterface, Tags } from './network/bodies.ts';
import type { Method, PolicyName, Route } from './route.ts';

/**
 * `{"port": {...}}` or `{"ports": [...]}`. Neutron also takes numbers and booleans as strings, so the handler converts
 * the content before it checks it against `network/bodies.ts`.
 */
const Envelope = Type.Record(Type.String(), Type.Unknown());

const statusOf: Partial<Record<Method, number>> = { POST: 201, DELETE: 204 };

const v2 = (
  name: string,
  method: Method,
  path: string,
  policy: PolicyName = method === 'GET' ? 'project' : 'member',
): Route => ({
  api: 'network',
  name,
  method,
  path: `/v2.0${path}`,
  policy,
  status: statusOf[method] ?? 200,
});

export const collectionPath = (kind: string): string => `/${kind.replaceAll('_', '-')}s`;

/** The routes that every kind of resource has. */
export const resourceRoutes = (kind: ResourceKind) => {
  const title = kind.replaceAll(/(?:^|_)(.)/g, (_, letter: string) => letter.toUpperCase());
  const all = collectionPath(kind);
  const one = `${all}/:id`;
  return {
    list: v2(`list${title}s`, 'GET', all),
    create: { ...v2(`create${title}`, 'POST', all), body: Envelope },
    show: v2(`show${title}`, 'GET', one),
    update: { ...v2(`update${title}`, 'PUT', one), body: Envelope },
    delete: v2(`delete${title}`, 'DELETE', one),
    listTags: v2(`list${title}Tags`, 'GET', `${one}/tags`),
    replaceTags: { ...v2(`replace${title}Tags`, 'PUT', `${one}/tags`), body: Type.Object({ tags: Tags }) },
    deleteTags: v2(`delete${title}Tags`, 'DELETE', `${one}/tags`),
    checkTag: { ...v2(`check${title}Tag`, 'GET', `${one}/tags/:tag`), status: 204 },
    addTag: { ...v2(`add${title}Tag`, 'PUT', `${one}/tags/:tag`), status: 201 },
    deleteTag: v2(`delete${title}Tag`, 'DELETE', `${one}/tags/:tag`),
  };
};

export const networkRoutes = {
  listVersions: { ...v2('listVersions', 'GET', '', 'public'), path: '' },
  showVersion: v2('showVersion', 'GET', '', 'token'),
  listAgents: v2('listAgents', 'GET', '/agents', 'token'),
  listExtensions: v2('listExtensions', 'GET', '/extensions', 'token'),
  showExtension: v2('showExtension', 'GET', '/extensions/:id', 'token'),

  addRouterInterface: {
    ...v2('addRouterInterface', 'PUT', '/routers/:id/add_router_interface'),
    body: RouterInterface,
  },
  removeRouterInterface: {
    ...v2('removeRouterInterface', 'PUT', '/routers/:id/remove_router_interface'),
    body: RouterInterface,
  },
  addExtraRoutes: { ...v2('addExtraRoutes', 'PUT', '/routers/:id/add_extraroutes'), body: ExtraRoutes },
  removeExtraRoutes: {
    ...v2('removeExtraRoutes', 'PUT', '/routers/:id/remove_extraroutes'),
    body: ExtraRoutes,
  },

  listQuotas: v2('listQuotas', 'GET', '/quotas', 'admin'),
  showQuota: v2('showQuota', 'GET', '/quotas/:id', 'token'),
  showDefaultQuota: v2('showDefaultQuota', 'GET', '/quotas/:id/default', 'token'),
  showQuotaDetails: v2('showQuotaDetails', 'GET', '/quotas/:id/details', 'token'),
  showQuotaDetailsJson: v2('showQuotaDetailsJson', 'GET', '/quotas/:id/details.json', 'token'),
  updateQuota: { ...v2('updateQuota', 'PUT', '/quotas/:id', 'admin'), body: Envelope },
  resetQuota: v2('resetQuota', 'DELETE', '/quotas/:id', 'admin'),

  allocateTopology: v2('allocateTopology', 'GET', '/auto-allocated-topology/:id', 'member'),
  deleteTopology: v2('deleteTopology', 'DELETE', '/auto-allocated-topology/:id'),
};
