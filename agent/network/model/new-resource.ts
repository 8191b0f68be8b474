/** The fields that every new resource starts with. */
import type { CommonBody, ResourceKind } from '../../../proto/rest/network/bodies.ts';
import { drawUuid } from '../../base/uuid.ts';
import { badRequest } from '../errors.ts';
import type { Caller } from '../port.ts';
import type { Resource } from '../records.ts';
import type { Transaction } from '../store/port.ts';
import { differs } from './access.ts';
import { checkQuota } from './quotas.ts';

/** For what the service creates on its own, which no quota refuses. */
export const newResource = (tx: Transaction, projectId: string): Resource => ({
  id: drawUuid(tx.chance),
  projectId,
  description: '',
  tags: [],
  revision: 1,
  createdAtMs: tx.nowMs,
  updatedAtMs: tx.nowMs,
});

/** The project that a new resource is for. */
export const projectFor = (caller: Caller, body: CommonBody): string => {
  const projectId = body.project_id ?? body.tenant_id ?? caller.projectId;
  if (differs(body.tenant_id, projectId))
    throw badRequest('HTTPBadRequest', "'project_id' and 'tenant_id' do not match");
  if (projectId !== caller.projectId && !caller.isAdmin)
    throw badRequest(
      'HTTPBadRequest',
      "Only an administrator may name another project in 'project_id' or 'tenant_id'.",
    );
  return projectId;
};

/** For what a user asks for. Checks the project and its quota. */
export const admitResource = async (
  tx: Transaction,
  caller: Caller,
  kind: ResourceKind,
  body: CommonBody,
): Promise<Resource> => {
  const projectId = projectFor(caller, body);
  await checkQuota(tx, projectId, { [kind]: 1 });
  return { ...newResource(tx, projectId), description: body.description ?? '', tags: body.tags ?? [] };
};
