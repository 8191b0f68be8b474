/** `/v3/registered_limits`. Of shoal's own services only Image holds projects to them, so there are none for the others. */
import { newHexId } from '../../../proto/ids.ts';
import { identityRoutes } from '../../../proto/rest/identity.ts';
import { imageLimitNames } from '../../../proto/rest/image-limits.ts';
import type { IdentityContext } from '../context.ts';
import { badRequest, conflict, forbidden, notFound } from '../error.ts';
import { registeredLimitsMax } from '../limits.ts';
import {
  domainOf,
  imageServiceId,
  isSameResource,
  type RegisteredLimitRow,
  type Resource,
} from '../unified-limits.ts';
import { type Filters, listed, matches } from './list-dialect.ts';
import { selfOf } from './render.ts';

/** What a limit is about, as requests have it. */
export const resourceOf = ({
  service_id,
  region_id = null,
  resource_name,
}: {
  readonly service_id: string;
  readonly region_id?: string | null;
  readonly resource_name: string;
}): Resource => ({ serviceId: service_id, regionId: region_id, name: resource_name });

export const showResource = ({ serviceId, regionId, name }: Resource) => ({
  service_id: serviceId,
  region_id: regionId,
  resource_name: name,
});

export const resourceFilters: Filters<'registered_limit', Pick<RegisteredLimitRow, 'resource'>> = {
  service_id: ({ resource }) => resource.serviceId,
  region_id: ({ resource }) => resource.regionId,
  resource_name: ({ resource }) => resource.name,
};

export const duplicate = (kind: string, { name }: Resource) => conflict(kind, `Duplicate entry for ${name}`);

const show = (origin: string, { id, resource, amount, description }: RegisteredLimitRow) => ({
  ...{ id, ...showResource(resource), default_limit: amount, description },
  ...selfOf(origin, `registered_limits/${id}`),
});

export const serveRegisteredLimit = (context: IdentityContext): void => {
  const { http, directory, store, catalog } = context;
  const { unified } = store;
  const { registeredLimit } = identityRoutes;

  /** Throws BAD_REQUEST, and FORBIDDEN for what nobody would be held to. */
  const mustBeLimitable = async (origin: string, { serviceId, regionId, name }: Resource): Promise<void> => {
    const own = catalog.builtIn(origin);
    if (serviceId === imageServiceId) {
      if (imageLimitNames.includes(name) && (regionId === null || regionId === own.region.id)) return;
      throw forbidden(
        `identity:create_registered_limits, the Image service has only ${imageLimitNames.join(' and ')}, in region ${own.region.id}`,
      );
    }
    if (own.services.some(({ id }) => id === serviceId))
      throw forbidden(
        `identity:create_registered_limits, service ${serviceId} is built in and does not use registered limits`,
      );
    if (!(await store.services.get(serviceId))) throw badRequest(`Could not find service: ${serviceId}.`);
    if (regionId !== null && regionId !== own.region.id && !(await store.regions.get(regionId)))
      throw badRequest(`Could not find region: ${regionId}.`);
  };
  const isUsed = async ({ resource }: RegisteredLimitRow): Promise<boolean> => {
    for (const one of await unified.limits.list())
      if (isSameResource(one.resource, resource) && (await domainOf(directory, one.owner))) return true;
    return false;
  };
  const inUse = (id: string) =>
    forbidden(`update or delete registered limit ${id}, project limits depend on it`);
  /**
   * A change after which nobody may have a limit on what `before` was about. Whoever makes one at the same time looks again after
   * it (`limit.ts`) and sees that this is gone, or is seen by the second look here.
   */
  const vacate = async (
    before: RegisteredLimitRow,
    next: Parameters<typeof unified.register>[0],
  ): Promise<void> => {
    if (await isUsed(before)) throw inUse(before.id);
    // Somebody else may have changed another part of it since.
    let replaced = before;
    await unified.register((present) => {
      replaced = present.find(({ id }) => id === before.id) ?? before;
      return next(present);
    });
    if (!(await isUsed(replaced))) return;
    await unified.register((present) => {
      const others = present.filter(({ id }) => id !== before.id);
      return others.some((one) => isSameResource(one.resource, replaced.resource))
        ? present
        : [...others, replaced];
    });
    throw inUse(before.id);
  };
  const registeredAt = async (id: string): Promise<RegisteredLimitRow> => {
    const row = (await unified.registered()).find((one) => one.id === id);
    if (!row) throw notFound('registered limit', id);
    return row;
  };

  http.serve(registeredLimit.list, async (request) => {
    const { origin, query } = request;
    const rows = (await unified.registered()).filter(matches(query, resourceFilters));
    const at = { key: 'registered_limits', path: 'registered_limits' } as const;
    return { body: listed(request, at, rows, (row) => show(origin, row)) };
  });
  http.serve(registeredLimit.show, async ({ origin, params: { registeredLimitId = '' } }) => ({
    body: { registered_limit: show(origin, await registeredAt(registeredLimitId)) },
  }));
  http.serve(registeredLimit.create, async (request) => {
    const { origin } = request;
    const rows = request.body.registered_limits.map((asked) => ({
      id: newHexId(),
      resource: resourceOf(asked),
      amount: asked.default_limit,
      description: asked.description ?? null,
    }));
    for (const { resource } of rows) await mustBeLimitable(origin, resource);
    await request.journaled('registered_limit.create', rows.map(({ id }) => id).join(), () =>
      unified.register((present) => {
        const all = [...present];
        for (const row of rows) {
          if (all.some((one) => isSameResource(one.resource, row.resource)))
            throw duplicate('registered_limit', row.resource);
          all.push(row);
        }
        if (all.length <= registeredLimitsMax) return all;
        throw forbidden(`identity:create_registered_limits, at most ${registeredLimitsMax} are allowed`);
      }),
    );
    return { body: { registered_limits: rows.map((row) => show(origin, row)) } };
  });
  http.serve(registeredLimit.update, async (request) => {
    const { registeredLimitId: id = '' } = request.params;
    const asked = request.body.registered_limit;
    const changed = (present: RegisteredLimitRow): RegisteredLimitRow => ({
      id,
      resource: resourceOf({ ...showResource(present.resource), ...asked }),
      amount: asked.default_limit ?? present.amount,
      description: asked.description === undefined ? present.description : asked.description,
    });
    const before = await registeredAt(id);
    let row = changed(before);
    const isMoved = !isSameResource(row.resource, before.resource);
    if (isMoved) await mustBeLimitable(request.origin, row.resource);
    const change: typeof unified.register = isMoved ? (next) => vacate(before, next) : unified.register;
    await request.journaled('registered_limit.update', id, () =>
      change((present) => {
        const held = present.find((one) => one.id === id);
        if (!held) throw notFound('registered limit', id);
        // Of what stands now: somebody else may have changed another part of it.
        row = changed(held);
        if (present.some((one) => one.id !== id && isSameResource(one.resource, row.resource)))
          throw duplicate('registered_limit', row.resource);
        return present.map((one) => (one.id === id ? row : one));
      }),
    );
    return { body: { registered_limit: show(request.origin, row) } };
  });
  http.serve(registeredLimit.remove, async (request) => {
    const { registeredLimitId: id = '' } = request.params;
    const before = await registeredAt(id);
    await request.journaled('registered_limit.delete', id, () =>
      vacate(before, (present) => present.filter((one) => one.id !== id)),
    );
    return {};
  });
};
