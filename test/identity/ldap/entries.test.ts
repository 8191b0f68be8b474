/** What entries mean, with the answers of servers other than OpenLDAP. */
import test from 'ava';
import { dnKey, rdnsOf } from '../../../agent/identity/ldap/dn.ts';
import { findGroups, findUsers } from '../../../agent/identity/ldap/entries.ts';
import { isEntryOf, withIds } from '../../../agent/identity/ldap/ids.ts';
import { findByLoginName } from '../../../agent/identity/ldap/login-name.ts';
import { askReplica, markOf } from '../../../agent/identity/ldap/replica.ts';
import { openServers } from '../../../agent/identity/ldap/servers.ts';
import { ldapDefaults, parseLdapSettings } from '../../../agent/identity/ldap/settings.ts';
import { takeSnapshot } from '../../../agent/identity/ldap/snapshot.ts';
import { ldapShunMs } from '../../../agent/identity/limits.ts';
import { fakeRuntime } from '../../fake/http.ts';

const [people, teams] = ['ou=Users,cn=example,cn=com', 'ou=UserGroups,cn=example,cn=com'];
const nowMs = Date.UTC(2030, 0);
const named = (name, more = {}) => ({
  dn: `cn=${name},dc=corp,dc=org`,
  cn: name,
  sn: name,
  ou: name,
  ...more,
});

/** Answers with the entries that are listed under the base, and only with the attributes asked for. */
const serverWith = (bases) => ({
  search: async ({ base, attributes, equal }) =>
    (bases[base] ?? [])
      .filter((entry) => !equal || entry[equal.attribute] === String(equal.value))
      .map((entry) => ({
        dn: entry.dn,
        values: new Map(
          attributes
            .filter((name) => name in entry)
            .map((name) => [name.toLowerCase(), [entry[name]].flat()]),
        ),
      })),
});
const usersOf = (entries, options = {}) =>
  findUsers(serverWith({ [people]: entries }), parseLdapSettings(options), nowMs);

test('an account is open unless a flag, a mask or its expiry locks it', async (t) => {
  const masked = { user_enabled_mask: 2 };
  const expiring = (ms) => ({ enabled: '512', accountExpires: `${nowMs + ms + 11_644_473_600_000}0000` });
  for (const [attributes, options, enabled] of [
    [{ enabled: '' }, {}, true],
    [{ enabled: ['TRUE', 'FALSE'] }, {}, false],
    [{ enabled: 'FALSE' }, { user_enabled_invert: true }, true],
    [{ enabled: '512', accountExpires: '0' }, masked, true],
    [{ enabled: ['512', '514'] }, masked, false],
    [{ enabled: '-2' }, masked, false],
    [{ enabled: ['512', 'x1'] }, masked, undefined],
    [{ enabled: '1x' }, masked, undefined],
    [expiring(1000), masked, true],
    [expiring(0), masked, false],
  ])
    t.is((await usersOf([named('a', attributes)], options))[0]?.enabled, enabled, JSON.stringify(attributes));
});

test('a user needs a name and an id of its own, and has the origin and time that its server keeps', async (t) => {
  const ann = named('ann', { sn: ['z', ' ', 'b ', 'ann'], mail: 'a@b', description: 'x'.repeat(300) });
  const unusable = [
    named('a', { sn: ' ' }),
    named('b', { cn: [] }),
    named('c'),
    named('c', { enabled: 'false' }),
  ];
  const [key, names] = [btoa('ann'), ['ann', 'b', 'z']];
  t.deepEqual(await usersOf([ann, ...unusable]), [
    {
      dn: ann.dn,
      key,
      keys: [key],
      name: 'ann',
      names,
      uids: names,
      description: 'x'.repeat(255),
      email: 'a@b',
      enabled: true,
      origin: '',
      changedAtMs: 0,
    },
  ]);
  for (const name of ['objectGUID', 'nsUniqueId', 'entryUUID', 'createTimestamp'])
    t.like(await usersOf([named('a', { [name]: 'g', uid: 'u' })]), [{ origin: `${name} Zw==`, uids: ['u'] }]);
  t.like(await usersOf([named('g', { objectGUID: 'g', createTimestamp: '1' })]), [{ origin: '' }]);
  for (const [name, end, ms] of [
    ['entryCSN', '.250000Z#0', 250],
    ['modifyTimestamp', 'Z', 0],
    ['whenChanged', '.0Z', 0],
  ])
    t.like(await usersOf([named('a', { [name]: `20300101000000${end}` })]), [{ changedAtMs: nowMs + ms }]);
});

