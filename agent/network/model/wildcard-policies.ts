/**
 * The RBAC policies whose target is `*`. They are read from the networks' flags and have no records, so they cannot
 * disagree with `shared` and `router:external`, and the networks of earlier releases have them too.
 */
import { createHash } from 'node:crypto';
import { type RbacAction, rbacActions } from '../../../proto/rest/network/rbac.ts';
import { drawUuid } from '../../base/uuid.ts';
import type { NetworkRecord, RbacPolicyRecord } from '../records.ts';
import type { Reader } from '../store/port.ts';
import { union } from './access.ts';
import { networks } from './collections.ts';
import { isForAll } from './grants.ts';

export const everyone = '*';

/** Clients store the result, so it must never change. */
const derivedId = (networkId: string, action: RbacAction): string =>
  drawUuid({
    bytes: (length) => createHash('sha256').update(`${networkId}/${action}`).digest().subarray(0, length),
  });

export const wildcardsOf = (network: NetworkRecord): RbacPolicyRecord[] =>
  rbacActions
    .filter((action) => isForAll(network, action))
    .map((action) => ({
      id: derivedId(network.id, action),
      projectId: network.projectId,
      ...network.wildcards?.[action],
      networkId: network.id,
      action,
      target: everyone,
      isByAdmin: true,
      description: '',
      tags: [],
      revision: 1,
      createdAtMs: network.createdAtMs,
      updatedAtMs: network.createdAtMs,
    }));

export const allWildcards = async (reader: Reader): Promise<RbacPolicyRecord[]> =>
  (await union(networks.find(reader, 'flag', 'shared'), networks.find(reader, 'flag', 'external'))).flatMap(
    wildcardsOf,
  );
