/** Projects, users, roles and their assignments, as the Identity API describes them. */
import { keystone } from '../api.ts';
import type { Query } from '../call.ts';
import type { Named } from '../session.ts';
import { optionsOf } from '../ui/field.ts';
import type { Children } from '../ui/html.ts';
import type { Link } from '../ui/page.ts';
import { badge } from '../ui/parts.ts';
import { href } from '../ui/router.ts';

export interface Project extends Named {
  readonly description?: string;
  readonly domain_id: string;
  readonly enabled: boolean;
}

export interface User extends Project {
  readonly email?: string | null;
}

export interface Role extends Named {
  readonly description?: string | null;
}

export interface Assignment {
  readonly role: Named;
  readonly user?: Named;
  readonly group?: Named;
  readonly scope: { readonly project?: Named };
}

export const userTabs: readonly Link[] = [
  { label: 'Users', href: href('users') },
  { label: 'Roles', href: href('roles') },
];

export const listProjects = (): Promise<Project[]> => keystone.list('/projects', 'projects');
export const listUsers = (): Promise<User[]> => keystone.list('/users', 'users');
export const listRoles = (): Promise<Role[]> => keystone.list('/roles', 'roles');
export const listDomains = (): Promise<Named[]> => keystone.list('/domains', 'domains');

/** Only those on projects. */
export const listAssignments = async (query?: Query): Promise<Assignment[]> =>
  (
    await keystone.get<Assignment[]>('/role_assignments', 'role_assignments', {
      ...query,
      include_names: true,
    })
  ).filter(({ scope }) => scope.project);

export const grant = (projectId: string, userId: string, roleId: string): Promise<unknown> =>
  keystone.put(`/projects/${projectId}/users/${userId}/roles/${roleId}`);

export const roleField = (roles: readonly Named[]) =>
  ({
    name: 'role',
    label: 'Role',
    options: optionsOf(roles),
    value: roles.find(({ name }) => name === 'member')?.id,
    hint: 'A reader can look, and a member can change things. An admin of any project runs the whole cloud.',
  }) as const;

/** Shown only if there is a choice. */
export const domainField = (domains: readonly Named[]) =>
  ({
    name: 'domain',
    label: 'Domain',
    options: optionsOf(domains),
    value: 'default',
    isShown: () => domains.length > 1,
  }) as const;

export const enabledText = ({ enabled }: Project): string => (enabled ? 'Enabled' : 'Disabled');
export const enabledBadge = (each: Project): Children =>
  badge(enabledText(each), each.enabled ? 'good' : 'neutral');