test('a failed search says where it looked and what the result code means', async (t) => {
  for (const [code, why] of Object.entries({
    3: 'time limit',
    11: 'page_size',
    34: 'valid DN',
    50: 'may not search',
    80: 'other',
  }))
    await t.throwsAsync(
      findGroups({ search: () => Promise.reject({ code, message: 'other' }) }, ldapDefaults),
      { message: RegExp(`groups in ${teams}: .*${why}`) },
    );
});

test('a member is named by DN, or by id if that is set, and a name that fits two is nobody', async (t) => {
  const server = serverWith({
    [people]: [named('ann', { uid: 'shared' }), named('bob', { uid: 'shared' })],
    [teams]: [
      named('posix', { memberuid: 'shared' }),
      named('ids', { member: 'ANN', description: 'd' }),
      named('dns', { member: named('Bob').dn }),
      named('outer', { member: named('dns').dn }),
      named('twin'),
      named('twin'),
    ],
  });
  for (const [options, memberships] of [
    [{}, ['', 'dns']],
    [{ group_members_are_ids: true }, ['ids', 'dns']],
    [{ group_standard_classes: true, group_ad_nesting: true }, ['', 'dns,outer']],
  ]) {
    const { users, groups } = await takeSnapshot(server, parseLdapSettings(options), {
      records: { users: [], groups: [] },
    });
    const namesOf = ({ groupIds }) =>
      groups.flatMap(({ id, name }) => (groupIds.includes(id) ? name : [])).join();
    t.deepEqual(users.map(namesOf), memberships);
    t.deepEqual([groups[0].description, groups.length, groups[3].name], ['d', 4, 'posix']);
  }
});

test('a login name may be a principal name or have a NetBIOS domain, but must fit one open account', async (t) => {
  const server = serverWith({
    '': [{ configurationNamingContext: 'cn=config' }],
    'CN=Partitions,cn=config': [
      { nETBIOSName: 'OLD', nCName: 'DC=Corp,DC=org' },
      { nETBIOSName: 'FAR', nCName: 'DC=far' },
    ],
    [people]: [
      named('ann', { userPrincipalName: 'lee@x', mail: 'both@x' }),
      named('bob', { mail: 'both@x' }),
      named('cy', { mail: 'lee@x', userPrincipalName: 'bare' }),
      named('off', { enabled: 'false' }),
    ],
  });
  const meant = async (typed) =>
    (await findByLoginName(server, ldapDefaults, { typed, domainName: 'd', nowMs }))?.name;
  for (const typed of ['lee@x', 'OLD\\ann', 'ann@corp.org']) t.is(await meant(typed), 'ann', typed);
  for (const typed of ['FAR\\ann', 'NONE\\ann', 'both@x', 'off', 'bare', '\\OLD\\ann', 'ann@d@'])
    t.is(await meant(typed), undefined, typed);
});

test("a replica is marked by the newest contextCSN of the base's tree, or else by its newest entry", async (t) => {
  const server = serverWith({
    '': [{ dsServiceName: 'dc1', namingContexts: ['dc=other', 'DC=corp'] }],
    'DC=corp': [{ contextCSN: ['20290101000000Z', '20300101000000Z'] }],
  });
  for (const [base, id, changedAtMs] of [
    ['ou=a,dc=corp', 'tree', nowMs],
    ['dc=other', 'new', nowMs + 1],
  ]) {
    const replica = await askReplica(server, 'u', base);
    replica.changes.set('new', nowMs + 1).set('old', 1);
    t.deepEqual(markOf(replica, 7), { url: 'u', server: 'dc1', id, changedAtMs, readAtMs: 7 });
  }
  const failing = (code) =>
    askReplica({ search: () => Promise.reject(Object.assign(new Error(), { code })) }, 'u', '');
  t.deepEqual(await failing(50), { url: 'u', server: '', changes: new Map() });
  await t.throwsAsync(failing('ECONNRESET'));
});

