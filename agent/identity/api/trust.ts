/** OS-TRUST: to lend roles to another user, and to see what was lent. */

import { ShoalError } from '../../../proto/error.ts';
import { newHexId } from '../../../proto/ids.ts';
import { adminProjectId, isStaffRoleId } from '../../../proto/rest/identity/staff-roles.ts';
import { identityRoutes } from '../../../proto/rest/identity.ts';
import type { BodyOf } from '../../../proto/rest/route.ts';
import { mapLimit } from '../../base/map-limit.ts';
import type { Call } from '../../http/frame.ts';
import { isAdmin, isSystemReader, type Principal, principalOf } from '../../http/port.ts';
import type { IdentityContext } from '../context.ts';
import { removeTrust } from '../credential-removal.ts';
import { lineOf } from '../delegation.ts';
import { everywhere } from '../directory.ts';
import { grantedOn, isDefined } from '../effective.ts';
import { forbidden, notFound } from '../error.ts';
import { withImplied } from '../inference.ts';
import { readsMax } from '../limits.ts';
import type { RoleRow, TrustRow } from '../records.ts';
import { planTrust } from '../redelegation.ts';
import { freshSource } from '../source.ts';
import { parseEnd } from './end.ts';
import { listed } from './list-dialect.ts';
import { isoTimeOrNull, listLinks, selfOf, showRole } from './render.ts';

type Asked = BodyOf<typeof identityRoutes.trust.create>['trust'];

const pathOf = (id: string): string => `OS-TRUST/trusts/${id}`;

const show = (origin: string, row: TrustRow) => ({
  id: row.id,
  trustor_user_id: row.trustorId,
  trustee_user_id: row.trusteeId,
  project_id: row.projectId,
  impersonation: row.impersonation,
  expires_at: isoTimeOrNull(row.expiresAtMs),
  remaining_uses: row.remainingUses,
  redelegation_count: row.redelegationCount,
  redelegated_trust_id: row.parentId ?? null,
  deleted_at: null,
  ...selfOf(origin, pathOf(row.id)),
});

const isAbove = (caller: Principal): boolean => isAdmin(caller) || isSystemReader(caller);

