/** Roles of users and groups on projects, domains and the system, plain and inherited. */
import { type Static, Type } from 'typebox';
import { Role } from './people.ts';
import { act, ListOf, list, NamedRef } from './schema.ts';

export const grantActors = ['user', 'group'] as const;
export const grantTargets = ['project', 'domain', 'system'] as const;
export type GrantActor = (typeof grantActors)[number];
export type GrantTarget = (typeof grantTargets)[number];

const title = (word: string): string => `${word.charAt(0).toUpperCase()}${word.slice(1)}`;
const below = {
  project: '/projects/:projectId',
  domain: '/domains/:domainId',
  system: '/system',
} as const;

type Roles = `${(typeof below)[GrantTarget]}/${'users/:userId' | 'groups/:groupId'}/roles`;
type GrantPath<End extends string> =
  `/v3${Roles}${End}` | `/v3/OS-INHERIT${Exclude<Roles, `/system${string}`>}${End}/inherited_to_projects`;

/** The four calls that give, show and take a role; HEAD comes with GET. */
const grants = (actor: GrantActor, target: GrantTarget, inherited: boolean) => {
  const [prefix, suffix] = inherited ? ['/v3/OS-INHERIT', '/inherited_to_projects'] : ['/v3', ''];
  const path = `${prefix}${below[target]}/${actor}s/:${actor}Id/roles`;
  const what = `${inherited ? 'Inherited' : ''}${title(target)}${title(actor)}Grant`;
  const one = `${path}/:roleId${suffix}` as GrantPath<'/:roleId'>;
  return {
    actor,
    target,
    inherited,
    routes: {
      list: list(`list${what}s`, `${path}${suffix}` as GrantPath<''>, ListOf('roles', Role)),
      check: act(`check${what}`, 'GET', one),
      create: act(`create${what}`, 'PUT', one),
      remove: act(`delete${what}`, 'DELETE', one),
    },
  };
};

/** The system has nothing below it that could inherit. */
export const grantFamilies = [false, true].flatMap((inherited) =>
  grantActors.flatMap((actor) =>
    grantTargets
      .filter((target) => !inherited || target !== 'system')
      .map((target) => grants(actor, target, inherited)),
  ),
);

/** The name and the domain come with `include_names`. */
const Party = Type.Object({
  id: Type.String(),
  name: Type.Optional(Type.String()),
  domain: Type.Optional(NamedRef),
});

const Assignment = Type.Object({
  role: Party,
  user: Type.Optional(Party),
  group: Type.Optional(Party),
  scope: Type.Object({
    project: Type.Optional(Party),
    domain: Type.Optional(Party),
    system: Type.Optional(Type.Object({ all: Type.Boolean() })),
    'OS-INHERIT:inherited_to': Type.Optional(Type.String()),
  }),
  links: Type.Object({ assignment: Type.String() }),
});
export type Assignment = Static<typeof Assignment>;

export const grantRoutes = {
  grants: grantFamilies.flatMap(({ routes }) => Object.values(routes)),
  assignments: list(
    'listRoleAssignments',
    '/v3/role_assignments',
    ListOf('role_assignments', Assignment),
    'assignment',
  ),
} as const;
