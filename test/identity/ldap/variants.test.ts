/** What companies' directories hold and do, with a real OpenLDAP server. */
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import anyTest from 'ava';
import { ldapConfirmMs } from '../../../agent/identity/limits.ts';
import { parseBase32, totpCode } from '../../../agent/identity/totp.ts';
import { fixedFormats } from '../../../agent/membership/formats.ts';
import { openLdap } from '../../../agent/outbound/ldap.ts';
import { takePorts } from '../../ports.ts';
import { skipIf } from '../../skip.ts';
import { until } from '../../until.ts';
import { adminPassword } from '../world.ts';
import { never, openCompany, openSyncedCompany } from './company.ts';
import {
  base,
  change,
  dnOf,
  passwordOf,
  people,
  person,
  reader,
  slapdMissing,
  startSlapd,
  teamDnOf,
  teams,
} from './slapd.ts';

const test = skipIf(anyTest, slapdMissing());
const divers = { divers: [dnOf('ann')] };

/** Passes each whole message on, unless the hook for its direction resolves with false. */
const startProxy = async (t, url: string, { onRequest = () => true, onAnswer = () => true }) => {
  const relay = (from, to, passes) => {
    let [rest, sent] = [Buffer.alloc(0), Promise.resolve()];
    from.on('error', () => {}).on('close', () => sent.then(() => to.end()));
    from.on('data', (data) => {
      for (rest = Buffer.concat([rest, data]); rest.length > 6;) {
        const more = rest[1] < 128 ? 0 : rest[1] - 128;
        const size = 2 + more + (more ? rest.readUIntBE(2, more) : rest[1]);
        if (size > rest.length) return;
        const message = rest.subarray(0, size);
        rest = rest.subarray(size);
        sent = sent.then(async () => (await passes(message)) && to.write(message));
      }
    });
  };
  const proxy = createServer({ noDelay: true }, (client) => {
    const server = connect({ port: new URL(url).port, host: '127.0.0.1', noDelay: true });
    relay(client, server, onRequest);
    relay(server, client, onAnswer);
  }).listen(await takePorts(), '127.0.0.1');
  t.teardown(() => proxy.close());
  await once(proxy, 'listening');
  return `ldap://127.0.0.1:${proxy.address().port}`;
};

test('filters: they find what they do in ldapsearch', async (t) => {
  const slapd = await startSlapd(t, ['ann', 'bob']);
  await slapd.root.modify(dnOf('bob'), [
    change('add', 'ou', 'Retraités (*)'),
    change('add', 'cn;lang-fr', 'Robert'),
  ]);
  using connection = await openLdap({ url: slapd.url }, never);
  await connection.bind(reader.user, reader.password);
  for (const filter of [
    String.raw`(ou=Retrait\c3\a9s \28\2a\29)`,
    String.raw`(ou=Retraités \(\*\))`,
    String.raw`(ou=r*\C3\A9*\29)`,
    String.raw`(ou:caseExactMatch:=Retrait\c3\a9s \28\2a\29)`,
    '(& (uid=*)\n  (! (uid=ann)) (| (sn=x) (sn~=bob) ) )',
    '(2.5.4.4=bob)',
    '(cn;lang-fr=Robert)',
    '(&(ou:dn:=people)(createTimestamp>=20000101000000Z)(uid=b*))',
  ]) {
    const found = await connection.search({ base: people, scope: 'one', filter, attributes: ['uid'] });
    t.deepEqual(
      found.map(({ dn }) => dn),
      [dnOf('bob')],
      filter,
    );
  }
});

test('connection: an empty page is not the last, and the end is an unbind', async (t) => {
  const slapd = await startSlapd(t, ['a', 'b', 'hidden1', 'hidden2', 'y', 'z']);
  let last = Buffer.alloc(0);
  const url = await startProxy(t, slapd.url, {
    onRequest: (message) => (last = message),
    onAnswer: (message) => !message.includes('uid=hidden'),
  });
  {
    using connection = await openLdap({ url }, never);
    await connection.bind(reader.user, reader.password);
    const search = { base: people, scope: 'one', filter: '(uid=*)', attributes: ['uid'], pageSize: 2 };
    t.deepEqual(
      (await connection.search(search)).map(({ dn }) => dn),
      [...'abyz'].map(dnOf),
    );
  }
  await until('the unbind', () => last.subarray(-2).equals(Buffer.of(0x42, 0)));
});