test("an entry gets a leaver's record only if its origin or its first id shows the same person", (t) => {
  for (const [key, kept, isMissing, origin, isSame] of [
    ['x', '', false, '', false],
    ['a', '', true, '', true],
    ['b', '', false, '', true],
    ['b', '', true, '', false],
    ['a', 'id 1', true, 'id 1', true],
    ['a', 'id 1', false, 'id 2', false],
    ['a', 'it 1', false, 'id 2', true],
    ['a', undefined, true, 'id 2', false],
  ])
    t.is(
      isEntryOf({ entry: { key, origin: kept, isMissing } }, { key: 'a', keys: ['a', 'b'], origin }),
      isSame,
    );
  const rows = [
    { id: 'local' },
    { id: 'left', entry: { key: 'b', isMissing: true } },
    { id: 'here', entry: { key: 'b' } },
  ];
  const whoIsHere = (...all) =>
    withIds(
      'd',
      'user',
      all.map((keys) => ({ key: keys[0], keys: [...keys] })),
      rows,
    ).map(({ id }) => id === 'here');
  t.deepEqual(whoIsHere('ab', 'b'), [false, true]);
  t.deepEqual(whoIsHere('ab', 'cb'), [true, false]);
});

test('a DN may have long attribute names, OIDs and quotes', (t) => {
  for (const names of [
    'commonName localityName stateOrProvinceName organizationName organizationalUnitName countryName domainComponent',
    '2.5.4.3 2.5.4.7 2.5.4.8 2.5.4.10 2.5.4.11 2.5.4.6 0.9.2342.19200300.100.1.25',
  ])
    t.is(dnKey(`${names.replaceAll(' ', '=x,')}=x`), dnKey('cn=x,l=x,st=x,o=x,ou=x,c=x,dc=x'));
  t.is(rdnsOf('cn="Lee, \\"A\\""+uid=a=b;o=X').join('|'), 'cn,lee, "a",uid,a=b|o,x');
});

test('an option that cannot work is refused with what is expected', (t) => {
  for (const [name, value, expected] of [
    ['url', [], 'a single value'],
    ['use_tls', 'perhaps', 'true or false'],
    ['page_size', '-1', 'a whole number'],
    ['page_size', '1.5', 'a whole number'],
    ['query_scope', 'base', 'one or sub'],
    ['alias_dereferencing', 'always', 'default or never'],
    ['chase_referrals', true, 'false'],
    ['tls_req_cert', 'try', 'demand or allow or never'],
    ['user_objectclass', 'a b', 'a name from the schema'],
    ['user_filter', 'x(a=b)', 'a filter in parentheses'],
    ['user_filter', '(a=b)x', 'a filter in parentheses'],
    ['tls_cacert', 'ca.pem', 'a certificate in PEM'],
  ])
    t.throws(() => parseLdapSettings({ [name]: value }), {
      message: RegExp(`${name}: expected ${expected}$`),
    });
});

test('a server that was slow to fail is asked last for a while, by those with the same options', async (t) => {
  let elapsedMs = 1000;
  const connect = async ({ url }) => {
    if (url === 'b') return { bind: async () => false, [Symbol.dispose]() {} };
    elapsedMs += 100;
    throw Object.assign(new Error(), { code: 'ETIMEDOUT' });
  };
  const onServer = openServers({ ...fakeRuntime(), clock: { monotonicMs: () => elapsedMs } }, 100, connect);
  const faults = (more = {}) =>
    onServer({ ...ldapDefaults, url: 'a, b', ...more }).catch(({ message }) => message);
  const [a, b] = ['a: ETIMEDOUT', 'b: it refuses the password of the anonymous user'];
  t.is(await faults(), `${a}; ${b}`);
  t.is(await faults({ user_filter: '(a=b)' }), `${a}; ${b}`);
  t.is(await faults(), `${b}; ${a}`);
  elapsedMs += ldapShunMs;
  t.is(await faults(), `${a}; ${b}`);
  t.regex(await faults({ url: ',' }), /names no server/);
});
