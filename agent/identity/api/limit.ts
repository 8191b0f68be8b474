/** `/v3/limits`: what single projects and domains may have of the Image service, or of one that operators added. */
import { identityRoutes } from '../../../proto/rest/identity.ts';
import { mapLimit } from '../../base/map-limit.ts';
import { isAdmin, isSystemReader, type Principal, principalOf } from '../../http/port.ts';
import type { IdentityContext } from '../context.ts';
import { badRequest, forbidden, notFound } from '../error.ts';
import { readsMax } from '../limits.ts';
import { boundDomain } from '../policy.ts';
import {
  domainOf,
  imageServiceId,
  isSameResource,
  type LimitRow,
  limitIdOf,
  type Resource,
} from '../unified-limits.ts';
import { type Filters, listed, matches } from './list-dialect.ts';
import { duplicate, resourceFilters, resourceOf, showResource } from './registered-limit.ts';
import { selfOf } from './render.ts';

const show = (origin: string, { id, owner, resource, amount, description }: LimitRow) => ({
  ...{ id, ...showResource(resource), resource_limit: amount, description },
  project_id: owner.kind === 'project' ? owner.id : null,
  domain_id: owner.kind === 'domain' ? owner.id : null,
  ...selfOf(origin, `limits/${id}`),
});

const filters: Filters<'limit', LimitRow> = {
  ...resourceFilters,
  project_id: ({ owner }) => (owner.kind === 'project' ? owner.id : null),
  domain_id: ({ owner }) => (owner.kind === 'domain' ? owner.id : null),
};

export const serveLimit = (context: IdentityContext): void => {
  const { http, directory, store } = context;
  const { unified } = store;
  const { limit } = identityRoutes;

  /** Of the own project or domain, and of all for those who look after the cloud. */
  const maySee = async (caller: Principal, { owner }: LimitRow): Promise<boolean> => {
    if (isAdmin(caller) || isSystemReader(caller)) return true;
    const { scope } = caller;
    if (scope.kind === 'project') return owner.kind === 'project' && owner.id === scope.id;
    const domain = boundDomain(caller);
    return domain !== undefined && (await domainOf(directory, owner)) === domain;
  };
  const limitAt = async (id: string): Promise<LimitRow> => {
    const row = await unified.limits.get(id);
    if (!row || (await domainOf(directory, row.owner)) === undefined) throw notFound('limit', id);
    return row;
  };

  /** One project's limits are found by their ids, without reading those of the others. */
  const candidates = async (caller: Principal, query: URLSearchParams): Promise<readonly LimitRow[]> => {
    const seesOnlyOwn = !isAdmin(caller) && !isSystemReader(caller);
    const id = seesOnlyOwn && caller.scope.kind === 'project' ? caller.scope.id : query.get('project_id');
    if (!id) return unified.limits.list();
    const ids = (await unified.registered()).map(({ resource }) =>
      limitIdOf({ kind: 'project', id }, resource),
    );
    return (await mapLimit(ids.sort(), readsMax, unified.limits.get)).filter((row) => row !== undefined);
  };

  const mustBeRegistered = async (resources: readonly Resource[]): Promise<void> => {
    const known = await unified.registered();
    for (const resource of resources)
      if (!known.some((one) => isSameResource(one.resource, resource)))
        throw badRequest('Unable to create a limit that has no corresponding registered limit.');
  };

  http.serve(limit.model, async () => ({
    body: {
      model: {
        name: 'flat',
        description: 'Limit enforcement and validation does not take project hierarchy into consideration.',
      },
    },
  }));
  http.serve(limit.list, async (request) => {
    const { origin, query } = request;
    const rows = (await candidates(principalOf(request), query)).filter(matches(query, filters));
    const seen = await mapLimit(
      rows,
      readsMax,
      async (row) =>
        (await domainOf(directory, row.owner)) !== undefined && (await maySee(principalOf(request), row)),
    );
    const left = rows.filter((_, i) => seen[i]);
    return {
      body: listed(request, { key: 'limits', path: 'limits' }, left, (row) => show(origin, row)),
    };
  });
  http.serve(limit.show, async (request) => {
    const row = await limitAt(request.params.limitId ?? '');
    if (!(await maySee(principalOf(request), row))) throw forbidden('identity:get_limit');
    return { body: { limit: show(request.origin, row) } };
  });
  http.serve(limit.create, async (request) => {
    const resources = request.body.limits.map(resourceOf);
    await mustBeRegistered(resources);
    const rows = request.body.limits.map((asked): LimitRow => {
      const { project_id: project, domain_id: domain } = asked;
      if ((project == null) === (domain == null))
        throw badRequest('A limit is for one project_id or one domain_id');
      const owner =
        project == null
          ? { kind: 'domain' as const, id: domain ?? '' }
          : { kind: 'project' as const, id: project };
      const resource = resourceOf(asked);
      if (owner.kind === 'domain' && resource.serviceId === imageServiceId)
        throw badRequest('The limits of the Image service are for projects, not domains');
      return {
        ...{ id: limitIdOf(owner, resource), owner, resource },
        ...{ amount: asked.resource_limit, description: asked.description ?? null },
      };
    });
    for (const { owner } of rows)
      if ((await domainOf(directory, owner)) === undefined)
        throw badRequest(`Could not find ${owner.kind}: ${owner.id}.`);
    await request.journaled('limit.create', rows.map(({ id }) => id).join(), async () => {
      const made: string[] = [];
      try {
        for (const row of rows) {
          if (!(await unified.limits.create(row))) throw duplicate('limit', row.resource);
          made.push(row.id);
        }
        // Somebody may have taken it away meanwhile, in sight of no limit.
        await mustBeRegistered(resources);
      } catch (thrown) {
        // All of them or none.
        await mapLimit(made, readsMax, unified.limits.delete);
        throw thrown;
      }
    });
    return { body: { limits: rows.map((row) => show(request.origin, row)) } };
  });
  http.serve(limit.update, async (request) => {
    const { limitId = '' } = request.params;
    const asked = request.body.limit;
    await limitAt(limitId);
    const row = await request.journaled('limit.update', limitId, () =>
      unified.limits.change(limitId, (present) => ({
        ...present,
        amount: asked.resource_limit ?? present.amount,
        description: asked.description === undefined ? present.description : asked.description,
      })),
    );
    return { body: { limit: show(request.origin, row) } };
  });
  http.serve(limit.remove, async (request) => {
    const { limitId = '' } = request.params;
    await request.journaled('limit.delete', limitId, () => unified.limits.delete(limitId));
    return {};
  });
};