export const serveTrust = (context: IdentityContext): void => {
  const { http, directory, runtime } = context;
  const { trust } = identityRoutes;
  const source = freshSource(directory);

  const rolesOf = async ({ roleIds }: TrustRow): Promise<readonly RoleRow[]> =>
    (await mapLimit(roleIds, readsMax, directory.role)).filter(isDefined);
  const showWhole = async (origin: string, row: TrustRow) => ({
    ...show(origin, row),
    roles: (await rolesOf(row)).map((role) => showRole(origin, role)),
    roles_links: listLinks(origin, `${pathOf(row.id)}/roles`).links,
  });

  /** For whom it concerns and those above. One that has ended, or whose forerunner is gone, is none. */
  const find = async (request: Call): Promise<TrustRow> => {
    const { trustId = '' } = request.params;
    const caller = principalOf(request);
    const [row] = (await lineOf(source, trustId)) ?? [];
    if (!row || !directory.trusts.isOpen(row)) throw notFound('trust', trustId);
    if (!isAbove(caller) && ![row.trustorId, row.trusteeId].includes(caller.user.id))
      throw forbidden('identity:get_trust');
    return row;
  };

  /** By id or name, each one that the trustor has on the project. Throws NOT_FOUND. */
  const rolesFor = async (
    trustorId: string,
    { project_id: id, roles }: Asked,
  ): Promise<readonly string[]> => {
    const named = await mapLimit(roles ?? [], readsMax, async (asked) => {
      const role =
        'id' in asked ? await directory.role(asked.id) : await directory.roles.find(everywhere, asked.name);
      if (!role) throw notFound('role', 'id' in asked ? asked.id : asked.name);
      return role.id;
    });
    if (!id) return [...new Set(named)];
    const held = withImplied(
      await directory.inferences(),
      await grantedOn(directory, trustorId, { kind: 'project', id }),
    );
    const missing = named.find((roleId) => !held.has(roleId));
    if (missing !== undefined) throw notFound('role', missing);
    return [...new Set(named)];
  };

  http.serve(trust.list, async (request) => {
    const { origin, query } = request;
    const caller = principalOf(request);
    const [trustorId, trusteeId] = [query.get('trustor_user_id'), query.get('trustee_user_id')];
    const asked = trustorId ?? trusteeId;
    if (!isAbove(caller) && asked !== caller.user.id) throw forbidden('identity:list_trusts');
    const root =
      asked === null
        ? ({ kind: 'all' } as const)
        : ({ kind: trustorId === null ? 'trustee' : 'trustor', id: asked } as const);
    const rows = (await directory.trusts.on(root)).filter(
      (row) => directory.trusts.isOpen(row) && (trusteeId === null || row.trusteeId === trusteeId),
    );
    return {
      body: listed(request, { key: 'trusts', path: 'OS-TRUST/trusts' }, rows, (row) => show(origin, row)),
    };
  });

  http.serve(trust.create, async (request) => {
    const asked = request.body.trust;
    const caller = principalOf(request);
    const { trustor_user_id: trustorId, trustee_user_id: trusteeId } = asked;
    const projectId = asked.project_id || null;
    if (trustorId !== caller.user.id) throw forbidden('The authenticated user should match the trustor');
    if (projectId !== null && !asked.roles?.length) throw forbidden('At least one role should be specified');
    if (!(await directory.user(trusteeId))) throw notFound('user', trusteeId);
    if (projectId !== null && !(await directory.project(projectId))) throw notFound('project', projectId);
    const wish = {
      roleIds: await rolesFor(trustorId, asked),
      impersonation: asked.impersonation,
      expiresAtMs: parseEnd('trust', asked.expires_at, runtime.clock.wallMs()),
      remainingUses: asked.remaining_uses ?? null,
    };
    if (projectId === adminProjectId && wish.roleIds.some(isStaffRoleId))
      throw new ShoalError('FORBIDDEN', 'A trust cannot lend the roles auditor and operator');
    const line = caller.trust ? await lineOf(source, caller.trust.id) : [];
    if (!line) throw notFound('trust', caller.trust?.id ?? '');
    if (line[0] && line[0].projectId !== projectId)
      throw new ShoalError('FORBIDDEN', 'A redelegated trust must be for the project of the original trust');
    const row: TrustRow = {
      ...{ id: newHexId(), trustorId, trusteeId, projectId },
      ...wish,
      ...planTrust(
        {
          ...wish,
          mayRedelegate: asked.allow_redelegation === true,
          redelegationCount: asked.redelegation_count ?? undefined,
        },
        line,
      ),
      ...(caller.trust && { parentId: caller.trust.id }),
    };
    await request.journaled('trust.create', row.id, () =>
      directory.changing('trust', row.id, () => directory.trusts.create(row)),
    );
    return { body: { trust: await showWhole(request.origin, row) } };
  });

  http.serve(trust.show, async (request) => ({
    body: { trust: await showWhole(request.origin, await find(request)) },
  }));

  http.serve(trust.remove, async (request) => {
    const row = await find(request);
    const caller = principalOf(request);
    if (row.trustorId !== caller.user.id && !isAdmin(caller)) throw forbidden('identity:delete_trust');
    await request.journaled('trust.delete', row.id, () => removeTrust(context, row));
    return {};
  });

  http.serve(trust.roles, async (request) => {
    const row = await find(request);
    return {
      body: listed(request, { key: 'roles', path: `${pathOf(row.id)}/roles` }, await rolesOf(row), (role) =>
        showRole(request.origin, role),
      ),
    };
  });

  http.serve(trust.role, async (request) => {
    const { roleId = '' } = request.params;
    const role = (await rolesOf(await find(request))).find(({ id }) => id === roleId);
    if (!role) throw notFound('role', roleId);
    return { body: { role: showRole(request.origin, role) } };
  });
};
