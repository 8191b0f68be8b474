/** Passes and trials over real records, with a directory in memory and a clock that the test moves. */
import test from 'ava';
import { openDirectory } from '../../../agent/identity/directory.ts';
import { doubtAbout } from '../../../agent/identity/ldap/doubt.ts';
import { openDirectories } from '../../../agent/identity/ldap/open-directories.ts';
import { planNames } from '../../../agent/identity/ldap/plan.ts';
import { ldapDefaults } from '../../../agent/identity/ldap/settings.ts';
import { ldapLookMs, ldapPeriodMs, ldapTurnMs } from '../../../agent/identity/limits.ts';
import { fixedFormats } from '../../../agent/membership/formats.ts';
import { fakeRuntime } from '../../fake/http.ts';
import { fakeTables } from '../../fake/tables.ts';
import { fakeGossip } from '../world.ts';

const { signal } = new AbortController();

/** `there` has the attributes of each user and group by its `cn`. Filters other than of the class leave out `hidden` ones. */
const open = async (users, groups = {}) => {
  const there = { users, groups, nowMs: 1e9, connections: 0, onConnect: async () => {} };
  const runtime = { ...fakeRuntime(), clock: { wallMs: () => there.nowMs, monotonicMs: () => there.nowMs } };
  const [tables, events] = [fakeTables(), []];
  const directory = openDirectory({ runtime, tables, gossip: fakeGossip().join('a') });
  const entryOf = ([cn, more]) => ({
    dn: `cn=${cn}`,
    values: new Map(
      Object.entries({ cn, sn: cn, ou: cn, ...more }).map(([name, one]) => [name, [one].flat()]),
    ),
  });
  const search = async ({ base, equal, filter }) =>
    Object.entries(/^ou=Users/.test(base) ? users : /^ou=UserGroups/.test(base) ? groups : {})
      .filter(
        ([cn, { unlisted, hidden }]) =>
          (equal ? cn === String(equal.value) : !unlisted) && !(hidden && filter.includes(')(')),
      )
      .map(entryOf);
  const references = new Set(['ldap://x/CN=Configuration,dc=a', 'ldap://x/dc=b']);
  const connect = async () => {
    there.connections++;
    await there.onConnect();
    return { search, references, bind: async (_, password) => password !== 'wrong', [Symbol.dispose]() {} };
  };
  const journal = { append: (event) => events.push(event) };
  const directories = openDirectories({
    runtime,
    tables,
    directory,
    journal,
    connect,
    formats: fixedFormats(),
    departures: { note() {} },
  });
  await directory.domains.create('all', { id: 'd', name: 'corp' });
  const configure = (ldap = {}, isAccepted = undefined) =>
    directories.configure('d', () => ({ ldap, directory: {} }), isAccepted);
  await configure();
  /** Resolves with the counts in the journal. */
  const pass = async (afterMs = ldapPeriodMs) => {
    there.nowMs += afterMs;
    await directories.reconcile(signal);
    return events.splice(0).find(({ action, outcome }) => action === 'directory.sync' && outcome === 'done')
      ?.detail;
  };
  const health = () => directories.findings()[0]?.text;
  return {
    there,
    directory,
    directories,
    configure,
    pass,
    health,
    user: (name) => directory.users.find('d', name),
  };
};

test('each change in the directory is copied once, and counted in the journal', async (t) => {
  const { there, pass, user, directory } = await open(
    { ann: {}, bob: {} },
    { g: { member: 'cn=ann' }, h: {} },
  );
  t.deepEqual(await pass(), { users_created: 2, groups_created: 2 });
  const { id } = await user('ann');
  await directory.groups.create('d', { id: 'local', name: 'local' });
  await directory.grants.join(id, 'local');
  for (const [kind, cn, attributes, count] of [
    ['users', 'ann', { mail: 'a@b' }, 'users_changed'],
    ['users', 'ann', { description: 'd' }, 'users_changed'],
    ['users', 'ann', { entryuuid: '1' }, 'users_changed'],
    ['users', 'ann', { sn: 'anna' }, 'users_renamed'],
    ['groups', 'g', { description: 'd' }, 'groups_changed'],
    ['groups', 'g', { ou: 'f' }, 'groups_renamed'],
    ['groups', 'g', { member: [] }, 'users_changed'],
    ['users', 'bob', { enabled: 'false' }, 'users_disabled'],
    ['users', 'bob', undefined, 'users_missing'],
    ['groups', 'h', undefined, 'groups_missing'],
    ['groups', 'h', { whenchanged: '20300101000000Z' }, 'groups_changed'],
  ]) {
    if (attributes) there[kind][cn] = { ...there[kind][cn], ...attributes };
    else delete there[kind][cn];
    t.deepEqual([await pass(), await pass()], [{ [count]: 1 }, undefined], JSON.stringify(attributes));
  }
  t.like(await user('anna'), { id, generation: 1, extra: { email: 'a@b', description: 'd' } });
  t.like(await user('bob'), { enabled: false, generation: 2 });
  t.deepEqual((await directory.grants.of({ kind: 'user', id })).groupIds, ['local']);
});

