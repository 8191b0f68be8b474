/**
 * What a trust gives now. It stands only as a whole: while each user in the line of trusts that it came by may log in, and
 * each of those who lent still has every role of it. So nobody has to look for trusts when a role is taken from somebody.
 */
import { ShoalError } from '../../proto/error.ts';
import { grantedOn, isDefined, tokenRoles } from './effective.ts';
import { unauthorized } from './error.ts';
import { withImplied } from './inference.ts';
import type { RoleRow, TrustRow, UserRow } from './records.ts';
import type { Source } from './source.ts';

export interface Delegation {
  readonly trust: TrustRow;
  readonly trustor: UserRow;
  /** As a token has them: with what they imply. */
  readonly roles: readonly RoleRow[];
}

const refused = (message: string): ShoalError => new ShoalError('FORBIDDEN', message);

/** The trust and those that it came by, the first one last. Undefined: it or one of them is gone. */
export const lineOf = async (
  { trust }: Pick<Source, 'trust'>,
  id: string,
): Promise<readonly TrustRow[] | undefined> => {
  const line: TrustRow[] = [];
  for (let next: string | undefined = id; next !== undefined;) {
    const row: TrustRow | undefined = await trust(next);
    if (!row) return undefined;
    line.push(row);
    next = row.parentId;
  }
  return line;
};

/** Throws NOT_AUTHENTICATED when the trust is gone, FORBIDDEN when it gives nothing. Whether it has ended is not asked. */
export const delegationOf = async (source: Source, id: string): Promise<Delegation> => {
  const line = await lineOf(source, id);
  const [trust] = line ?? [];
  if (!line || !trust) throw unauthorized(`Could not find trust: ${id}.`);
  const { projectId, roleIds } = trust;
  if (projectId === null) throw refused('Trustee has no delegated roles.');

  const trustorIds = [...new Set(line.map(({ trustorId }) => trustorId))];
  const between = line.slice(1).map(({ trusteeId }) => trusteeId);
  const agents = await Promise.all([...trustorIds, ...between].map((userId) => source.user(userId)));
  const trustor = agents[0];
  if (!trustor || !agents.every((user) => user?.enabled)) throw refused('Trustor is disabled.');

  const [inferences, roles, lent, ...held] = await Promise.all([
    source.inferences(),
    tokenRoles(source, roleIds),
    Promise.all(roleIds.map((roleId) => source.role(roleId))),
    ...trustorIds.map((userId) => grantedOn(source, userId, { kind: 'project', id: projectId })),
  ]);
  const isHeld = held.every((ids) => {
    const all = withImplied(inferences, ids);
    return roleIds.every((roleId) => all.has(roleId));
  });
  if (!isHeld || !lent.every(isDefined) || roles.length === 0)
    throw refused('Trustee has no delegated roles.');
  return { trust, trustor, roles };
};
