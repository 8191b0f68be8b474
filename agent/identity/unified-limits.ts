/**
 * Keystone's unified limits: the Image service and services that operators add ask here how much of something a project may have (oslo.limit).
 *
 *     registered limit   (service, region, resource) -> how much everybody may have
 *     limit              the same, and a project or domain -> how much that one may have instead
 *
 * All registered ones are one register, so no two are about the same. A limit's id follows from what it is about, so one register
 * decides about it as well.
 */
import { hash } from 'node:crypto';
import { mapLimit } from '../base/map-limit.ts';
import type { Registers, Tables } from '../table/port.ts';
import { builtInServiceId } from './built-in.ts';
import { type Collection, openCollection } from './collection.ts';
import type { Directory } from './directory.ts';
import { readsMax } from './limits.ts';

export interface Resource {
  readonly serviceId: string;
  /** null: in all regions. */
  readonly regionId: string | null;
  readonly name: string;
}
export interface RegisteredLimitRow {
  readonly id: string;
  readonly resource: Resource;
  /** -1: as much as there is. */
  readonly amount: number;
  readonly description: string | null;
}
export interface LimitRow extends RegisteredLimitRow {
  readonly owner: { readonly kind: 'project' | 'domain'; readonly id: string };
}

type Registered = readonly RegisteredLimitRow[];

export interface UnifiedLimits {
  readonly limits: Collection<LimitRow>;
  /** Without those of a service that is gone. */
  registered(): Promise<Registered>;
  /** What a project may have of the Image service, by resource name. Of several limits on a resource the lowest counts. */
  imageLimitsOf(projectId: string): Promise<Record<string, number>>;
  /** Sets those of a project's image limits to 0 that its payer has. */
  closeImages(projectId: string, payerId: string): Promise<void>;
  /** Deletes the limits and the registered limits of a service that was deleted. */
  forgetService(serviceId: string): Promise<void>;
  /** Throws what `next` throws. */
  register(next: (present: Registered) => Registered): Promise<void>;
}

export const isSameResource = (a: Resource, b: Resource): boolean =>
  a.serviceId === b.serviceId && a.regionId === b.regionId && a.name === b.name;

export const limitIdOf = ({ kind, id }: LimitRow['owner'], { serviceId, regionId, name }: Resource): string =>
  hash('sha256', JSON.stringify([kind, id, serviceId, regionId, name]), 'hex').slice(0, 32);

/** Undefined: the owner is gone, and the limit with it. */
export const domainOf = async (
  directory: Directory,
  { kind, id }: LimitRow['owner'],
): Promise<string | undefined> =>
  kind === 'project' ? (await directory.project(id))?.domainId : (await directory.domain(id))?.id;

/** The only built-in service that has limits. */
export const imageServiceId = builtInServiceId('image');

const key = 'all';

export const openUnifiedLimits = ({
  tables,
  services,
}: {
  readonly tables: Tables;
  readonly services: Pick<Collection<{ readonly id: string }>, 'list'>;
}): UnifiedLimits => {
  const rows: Registers<Registered> = tables.registers({ name: 'identity.registered-limit' });
  const limits = openCollection<LimitRow>({ tables }, 'limit');
  return {
    limits,
    async imageLimitsOf(id) {
      const amounts: Record<string, number> = {};
      for (const { resource, amount: byDefault } of (await rows.get(key, key)) ?? []) {
        if (resource.serviceId !== imageServiceId) continue;
        const amount = (await limits.get(limitIdOf({ kind: 'project', id }, resource)))?.amount ?? byDefault;
        if (amount >= 0) amounts[resource.name] = Math.min(amount, amounts[resource.name] ?? amount);
      }
      return amounts;
    },
    async closeImages(id, payerId) {
      const owner = { kind: 'project', id } as const;
      for (const { resource, amount: byDefault } of (await rows.get(key, key)) ?? []) {
        if (resource.serviceId !== imageServiceId) continue;
        const amount =
          (await limits.get(limitIdOf({ ...owner, id: payerId }, resource)))?.amount ?? byDefault;
        if (amount >= 0)
          await limits.create({
            id: limitIdOf(owner, resource),
            owner,
            resource,
            amount: 0,
            description: null,
          });
      }
    },
    async registered() {
      const [present = [], standing] = await Promise.all([rows.get(key, key), services.list()]);
      const ids = new Set(standing.map(({ id }) => id)).add(imageServiceId);
      return present.filter(({ resource }) => ids.has(resource.serviceId));
    },
    async forgetService(serviceId) {
      const isIts = ({ resource }: RegisteredLimitRow): boolean => resource.serviceId === serviceId;
      await rows.change(key, key, (present) => present?.filter((row) => !isIts(row)));
      await mapLimit((await limits.list()).filter(isIts), readsMax, ({ id }) => limits.delete(id));
    },
    async register(next) {
      await rows.change(key, key, (present = []) => next(present));
    },
  };
};