test('an entry from before its latest lock opens nothing, until it changes or is accepted', async (t) => {
  const at = (second, enabled) => ({ whenchanged: `2030010100000${second}Z`, enabled: String(enabled) });
  const { there, pass, user, health, configure } = await open({ ann: at(2, false), newest: at(9, true) });
  await pass();
  for (const [entry, enabled] of [
    [at(1, true), false],
    [{ ...at(4, false), mail: 'x' }, false],
    [at(3, true), false],
    [at(4, true), true],
    [at(6, false), false],
    [at(5, true), false],
  ]) {
    there.users.ann = entry;
    await pass();
    t.like(await user('ann'), { enabled }, JSON.stringify(entry));
  }
  await configure();
  await pass();
  t.regex(health(), /corp is not fully believed: .* ann is held back.*login-source add/);
  await configure({}, true);
  await pass();
  t.deepEqual([(await user('ann')).enabled, health()], [true, undefined]);
});

test('under a filter, what was hidden returns unchanged, and what was deleted does not', async (t) => {
  for (const kind of ['user', 'group']) {
    const three = () => ({ a: {}, b: {}, c: {} });
    const { there, pass, configure, directory, health } = await open(three(), three());
    const kinds = `${kind}s`;
    await configure({ [`${kind}_filter`]: '(x=y)' });
    await pass();
    there[kinds].a = { unlisted: true };
    t.is(await pass(), undefined);
    t.regex(health(), /incomplete: it lacked cn=a/);
    there[kinds].a = { hidden: true };
    delete there[kinds].b;
    t.deepEqual(await pass(), { [`${kinds}_missing`]: 2 });
    Object.assign(there[kinds], three());
    t.deepEqual(await pass(), { [`${kinds}_changed`]: 1 });
    t.true((await directory[kinds].find('d', 'b')).entry.isMissing);
  }
});

test('a doubted answer creates nobody, and its marks go when the entries are back', async (t) => {
  const { there, pass, health, user } = await open({ a: {}, b: {} }, { a: {}, b: {} });
  await pass();
  for (const entries of [there.users, there.groups]) {
    for (const cn of 'ab') delete entries[cn];
    entries.c = {};
  }
  t.is(await pass(), undefined);
  t.regex(health(), /lacks 2 of 2 users, and .* 2 of 2 groups/);
  t.true((await user('a')).enabled);
  for (const entries of [there.users, there.groups]) Object.assign(entries, { a: {}, b: {} });
  t.deepEqual(await pass(), { users_changed: 2, groups_changed: 2, users_created: 1, groups_created: 1 });
});

test('a pass follows each period and each change, and a stalled one is taken over after its turn', async (t) => {
  const { there, pass, configure, directories, health } = await open({ ann: {} });
  const passesAfter = (ms) => pass(ms).then(() => there.connections);
  t.is(await directories.reconcile(signal), ldapLookMs);
  t.deepEqual([await passesAfter(ldapPeriodMs - 1), await passesAfter(1)], [1, 2]);
  await configure();
  there.onConnect = configure;
  t.is(await directories.reconcile(signal), 0);
  there.onConnect = async () => {
    there.onConnect = async () => {};
    t.deepEqual([await passesAfter(ldapTurnMs - 1), await passesAfter(1)], [4, 5]);
    throw new Error('late');
  };
  t.deepEqual([await passesAfter(0), health()], [5, undefined]);
  await directories.configure('d', () => ({}));
  t.is(await directories.reconcile(signal), ldapPeriodMs);
});

