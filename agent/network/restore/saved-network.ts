/** A project's network records from a backup, to be restored into a running cluster under new ids. */
import { hasCode, type ShoalError } from '../../../proto/error.ts';
import { findCurrent, type Restoring } from '../../flow/restoring.ts';
import type { Formats } from '../../membership/formats.ts';
import type { Collection } from '../model/collection.ts';
import { newResource } from '../model/new-resource.ts';
import { isGatewayPort } from '../model/port-kinds.ts';
import type { Caller } from '../port.ts';
import type { NetworkRecord, PortRecord, RbacPolicyRecord, Resource } from '../records.ts';
import type { Store, Transaction } from '../store/port.ts';

/** Beside the project's own, it needs its routers' gateway ports, the names of the networks that all may use, and the policies that admins made. */
export const keepsNetworkRow = (projectId: string, table: string, row: unknown): boolean => {
  const { isShared, isExternal } = row as NetworkRecord;
  if (table === 'network.network' && (isShared || isExternal)) return true;
  if (table === 'network.rbac_policy' && (row as RbacPolicyRecord).isByAdmin) return true;
  return (
    (table === 'network.port' && isGatewayPort(row as PortRecord)) ||
    (row as Resource).projectId === projectId
  );
};

export interface NetworkRestore {
  readonly restoring: Restoring;
  readonly store: Store;
  readonly formats: Pick<Formats, 'require'>;
  /** Never an admin, who could use the networks of every project. */
  readonly caller: Caller;
  /** May repeat what only an admin can set. */
  readonly isPrivileged: boolean;
  /** The project's own in the backup. */
  own<R extends Resource>(from: Collection<R>): R[];
  /** Also those that are not the project's own. */
  all<R extends Resource>(from: Collection<R>): R[];
  saved<R extends Resource>(from: Collection<R>, id: string): R | undefined;
  /** The original or its copy, if the project owns that now. */
  current<R extends Resource>(from: Collection<R>, savedId: string): Promise<R | undefined>;
  change<Result>(work: (tx: Transaction) => Promise<Result>): Promise<Result>;
  /** The saved record as a new resource of the project. */
  renew<R extends Resource>(tx: Transaction, saved: R, id: string): R;
}

export const openNetworkRestore = (
  { network: store, formats }: { readonly network: Store } & Pick<NetworkRestore, 'formats'>,
  restoring: Restoring,
  savedProjectId: string,
  rows: <Row>(table: string) => Row[],
): NetworkRestore => {
  const { projectId } = restoring;
  const all = <R extends Resource>({ kind }: Collection<R>): R[] => rows<R>(`network.${kind}`);
  return {
    ...{ store, formats, restoring, all, caller: { projectId, isAdmin: false } },
    isPrivileged: restoring.isAdmin && restoring.isHome,
    own: (from) =>
      all(from)
        .filter((record) => record.projectId === savedProjectId)
        .sort((a, b) => a.createdAtMs - b.createdAtMs),
    saved: (from, id) => all(from).find((record) => record.id === id),
    current: (from, savedId) =>
      findCurrent(restoring, savedId, async (id) => {
        const record = await from.get(store.reader(), id);
        return record?.projectId === projectId ? record : undefined;
      }),
    change: (work) => store.transact(projectId, work),
    renew: (tx, saved, id) => ({
      ...saved,
      ...newResource(tx, projectId),
      id,
      description: saved.description,
      tags: saved.tags,
    }),
  };
};

/** A rejection handler: the Network service's refusal as a value. Other errors are thrown. */
export const refusal = (error: unknown): ShoalError => {
  if (hasCode(error, 'CONFLICT', 'BAD_REQUEST', 'FORBIDDEN', 'NOT_FOUND')) return error;
  throw error;
};