test('referrals: the test names those that are not followed', async (t) => {
  const { slapd, asAdmin, ldap } = await openCompany(t, ['ann'], divers);
  const [dn, ref] = [`ou=branch,${base}`, `ldap://branch.invalid/ou=branch,${base}`];
  await slapd.root.add(dn, { objectClass: ['referral', 'extensibleObject'], ou: 'branch', ref });
  const tried = async (more) =>
    (await asAdmin('POST', '/v3/shoal-ldap-test', { ldap: { ...ldap, ...more } })).body;
  t.deepEqual((await tried({})).references, [`${ref}??sub`]);
  t.regex((await tried({ user_tree_dn: dn })).error.message, /refers to another one/);
  t.regex((await tried({ user_filter: '(cn=Lee\\, Ann)' })).error.message, /backslash itself as \\5c/);
});

test('groups: the preset takes every standard class, and all spellings of a DN', async (t) => {
  const { slapd, configure, pass, members, world, configPath, ldap } = await openCompany(t, ['ann', 'bob'], {
    divers: [`cn=CY   lee+userid=cy, ${people}`],
  });
  await slapd.root.add(`uid=cy+cn=Cy Lee,${people}`, { ...person('cy'), cn: 'Cy Lee' });
  await slapd.root.add(teamDnOf('unix'), {
    objectClass: 'posixGroup',
    gidNumber: '7',
    memberUid: ['bob', 'x'],
  });
  await slapd.root.add(teamDnOf('unique'), {
    objectClass: 'groupOfUniqueNames',
    uniqueMember: [`${dnOf('ann')}#'01'B`, teamDnOf('unix')],
  });
  await configure();
  await pass();
  t.deepEqual(await Promise.all(['divers', 'unix', 'unique'].map(members)), [
    ['cy'],
    ['bob'],
    ['ann', 'bob'],
  ]);

  const older = await world.host({}, fixedFormats(10));
  const token = await older.login('admin', adminPassword, 'admin');
  t.is((await older.call('PATCH', configPath, { token, body: { config: { ldap } } })).status, 409);
  const { config } = (await older.call('GET', '/v3/domains/config/default', { token })).body;
  t.false('group_standard_classes' in config.ldap, 'so the command leaves it out');
});

test("attributes: of several values the DN's counts, and any of an attribute's names finds it", async (t) => {
  const { slapd, configure, pass, users, login } = await openCompany(t, ['bob']);
  await slapd.root.add(dnOf('primary'), {
    ...person('primary'),
    uid: ['alias', 'primary'],
    mail: ['z@x', 'a@x'],
  });
  await slapd.root.modify(dnOf('bob'), change('add', 'givenName', 'false'));
  await configure({
    user_id_attribute: 'userid',
    user_name_attribute: '0.9.2342.19200300.100.1.1',
    user_mail_attribute: 'rfc822Mailbox',
    user_enabled_attribute: 'gn',
    user_enabled_invert: false,
    user_enabled_default: true,
  });
  await pass();
  const before = await users();
  t.like(before, { primary: { email: 'a@x', enabled: true }, bob: { enabled: false } });
  for (const name of ['primary', 'alias'])
    t.is((await login(name, passwordOf('primary'), false)).status, 201);
  await slapd.root.modifyDN(dnOf('primary'), 'uid=alias');
  await slapd.root.modify(dnOf('alias'), change('add', 'uid', 'primary'));
  await pass();
  t.like(await users(), { alias: { id: before.primary.id, enabled: true } });
});

