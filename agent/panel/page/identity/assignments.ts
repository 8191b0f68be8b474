/** The roles on one project, or those of one user. */
import { all, keystone } from '../api.ts';
import { session } from '../session.ts';
import { type Action, destructive } from '../ui/action.ts';
import { optionsOf } from '../ui/field.ts';
import { openForm } from '../ui/form.ts';
import type { Children } from '../ui/html.ts';
import { list } from '../ui/list.ts';
import { useLive } from '../ui/live.ts';
import { section } from '../ui/page.ts';
import { link } from '../ui/parts.ts';
import {
  type Assignment,
  grant,
  listAssignments,
  listProjects,
  listRoles,
  listUsers,
  roleField,
} from './directory.ts';

interface AssignmentsProps {
  readonly of: 'project' | 'user';
  readonly id: string;
}

const pathOf = ({ scope, user, group, role }: Assignment): string =>
  `/projects/${scope.project?.id}/${user ? `users/${user.id}` : `groups/${group?.id}`}/roles/${role.id}`;

const holderOf = ({ user, group }: Assignment): string => user?.name ?? `Group ${group?.name}`;

/** Without it, the admin could lock themselves out. */
const isInUse = ({ user, scope, role }: Assignment): boolean =>
  user?.id === session().user.id && scope.project?.id === session().project.id && role.name === 'admin';

const openGrant = async ({ of, id }: AssignmentsProps): Promise<void> => {
  const { others, roles } = await all({
    others: of === 'project' ? listUsers() : listProjects(),
    roles: listRoles(),
  });
  openForm('Grant a role', {
    fields: [
      { name: 'other', label: of === 'project' ? 'User' : 'Project', options: optionsOf(others) },
      roleField(roles),
    ],
    submitLabel: 'Grant',
    submit: ({ other, role }) => (of === 'project' ? grant(id, other, role) : grant(other, id, role)),
  });
};

export const Assignments = (props: AssignmentsProps): Children => {
  const isProject = props.of === 'project';
  const add: Action = { label: 'Grant role', icon: 'plus', run: () => openGrant(props) };
  return section(
    isProject ? 'Members' : 'Roles',
    [add],
    list<Assignment>({
      live: useLive(() => listAssignments({ [isProject ? 'scope.project.id' : 'user.id']: props.id })),
      noun: 'roles',
      isPart: true,
      keyOf: pathOf,
      columns: [
        isProject
          ? {
              title: 'User',
              value: holderOf,
              cell: (each) => (each.user ? link(each.user.name, 'users', each.user.id) : holderOf(each)),
            }
          : {
              title: 'Project',
              value: ({ scope }) => scope.project?.name ?? '',
              cell: ({ scope }) => scope.project && link(scope.project.name, 'projects', scope.project.id),
            },
        { title: 'Role', value: ({ role }) => role.name },
      ],
      actions: (each) => [
        destructive(
          'Revoke',
          `the role ${each.role.name}`,
          `${holderOf(each)} loses it on the project ${each.scope.project?.name}.`,
          () => keystone.delete(pathOf(each)),
          { when: !isInUse(each) },
        ),
      ],
      empty: {
        icon: 'user',
        title: isProject ? 'No members' : 'No roles',
        text: 'A user needs a role on a project to log in to it.',
      },
    }),
  );
};
