/** Brings a deleted project back from a backup, with its id, so that what it has left is its own again. */
import { accessNote, revivedNote } from '../../proto/copy-result.ts';
import { hasCode, ShoalError } from '../../proto/error.ts';
import { exists, type Outcome, restored } from '../flow/restoring.ts';
import type { DeletedProjects } from './deleted-projects.ts';
import type { Directory } from './directory.ts';
import { isCloudRole } from './domain-bounds.ts';
import { roleInCopy } from './fork-grants.ts';
import { type Actor, type Grant, parseActorKey } from './grants.ts';
import { nameKey } from './named.ts';
import type { ProjectRow } from './records.ts';

/** A row of `identity.grant` whose target is the project. */
interface SavedGrant {
  readonly partitionKey: string;
  readonly sortKey: string;
  readonly row: { readonly untilMs?: number };
}

export interface ProjectRevival {
  exists(id: string): Promise<boolean>;
  /** Of an existing project, by id or name. Throws NOT_FOUND, and CONFLICT if several have the name. */
  idOf(wanted: string): Promise<string>;
  /** Has a project in the same domain as this one the name? */
  hasNamesake(id: string, name: string): Promise<boolean>;
  /** Changes nothing of a project that exists. Safe to repeat. Throws CONFLICT if its name is taken. */
  revive(saved: ProjectRow, grants: readonly SavedGrant[], name: string | null): Promise<Outcome>;
}

export const openProjectRevival = (
  directory: Directory,
  deleted: DeletedProjects,
  listProjects: () => Promise<readonly { readonly id: string; readonly name: string }[]>,
): ProjectRevival => {
  const isThere = async (id: string): Promise<boolean> => {
    const project = await directory.project(id);
    return project !== undefined && !project.isDomain;
  };

  /** A cloud-wide role may have been taken away since the backup. It comes back only to one who has it on a project today. */
  const roleToday = async (actor: Actor, roleId: string): Promise<string | undefined> => {
    if (!(await isCloudRole(directory, roleId))) return roleId;
    for (const grant of (await directory.grants.of(actor)).grants)
      if (grant.roleId === roleId && grant.target.kind === 'project' && (await isThere(grant.target.id)))
        return roleId;
    return roleInCopy(directory, roleId);
  };

  /** Names those that it gives. Counts those whose user, group or role is gone, and those that have lost their cloud-wide power. */
  const give = async (
    id: string,
    saved: readonly SavedGrant[],
  ): Promise<{ holders: string[]; droppedCount: number; loweredCount: number }> => {
    const holders: string[] = [];
    let [droppedCount, loweredCount] = [0, 0];
    for (const { partitionKey, sortKey, row } of saved) {
      // It came from a mapping, and the user's next login decides anew.
      if (row.untilMs !== undefined) continue;
      const [, , roleId = '', mark] = sortKey.split('/');
      const actor = parseActorKey(partitionKey);
      const holder = await directory[actor.kind](actor.id);
      if (!holder || !(await directory.role(roleId))) {
        droppedCount++;
        continue;
      }
      const given = await roleToday(actor, roleId);
      if (given !== roleId) loweredCount++;
      if (given === undefined) continue;
      const grant: Grant = {
        actor,
        target: { kind: 'project', id },
        roleId: given,
        inherited: mark !== undefined,
      };
      await directory.changing('holdings', partitionKey, () => directory.grants.give(grant));
      const role = (await directory.role(given))?.name ?? given;
      holders.push(
        `${actor.kind} ${holder.name} (${actor.id}) has the role ${role}${grant.inherited ? ' below it' : ''}`,
      );
    }
    return { holders, droppedCount, loweredCount };
  };

  return {
    exists: isThere,
    async hasNamesake(id, name) {
      const project = await directory.project(id);
      return Boolean(project && (await directory.projects.find(project.domainId, name)));
    },
    async idOf(wanted) {
      if (await isThere(wanted)) return wanted;
      const [found, other] = (await listProjects()).filter(({ name }) => nameKey(name) === nameKey(wanted));
      if (other)
        throw new ShoalError('CONFLICT', `Several projects are named ${JSON.stringify(wanted)}. Give an id`);
      if (found) return found.id;
      throw new ShoalError(
        'NOT_FOUND',
        `Cannot find project ${JSON.stringify(wanted)}. A deleted one is named by its id`,
      );
    },
    async revive(saved, grants, name) {
      const { id, domainId } = saved;
      if (await isThere(id)) return exists(id);
      if (!(await directory.domain(domainId)))
        throw new ShoalError(
          'CONFLICT',
          'Its domain is deleted. Create another project and name that with --into',
        );
      const hasParent = saved.parentId === domainId || (await isThere(saved.parentId));
      const row = { ...saved, name: name ?? saved.name, parentId: hasParent ? saved.parentId : domainId };
      const taken = (cause?: unknown): ShoalError =>
        new ShoalError(
          'CONFLICT',
          `Another project is named ${JSON.stringify(row.name)} now. Give a new name with --as`,
          { cause },
        );
      if (await directory.projects.find(domainId, row.name)) throw taken();
      // First, because they mean nothing until the project exists, and a repeat stops once it does.
      const { holders, droppedCount, loweredCount } = await give(id, grants);
      await directory.tree.plant(row);
      await directory
        .changing('project', id, () => directory.projects.create(domainId, row))
        .catch((error: unknown) => Promise.reject(hasCode(error, 'CONFLICT') ? taken(error) : error));
      deleted.announce(id);
      return restored(id, [
        ...holders.map(revivedNote),
        'Quotas, flavor and volume type permissions, trusts and policies of restore points are not restored.',
        ...(hasParent ? [] : ['Its parent is deleted, so it is at the top of its domain.']),
        ...(droppedCount > 0
          ? [`Role assignments whose user, group or role is deleted (${droppedCount}) are left out.`]
          : []),
        ...(loweredCount > 0
          ? [
              accessNote(
                `Cloud-wide roles that their holders no longer have (${loweredCount}) are left out. An admin becomes a member.`,
              ),
            ]
          : []),
      ]);
    },
  };
};
