/** Tries a directory's settings before they are stored, and says what they would change in a domain. */
import type { LdapTest } from '../../../proto/rest/identity/ldap-test.ts';
import { mapLimit } from '../../base/map-limit.ts';
import type { LdapConnection } from '../../outbound/ldap.ts';
import type { Directory } from '../directory.ts';
import { readsMax } from '../limits.ts';
import { nameKey } from '../named.ts';
import type { UserRow } from '../records.ts';
import { findUsers, withKey } from './entries.ts';
import { findByLoginName } from './login-name.ts';
import { hasEnded, isFromDirectory, isUserCurrent } from './plan.ts';
import type { LdapSettings } from './settings.ts';
import { type Reading, type Snapshot, takeSnapshot } from './snapshot.ts';

export interface TrialUser {
  readonly name: string;
  readonly password?: string;
}

type Changes = NonNullable<LdapTest['changes']>;

/** Every search from the top of an Active Directory names these, and they hold no people. */
const ownPartitions = /\/(DC=DomainDnsZones|DC=ForestDnsZones|CN=Configuration|CN=Schema),/i;

const changesOf = async (
  directory: Directory,
  { records }: Reading,
  snapshot: Snapshot,
): Promise<Changes> => {
  const answered = new Map(snapshot.users.map((user) => [user.id, user]));
  const rows = records.users.filter(isFromDirectory);
  const withRoles = await mapLimit(records.groups.filter(isFromDirectory), readsMax, async ({ id, name }) =>
    (await directory.grants.of({ kind: 'group', id })).grants.length > 0 ? [[id, name] as const] : [],
  );
  const groupNames = new Map(withRoles.flat());

  const lossOf = async (row: UserRow): Promise<Changes['losing']> => {
    const { id, name } = row;
    const user = answered.get(id);
    if (!user?.enabled) return [{ id, name }];
    if (isUserCurrent(row, user)) return [];
    const { groupIds } = await directory.grants.of({ kind: 'user', id });
    const groups = groupIds.flatMap((one) =>
      user.groupIds.includes(one) ? [] : (groupNames.get(one) ?? []),
    );
    return groups.length > 0 ? [{ id, name, groups }] : [];
  };
  const losses = await mapLimit(
    rows.filter(({ enabled }) => enabled),
    readsMax,
    lossOf,
  );
  const known = new Map(rows.map((row) => [row.id, row]));
  const gains = await mapLimit(snapshot.users, readsMax, async (user) => {
    const row = known.get(user.id);
    const wanted = user.groupIds.filter((id) => groupNames.has(id));
    if (!user.enabled || row?.disabledHere || (row?.enabled && isUserCurrent(row, user))) return [];
    const held = row?.enabled ? (await directory.grants.of({ kind: 'user', id: row.id })).groupIds : [];
    const groups = wanted.flatMap((id) => (held.includes(id) ? [] : (groupNames.get(id) ?? [])));
    return groups.length > 0 ? [{ name: user.name, groups }] : [];
  });
  const returning = [...rows, ...records.tombstones].flatMap((row) => {
    const user = answered.get(row.id);
    return user?.enabled && hasEnded(row, user) ? user : [];
  });
  return {
    losing: losses.flat().sort((a, b) => a.name.localeCompare(b.name)),
    gaining: gains.flat().sort((a, b) => a.name.localeCompare(b.name)),
    returning: returning.map(({ name }) => name).sort(),
    disabled_here: rows.filter((row) => row.disabledHere && answered.get(row.id)?.enabled).length,
  };
};

/** Throws plain errors, which continue "Cannot use the directory at URL:". */
export const tryDirectory = async (
  connection: LdapConnection,
  directory: Directory,
  settings: LdapSettings,
  reading: Reading & { readonly domainName: string },
  asked: TrialUser | undefined,
): Promise<LdapTest> => {
  const { nowMs, domainName } = reading;
  const snapshot = await takeSnapshot(connection, settings, reading);
  const { users, groups } = snapshot;
  const references = [...connection.references].filter((url) => !ownPartitions.test(url));
  const enabled = users.filter((user) => user.enabled);
  let user = enabled.find(({ name }) => !asked || nameKey(name) === nameKey(asked.name));
  if (!user && asked) {
    const meant = await findByLoginName(connection, settings, { typed: asked.name, domainName, nowMs });
    user = enabled.find(({ dn }) => dn === meant?.dn);
  }
  if (!user) {
    const elsewhere = references[0] ? `. It refers to ${references[0]}, which shoal does not follow` : '';
    throw new Error(
      `it has no enabled user${asked ? ` named "${asked.name}"` : ''}. Check the base, the filter and what the bind user may read${elsewhere}`,
    );
  }
  const { dn, name, groupIds } = user;
  const [again] = await findUsers(connection, settings, nowMs, withKey('user', settings, user.key));
  if (!again) throw new Error(`a search by ${settings.user_id_attribute} does not find ${dn}`);
  if (asked?.password !== undefined && !(await connection.bind(dn, asked.password)))
    throw new Error(`it refuses the password of ${dn}`);
  return {
    users: users.length,
    enabled_users: enabled.length,
    groups: groups.length,
    user: { name, dn, groups: groups.filter(({ id }) => groupIds.includes(id)).map((group) => group.name) },
    references,
    ...(reading.domainId !== '' && { changes: await changesOf(directory, reading, snapshot) }),
  };
};
