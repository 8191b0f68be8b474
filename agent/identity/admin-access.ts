/**
 * Gets an operator back in. Only the admin socket calls this. Every step can be repeated, so a call that fails
 * half-way is simply made again.
 */
import { ShoalError } from '../../proto/error.ts';
import { newHexId } from '../../proto/ids.ts';
import { adminProjectId } from '../../proto/rest/identity/staff-roles.ts';
import { builtInId, defaultDomainId as domainId } from './built-in.ts';
import type { IdentityContext } from './context.ts';
import { type Directory, everywhere } from './directory.ts';
import { actorKey } from './grants.ts';
import { credentialsMax } from './limits.ts';
import type { Issued } from './login.ts';
import type { Named, NamedRecords } from './named.ts';
import type { UserRow } from './records.ts';
import { hashSecret, newSecret } from './secret.ts';

export interface AdminAccess {
  /**
   * Sets the password of the user `admin` and ends its tokens. The user, its project, its domain and its role
   * are restored if they were deleted, disabled or locked. Throws QUORUM_MISSED.
   */
  resetPassword(password: string): Promise<void>;
  /** A new, unrestricted application credential of `admin`. Throws CONFLICT, QUORUM_MISSED. */
  createCredential(description: string): Promise<{ readonly id: string; readonly secret: string }>;
}

const name = 'admin';

export const findAdmin = async (directory: Directory, action: string) => {
  const { users, projects } = directory;
  const [user, project] = await Promise.all([users.find(domainId, name), projects.find(domainId, name)]);
  const held = user && project ? await directory.rolesOn(user.id, { kind: 'project', id: project.id }) : [];
  if (!user?.enabled || !project?.enabled || !held.some((role) => role.name === name))
    throw new ShoalError(
      'CONFLICT',
      `Cannot ${action}: the user, project or role "admin" is missing or disabled. "shoal admin reset-password" restores them`,
    );
  return { user, project, held };
};

/** A token of `admin`, by default for its own project. Throws CONFLICT, NOT_AUTHENTICATED, QUORUM_MISSED. */
export type IssueAdminToken = (projectId?: string) => Promise<Issued & { readonly projectId: string }>;

export const adminTokens =
  ({ directory, login }: Pick<IdentityContext, 'directory' | 'login'>): IssueAdminToken =>
  async (asked) => {
    const { user, project } = await findAdmin(directory, 'log in');
    const projectId = asked ?? project.id;
    const issued = await login.issueFor({ user, methods: ['token'] }, { kind: 'project', id: projectId });
    return { ...issued, projectId };
  };

export const openAdminAccess = ({
  runtime,
  directory,
  passwords,
  lockout,
  deletedProjects,
}: Pick<IdentityContext, 'runtime' | 'directory' | 'passwords' | 'lockout'> &
  Partial<Pick<IdentityContext, 'deletedProjects'>>): AdminAccess => {
  const { domains, projects, users, roles, rules, grants, applications } = directory;

  /** Applies `repair` to the record with the id or name of `fresh`, after creating it if there is none. */
  const restore = async <Row extends Named>(
    kind: 'domain' | 'project' | 'user' | 'role',
    records: NamedRecords<Row>,
    scope: string,
    fresh: Row,
    repair: (row: Row) => Row,
  ): Promise<Row> => {
    const found = (await records.get(scope, fresh.id)) ?? (await records.find(scope, fresh.name));
    const { id } = found ?? fresh;
    return directory.changing(kind, id, async () => {
      if (!found) await records.create(scope, fresh);
      return records.change(scope, id, repair);
    });
  };
  const enable = <Row>(row: Row): Row => ({ ...row, enabled: true });

  return {
    async resetPassword(password) {
      const [hash, passwordAtMs] = [await passwords.hash(password, 'the operator'), runtime.clock.wallMs()];
      // A user of that name from a directory becomes a local one.
      const withPassword = ({ source: _, entry: __, ...row }: UserRow): UserRow => ({
        ...enable(row),
        password: hash,
        passwordAtMs,
        mustChangePassword: false,
        generation: row.generation + 1,
        options: {
          ...row.options,
          ...(row.options?.multi_factor_auth_enabled === true && { multi_factor_auth_enabled: false }),
        },
      });
      const fresh = () => ({ id: newHexId(), name, extra: {} });
      const newDomain = { id: domainId, name: 'Default', description: '', enabled: true, extra: {} };
      const newRole = { ...fresh(), description: null };
      const newProject = {
        ...fresh(),
        // Its resources, the staff roles and `limitAdmin` go by its id. A renamed project keeps that.
        id: (await projects.get(domainId, adminProjectId)) ? newHexId() : adminProjectId,
        description: '',
        enabled: true,
        domainId,
        parentId: domainId,
        tags: [],
      };
      const newUser = {
        ...fresh(),
        enabled: true,
        domainId,
        defaultProjectId: null,
        password: null,
        formerPasswords: [],
        generation: 0,
      };

      await restore('domain', domains, everywhere, newDomain, enable);
      // The rule comes first, because a repeat leaves the rules of an existing role alone.
      if (!(await roles.find(everywhere, name)))
        await directory.changing('inferences', everywhere, () =>
          rules.add(newRole.id, builtInId('role manager')),
        );
      const role = await restore('role', roles, everywhere, newRole, (row) => row);
      const project = await restore('project', projects, domainId, newProject, enable);
      deletedProjects?.announce(project.id);
      const user = await restore('user', users, domainId, newUser, withPassword);
      const actor = { kind: 'user', id: user.id } as const;
      for (const target of [
        { kind: 'project', id: project.id },
        { kind: 'domain', id: domainId },
        { kind: 'system' },
      ] as const)
        await directory.changing('holdings', actorKey(actor), () =>
          grants.give({ actor, target, roleId: role.id, inherited: false }),
        );
      await lockout.forget(user.id);
    },

    async createCredential(description) {
      const { user, project, held } = await findAdmin(directory, 'create credentials');
      if ((await applications.list(user.id)).length >= credentialsMax)
        throw new ShoalError(
          'CONFLICT',
          `Cannot create credentials: admin already has ${credentialsMax} application credentials. Delete some`,
        );
      const [id, secret] = [newHexId(), newSecret(runtime.chance)];
      const row = {
        id,
        name: `clouds-yaml-${id}`,
        description,
        userId: user.id,
        projectId: project.id,
        roleIds: held.map((role) => role.id),
        secret: await hashSecret(passwords, secret),
        expiresAtMs: null,
        unrestricted: true,
      };
      await directory.changing('application', `${user.id}/${id}`, () => applications.create(user.id, row));
      return { id, secret };
    },
  };
};