test('names: a locked entry leaves its name and its POSIX groups to a newcomer', async (t) => {
  for (const user_id_attribute of ['entryUUID', 'uid']) {
    const { slapd, configure, pass, login, grant } = await openCompany(t, ['ann']);
    await slapd.root.add(teamDnOf('unix'), { objectClass: 'posixGroup', gidNumber: '7', memberUid: 'ann' });
    await configure({ user_id_attribute });
    await pass();
    await grant('unix');
    await slapd.root.modify(dnOf('ann'), change('add', 'pwdAccountLockedTime', '000001010000Z'));
    await slapd.root.add(`uid=ann,${teams}`, { ...person('ann'), userPassword: 'new here' });
    await pass();
    t.deepEqual([(await login('ann', 'new here')).status, (await login('ann')).status], [201, 401]);
  }
});

test('names: name@domain and DOMAIN\\name log in, but not with another domain', async (t) => {
  const { slapd, login } = await openSyncedCompany(t, ['ann', 'bob'], divers);
  await slapd.root.modify(dnOf('ann'), change('replace', 'mail', 'a.lee@example.org'));
  await slapd.root.modify(dnOf('bob'), change('replace', 'mail', 'ann@example.com'));
  const status = async (name) => (await login(name, passwordOf('ann'))).status;
  for (const name of ['ann@example.com', 'Ann@corp', 'EXAMPLE\\ann', 'corp\\ann', 'a.lee@example.org'])
    t.is(await status(name), 201, name);
  for (const name of ['ann@example.net', 'OTHER\\ann', 'bob@corp', '*@corp', 'a*', '\\', '@', '\0'])
    t.is(await status(name), 401, name);
});

test('names: a one-time code goes with name@domain too', async (t) => {
  const { host, asAdmin, users, authenticate } = await openSyncedCompany(t, ['ann'], divers);
  const blob = 'GEZDGNBV'.repeat(4);
  await asAdmin('POST', '/v3/credentials', {
    credential: { type: 'totp', blob, user_id: (await users()).ann.id },
  });
  const named = (name) => ({ name, domain: { name: 'corp' } });
  const statusWith = async (name) => {
    const passcode = totpCode(parseBase32(blob), host.runtime.clock.wallMs());
    const password = { user: { ...named('ann@corp'), password: passwordOf('ann') } };
    return (
      await authenticate({
        methods: ['password', 'totp'],
        password,
        totp: { user: { ...named(name), passcode } },
      })
    ).status;
  };
  t.deepEqual([await statusWith('ann@corp'), await statusWith('nobody')], [201, 401]);
});

test('a bind that waits for a second factor holds up nobody, and goes to one server', async (t) => {
  const { slapd, host, configure, login } = await openSyncedCompany(t, ['ann', 'bob', 'cy'], divers);
  const waiting = [];
  const onRequest = (message) =>
    !message.includes(' knows') || new Promise((confirm) => waiting.push(confirm));
  const url = await startProxy(t, slapd.url, { onRequest });
  await configure({ url: `${url},${url}` });
  const timers = new Set();
  const { after } = host.runtime.timers;
  Object.assign(host.runtime.timers, {
    after(delayMs, work) {
      const [timer, cancel] = [{ delayMs, work }, after(delayMs, work)];
      timers.add(timer);
      return () => timers.delete(timer) && cancel();
    },
  });
  const elapse = (ms) => [...timers].filter(({ delayMs }) => delayMs <= ms).map(({ work }) => work());

  const logins = ['ann', 'bob', 'cy'].map((name) => login(name, undefined, false));
  await until('all binds', () => waiting.length === 3);
  await t.notThrowsAsync(host.login('admin', adminPassword, 'admin'));
  elapse(60_000);
  waiting[0](true);
  t.is((await Promise.race(logins)).status, 201);
  elapse(ldapConfirmMs);
  t.deepEqual((await Promise.all(logins)).map(({ status }) => status).sort(), [201, 401, 401]);
  t.is(waiting.length, 3);
  for (const confirm of waiting) confirm(false);
});
