/** The limits that admins set: for all projects, for one project, and for one user within a project. */
import { ShoalError } from '../../../proto/error.ts';
import { mebibytesText } from '../../../proto/size-text.ts';
import type { Formats } from '../../membership/formats.ts';
import { featureRegisters } from '../../table/feature-registers.ts';
import type { RegisterSchema, Registers, Tables } from '../../table/port.ts';
import { requireOwnQuota, unlimited } from '../../table/transaction/quotas.ts';
import {
  groupsPerProjectMax,
  keyPairsPerUserMax,
  metadataItemsMax,
  serversPerGroupMax,
  serversPerProjectMax,
} from '../limits.ts';
import type { Payers } from './payers.ts';

/** By Nova's names. -1 means no limit. */
export const builtInLimits = {
  instances: 1000,
  cores: -1,
  ram: -1,
  key_pairs: 100,
  metadata_items: 128,
  server_groups: 100,
  server_group_members: 100,
  injected_files: 5,
  injected_file_content_bytes: 10_240,
  injected_file_path_bytes: 255,
  // As in Nova, these are stored and limit nothing. The Network service has the real ones.
  fixed_ips: -1,
  floating_ips: -1,
  security_groups: -1,
  security_group_rules: -1,
};

export type Resource = keyof typeof builtInLimits;
export type Limits = Readonly<Record<Resource, number>>;

/** What holds even where the quota is higher or unlimited. */
const ceilings: Partial<Limits> = {
  instances: serversPerProjectMax,
  key_pairs: keyPairsPerUserMax,
  metadata_items: metadataItemsMax,
  server_groups: groupsPerProjectMax,
  server_group_members: serversPerGroupMax,
};

export const effectiveLimit = (limits: Limits, resource: Resource): number =>
  Math.min(limits[resource] < 0 ? Infinity : limits[resource], ceilings[resource] ?? Infinity);

/** Throws FORBIDDEN in Nova's words. `total` includes what is requested. */
export const checkLimit = (limits: Limits, resource: Resource, requested: number, total: number): void => {
  const limit = effectiveLimit(limits, resource);
  const inUnit = (): string =>
    resource === 'ram'
      ? `. The limit is ${mebibytesText(limit)}, of which ${mebibytesText(Math.max(0, limit - total + requested))} are free`
      : '';
  if (requested > 0 && total > limit)
    throw new ShoalError(
      'FORBIDDEN',
      `Quota exceeded for ${resource}: Requested ${requested}, but already used ${total - requested} of ${limit} ${resource}${inUnit()}`,
    );
};

export interface Scope {
  readonly projectId: string;
  readonly userId?: string | undefined;
}

export interface Quotas {
  /** Without a user, both are the project's. */
  limitsOf(scope: Scope): Promise<{ readonly project: Limits; readonly user: Limits }>;
  set(scope: Scope, limits: Partial<Limits>): Promise<void>;
  /** Has the project, or one of its users, limits of its own? */
  isSet(projectId: string): Promise<boolean>;
  /** Resetting a project resets its users too. */
  reset(scope: Scope): Promise<void>;
  /** The class `default` holds the defaults of all projects. */
  ofClass(name: string): Promise<Limits>;
  setClass(name: string, limits: Partial<Limits>): Promise<void>;
}

/** By user id, and under `wholeProject`. */
type Overrides = Readonly<Record<string, Partial<Limits>>>;
const wholeProject = '';

export const openQuotas = ({
  tables,
  formats,
  payers,
}: {
  readonly tables: Tables;
  readonly formats: Formats;
  readonly payers: Payers;
}): Quotas => {
  const open = <Row>(schema: RegisterSchema): Registers<Row> =>
    featureRegisters(tables.registers<Row>(schema), formats, 'computeQuotas', 'set quotas');
  const projects = open<Overrides>({ name: 'compute-quota', wide: 6 });
  const classes = open<Partial<Limits>>({ name: 'compute-quota-class', wide: true });

  const ofClass = async (name: string): Promise<Limits> => ({
    ...builtInLimits,
    ...(await classes.get('class', name)),
  });

  return {
    ofClass,
    async limitsOf({ projectId, userId = wholeProject }) {
      const [defaults, own, payerId] = await Promise.all([
        ofClass('default'),
        projects.get(projectId, 'limits'),
        payers.payerOf(projectId),
      ]);
      const overrides = payerId ? await projects.get(payerId, 'limits') : own;
      const project = payerId === null ? unlimited(defaults) : { ...defaults, ...overrides?.[wholeProject] };
      return { project, user: { ...project, ...overrides?.[userId] } };
    },
    async set({ projectId, userId = wholeProject }, limits) {
      requireOwnQuota(await payers.payerOf(projectId));
      await projects.change(projectId, 'limits', (all) => ({
        ...all,
        [userId]: { ...all?.[userId], ...limits },
      }));
    },
    isSet: async (projectId) => (await projects.get(projectId, 'limits')) !== undefined,
    async reset({ projectId, userId }) {
      if (!formats.has('computeQuotas')) return;
      await projects.change(projectId, 'limits', (all) =>
        all && userId ? Object.fromEntries(Object.entries(all).filter(([id]) => id !== userId)) : undefined,
      );
    },
    async setClass(name, limits) {
      await classes.change('class', name, (current) => ({ ...current, ...limits }));
    },
  };
};