test('with outage_hours 0 an outage disables nobody, and a login is not told its details', async (t) => {
  const { there, pass, configure, directories, user, health } = await open({ ann: {}, bob: {} });
  await configure({ outage_hours: 0 });
  await pass();
  there.users.bob.enabled = 'false';
  const [ann, bob] = await Promise.all(
    ['ann', 'bob'].map(async (name) => directories.prepareLogin(await user(name), '192.0.2.1')),
  );
  t.deepEqual([await ann('right'), await ann('wrong'), await bob('right')], [true, false, false]);
  there.onConnect = () => Promise.reject(new Error('down'));
  t.is(await pass(), undefined);
  t.regex(health(), /unusable: \S+ down$/);
  t.deepEqual(directories.findings()[0].subject, { type: 'login-source', id: 'd', name: 'corp' });
  await t.throwsAsync(ann('right'), { code: 'UNREACHABLE', message: /does not answer\.$/ });
  t.is(await directories.userNamed({ id: 'd' }, 'x'.repeat(511), '192.0.2.1'), undefined);
  await directories.configure('d', () => ({}));
  t.false(await (await directories.prepareLogin(await user('ann'), '192.0.2.1'))('right'));
});

test('a trial counts the entries, and names who would lose access or a group with roles', async (t) => {
  const member = ['cn=ann', 'cn=bob'];
  const users = { ann: {}, bob: {}, cy: {}, di: {}, off: { enabled: 'false' } };
  const { there, pass, user, directory, directories } = await open(users, {
    g: { member },
    idle: { member },
  });
  await pass();
  const actor = { kind: 'group', id: (await directory.groups.find('d', 'g')).id };
  await directory.grants.give({ actor, target: { kind: 'system' }, roleId: 'r' });
  await directory.users.create('d', { id: 'local', name: 'local', enabled: true });
  const [ann, cy, di] = await Promise.all(
    ['ann', 'cy', 'di'].map(async (name) => ({ id: (await user(name)).id, name })),
  );
  await directory.users.change('d', di.id, (row) => ({ ...row, enabled: false, disabledHere: {} }));
  Object.assign(there.groups, { g: { member: 'cn=bob' }, idle: {} });
  delete users.cy;
  const found = {
    users: 4,
    enabled_users: 3,
    groups: 2,
    user: { name: 'bob', dn: 'cn=bob', groups: ['g'] },
    references: ['ldap://x/dc=b'],
  };
  t.deepEqual(await directories.test(ldapDefaults, { name: 'BOB', password: 'right' }), found);
  const changes = { losing: [{ ...ann, groups: ['g'] }, cy], gaining: [], returning: [], disabled_here: 1 };
  t.deepEqual(await directories.test(ldapDefaults, { name: 'bob@corp' }, 'd'), { ...found, changes });
  there.groups.g = { member: ['cn=ann', 'cn=bob', 'cn=di', 'cn=eve'] };
  users.eve = {};
  t.deepEqual((await directories.test(ldapDefaults, undefined, 'd')).changes.gaining, [
    { name: 'eve', groups: ['g'] },
  ]);
  await t.throwsAsync(directories.test(ldapDefaults, { name: 'off' }), {
    message: /named "off".* refers to ldap:..x.dc=b/,
  });
  await t.throwsAsync(directories.test(ldapDefaults, undefined, 'x'), { message: /find domain: x/ });
});

const source = { type: 'ldap' };

test('a loss is doubted if it is all of several, or more than five and more than the share', (t) => {
  const doubt = (had, lost, groups = '') => {
    const users = Array.from({ length: had + 1 }, (_, id) => ({
      id,
      source,
      groupIds: [],
      entry: { groups, isMissing: id === had },
    }));
    return doubtAbout({ users, groups: [] }, { users: users.slice(lost, had), groups: [] }, 20)?.text;
  };
  for (const believed of [doubt(1, 1), doubt(6, 5), doubt(30, 6), doubt(5, 0, 'g')])
    t.is(believed, undefined);
  t.regex(doubt(2, 2), /lacks 2 of 2 users$/);
  t.regex(doubt(29, 6), /lacks 6 of 29 users$/);
  t.regex(doubt(6, 0, 'g'), /lost all 6 members$/);
});

test('of two open entries with one name, the one that has it keeps it', (t) => {
  const [newcomer, holder] = ['new', 'old'].map((id) => ({ id, name: 'ann', enabled: true, source }));
  t.deepEqual(planNames([holder], [newcomer, holder]), {
    released: [],
    renamed: [],
    created: [[newcomer, 'new']],
  });
});

test('a group whose creation another host overtakes is counted as skipped, and comes with the next pass', async (t) => {
  const { pass, directory } = await open({ ann: {} }, { g: {} });
  const { groups } = directory;
  const { create } = groups;
  groups.create = async (scope, row) => {
    groups.create = create;
    await groups.settleId(scope, row.id);
    return create(scope, row);
  };
  t.deepEqual(await pass(), { users_created: 1, skipped: 1 });
  t.deepEqual(await pass(), { groups_created: 1 });
});
