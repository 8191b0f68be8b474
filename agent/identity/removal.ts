/**
 * Deleting a user, group, role, project or domain. The record goes first: from then on its tokens and grants mean
 * nothing, so kill -9 anywhere after it leaves garbage and no access. Only a domain goes last, after all it holds:
 * it is disabled by then, and a half-deleted one can be deleted again.
 */
import { isTransient, ShoalError } from '../../proto/error.ts';
import { mapLimit } from '../base/map-limit.ts';
import type { Call } from '../http/frame.ts';
import type { IdentityContext } from './context.ts';
import { removeCredentials, removeTrustsOn } from './credential-removal.ts';
import { type Directory, everywhere } from './directory.ts';
import { notFound } from './error.ts';
import { type Actor, actorKey, type Grant, type Target } from './grants.ts';
import { journalMembers } from './group-journal.ts';
import { mustBeMutable } from './immutable.ts';
import { credentialsMax, readsMax } from './limits.ts';
import type { NamedRecords } from './named.ts';
import type { ProjectRow, RoleRow } from './records.ts';
import type { RoleJournalParts } from './role-journal.ts';

type Parts = Pick<IdentityContext, 'directory' | 'lockout' | 'deletedProjects'>;
type ActorParts = Parts & Pick<IdentityContext, 'formats'>;
type JournalingParts = ActorParts & RoleJournalParts;

const takeAll = async (directory: Directory, grants: readonly Grant[]): Promise<void> => {
  await mapLimit(grants, readsMax, (grant) =>
    directory.changing('holdings', actorKey(grant.actor), () => directory.grants.take(grant)),
  );
};

const takeFrom = async (directory: Directory, actor: Actor): Promise<void> => {
  const { grants, groupIds } = await directory.grants.of(actor);
  await takeAll(directory, grants);
  await mapLimit(groupIds, readsMax, (groupId) => directory.grants.leave(actor.id, groupId));
};

/** Throws NOT_FOUND. */
export const removeUser = async ({ directory, lockout, formats }: ActorParts, id: string): Promise<void> => {
  const user = await directory.user(id);
  if (!user) throw notFound('user', id);
  if (formats.has('leavers')) await directory.tombstones.leave(user);
  await directory.changing('user', id, () => directory.users.delete(user.domainId, id));
  await takeFrom(directory, { kind: 'user', id });
  await removeCredentials(directory, id, () => true);
  const { entries } = await directory.accessRules.range(id, { limit: credentialsMax });
  await mapLimit(entries, readsMax, ({ row }) => directory.accessRules.change(id, row.id, () => undefined));
  await lockout.forget(id);
};

/** Throws NOT_FOUND. */
export const removeGroup = async (
  parts: JournalingParts,
  id: string,
  record: Call['record'],
): Promise<void> => {
  const { directory } = parts;
  const group = await directory.group(id);
  if (!group) throw notFound('group', id);
  if (parts.formats.has('leavers')) await directory.tombstones.leave(group);
  const { grants } = await directory.grants.of({ kind: 'group', id });
  await journalMembers(parts, record, { group, verb: 'lose', cause: 'the group was deleted', grants }, () =>
    directory.changing('group', id, () => directory.groups.delete(group.domainId, id)),
  );
  await takeFrom(directory, { kind: 'group', id });
  await mapLimit(await directory.grants.members(id), readsMax, (userId) =>
    directory.changing('holdings', userId, () => directory.grants.leave(userId, id)),
  );
};

/** Grants of it stay as rows without a meaning: a role id is looked up wherever a grant is read. */
export const removeRole = async (
  { directory }: Parts,
  { id, domainId }: RoleRow,
  check: (row: RoleRow) => void,
): Promise<void> => {
  await directory.changing('role', id, () => directory.roles.delete(domainId ?? everywhere, id, check));
  const rules = [...(await directory.rules.all())].flatMap(([prior, implied]) =>
    implied.map((one) => [prior, one] as const),
  );
  const dead = rules.filter((rule) => rule.includes(id));
  if (dead.length > 0)
    await directory.changing('inferences', everywhere, () =>
      mapLimit(dead, readsMax, (rule) => directory.rules.remove(...rule)),
    );
};

/** Taking access away must not depend on the note. Without it, the search for owners finds what was left. */
const noteDeletion = (deleted: Parts['deletedProjects'], { id, name }: ProjectRow): Promise<void> =>
  deleted.note(id, name).catch((thrown: unknown) => {
    if (!isTransient(thrown)) throw thrown;
  });

/** Throws NOT_FOUND, and FORBIDDEN while other projects are below it. `whole`: they go, too, and nothing is asked. */
export const removeProject = async (
  { directory, deletedProjects }: Parts,
  id: string,
  options: { readonly whole?: boolean } = {},
): Promise<void> => {
  const project = await directory.project(id);
  if (!project || project.isDomain) throw notFound('project', id);
  await directory.changing('project', id, () =>
    directory.projects.delete(project.domainId, id, async (row) => {
      if (!options.whole) {
        mustBeMutable('project', row);
        await directory.tree.mustBeLeaf(row);
      }
      await noteDeletion(deletedProjects, row);
    }),
  );
  deletedProjects.announce(id);
  await directory.tree.forget(project);
  await takeAll(directory, await directory.grants.ofTarget({ kind: 'project', id }));
  await removeTrustsOn({ directory }, { kind: 'project', id });
};

/** A list has a bound, a domain has none: again until nothing is left. */
const emptied = async <Row extends { readonly id: string; readonly name: string }>(
  records: NamedRecords<Row>,
  domainId: string,
  remove: (row: Row) => Promise<void>,
): Promise<void> => {
  for (let rows = await records.list(domainId); rows.length > 0; rows = await records.list(domainId))
    for (const row of rows) await remove(row);
};

/** Throws NOT_FOUND, and FORBIDDEN while it is enabled. */
export const removeDomain = async (
  parts: JournalingParts,
  id: string,
  record: Call['record'],
): Promise<void> => {
  const { directory } = parts;
  const mayGo = (row: { readonly id: string; readonly enabled: boolean }): void => {
    mustBeMutable('domain', row);
    if (row.enabled)
      throw new ShoalError('FORBIDDEN', 'Cannot delete a domain that is enabled, please disable it first.');
  };
  const domain = await directory.domain(id);
  if (!domain) throw notFound('domain', id);
  mayGo(domain);
  // First, or a directory would bring its users back.
  await directory.changing('config', id, () => directory.configs.change(id, '', () => undefined));
  const providers = parts.formats.has('federation') ? await directory.providers.list() : [];
  for (const provider of providers.filter(({ domainId }) => domainId === id)) {
    await directory.changing('provider', provider.id, () => directory.providers.delete(provider.id));
    record('identity_provider.delete', provider.id);
  }
  await emptied(directory.users, id, (user) => removeUser(parts, user.id));
  await emptied(directory.groups, id, (group) => removeGroup(parts, group.id, record));
  if (parts.formats.has('leavers')) await directory.tombstones.clear(id);
  await emptied(directory.projects, id, (project) => removeProject(parts, project.id, { whole: true }));
  await emptied(directory.roles, id, (role) => removeRole(parts, role, () => {}));
  await directory.changing('domain', id, () => directory.domains.delete(everywhere, id, mayGo));
  for (const kind of ['domain', 'project'] as const)
    await takeAll(directory, await directory.grants.ofTarget({ kind, id } satisfies Target));
};
