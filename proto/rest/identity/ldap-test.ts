/** A host tries the `ldap` options of a domain's configuration before they are stored. Keystone has no such call. */
import { type Static, Type } from 'typebox';
import { Bool, Str } from '../answer.ts';
import { Name, send, strict } from './schema.ts';
import { LdapOptions, password } from './secrets.ts';

const Asked = Type.Object(
  {
    ldap: LdapOptions,
    /** Default: the first enabled one. */
    user: Type.Optional(
      Type.Object({ name: Name(255), password: Type.Optional(Type.String(password)) }, strict),
    ),
  },
  strict,
);

/** What the options would do to the users that the domain has. */
const Changes = Type.Object({
  /** With `groups`, a user loses only the roles of these. */
  losing: Type.Array(
    Type.Object({ id: Type.String(), name: Type.String(), groups: Type.Optional(Type.Array(Type.String())) }),
  ),
  /** They get the roles of these groups. */
  gaining: Type.Optional(Type.Array(Type.Object({ name: Type.String(), groups: Type.Array(Type.String()) }))),
  /** They were locked or deleted in the directory, and this server has their entries from before that. */
  returning: Type.Array(Type.String()),
  /** How many of `enabled_users` an admin has disabled. */
  disabled_here: Type.Integer(),
});

const LdapTest = Type.Object({
  users: Type.Integer(),
  enabled_users: Type.Integer(),
  groups: Type.Integer(),
  user: Type.Object({ name: Type.String(), dn: Type.String(), groups: Type.Array(Type.String()) }),
  /** Other servers that hold a part of the tree, and are not asked. */
  references: Type.Optional(Type.Array(Type.String())),
  changes: Type.Optional(Changes),
});
export type LdapTest = Static<typeof LdapTest>;

export const ldapTestRoute = {
  ...send('testLdap', 'POST', '/v3/shoal-ldap-test', Asked, LdapTest, 200),
  query: { domain_id: Str },
};

/** For saving options whose `changes` the admin has seen. */
export const acceptQuery = { shoal_accept: Bool };
