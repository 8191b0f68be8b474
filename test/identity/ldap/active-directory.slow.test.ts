/** A real domain controller: Samba's, with only its LDAP service. Its ports are fixed, so it needs the tests' own network. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { Client } from 'ldapts';
import { notIsolated } from '../../fabric/box.ts';
import { lacking, skipIf } from '../../skip.ts';
import { until } from '../../until.ts';
import { openDomain, presetOptions } from './company.ts';
import { base, change, execute, makeCertificate } from './slapd.ts';

const url = 'ldaps://127.0.0.1';
const password = 'Correct horse 7';
const dnOf = (name: string): string => `CN=${name},CN=Users,${base}`;

const startSamba = async (t) => {
  const folder = await mkdtemp(join(tmpdir(), 'shoal-samba-'));
  const { ca, caFile, keyFile } = await makeCertificate(folder);
  const options = {
    'server services': 'ldap',
    interfaces: '127.0.0.1',
    'bind interfaces only': 'yes',
    'tls keyfile': keyFile,
    'tls certfile': caFile,
    'tls cafile': caFile,
    'log file': join(folder, 'log'),
    'pid directory': folder,
    'ncalrpc dir': join(folder, 'rpc'),
    'winbindd socket directory': join(folder, 'winbind'),
  };
  const settings = Object.entries(options).map(([name, value]) => `--option=${name}=${value}`);
  const provision =
    'domain provision --realm=EXAMPLE.COM --domain=SEALAB --host-name=dc --host-ip=127.0.0.1 --dns-backend=NONE';
  const config = `--configfile=${join(folder, 'etc/smb.conf')}`;
  await execute('samba-tool', [
    ...provision.split(' '),
    '--configfile=/dev/null',
    `--targetdir=${folder}`,
    `--adminpass=${password}`,
    ...settings,
  ]);
  const server = spawn('/usr/sbin/samba', ['--interactive', '--model=single', config, ...settings], {
    stdio: ['pipe', 'ignore', 'inherit'],
  });
  const root = new Client({ url, tlsOptions: { ca } });
  t.teardown(async () => {
    await root.unbind();
    if (server.kill()) await once(server, 'exit');
    await rm(folder, { recursive: true });
  });
  await until('samba', { catches: true }, () =>
    root.bind('Administrator@example.com', password).then(() => true),
  );
  return { ca, root };
};

skipIf(test, notIsolated() || lacking('samba-ad-dc', 'samba-ad-provision', 'openssl'))(
  'Active Directory: nested groups, binary ids, disabled and expired accounts, over LDAPS and StartTLS',
  async (t) => {
    t.timeout(600_000);
    const { ca, root } = await startSamba(t);
    const unicodePwd = Buffer.from(`"${password}"`, 'utf16le');
    for (const [cn, name] of [
      ['reader', 'reader'],
      ['Lee\\, Ann', 'ann'],
      ['Bob', 'bob'],
    ])
      await root.add(dnOf(cn), {
        objectClass: 'user',
        sAMAccountName: name,
        userPrincipalName: `${name}.long@example.org`,
        userAccountControl: '512',
        unicodePwd: [unicodePwd],
      });
    await root.add(dnOf('inner'), {
      objectClass: 'group',
      sAMAccountName: 'inner',
      member: dnOf('Lee\\, Ann'),
    });
    await root.add(dnOf('divers'), {
      objectClass: 'group',
      sAMAccountName: 'divers',
      member: [dnOf('inner'), dnOf('Bob')],
    });

    const preset = await presetOptions('active-directory', url, base);
    const domain = await openDomain(t, {
      ...preset,
      user: 'reader@example.com',
      password,
      tls_cacert: ca,
      page_size: 3,
    });
    const { configure, pass, users, enabled, members, grant, login, health, host } = domain;
    await configure();
    await pass();
    t.is(health(), '');
    t.deepEqual(
      await enabled(),
      ['Administrator', 'ann', 'bob', 'dns-dc', 'reader'],
      'no computer, and not Guest',
    );
    t.deepEqual(await members('divers'), ['ann', 'bob']);
    await grant('divers');
    t.deepEqual([(await login('ann', 'wrong')).status, (await login('ann', '')).status], [401, 401]);
    const statusOf = async (name) => (await login(name, password)).status;
    for (const name of ['ann.long@example.org', 'ann@example.com', 'SEALAB\\ann', 'corp\\ann'])
      t.is(await statusOf(name), 201, name);
    t.deepEqual([await statusOf('OTHER\\ann'), await statusOf('ann@example.net')], [401, 401]);
    const tried = await domain.asAdmin('POST', '/v3/shoal-ldap-test', { ldap: domain.ldap });
    t.deepEqual(tried.body.references, [], "the domain's own partitions are no news");
    const tokens = [(await login('ann', password)).token, (await login('bob', password)).token];
    const working = () =>
      Promise.all(
        tokens.map((token) =>
          host.identity.authenticate(token).then(
            ({ user }) => user.name,
            () => 'nobody',
          ),
        ),
      );

    const { id } = (await users()).ann;
    const moved = `CN=Ann Marsh,OU=Sea,${base}`;
    await root.add(`OU=Sea,${base}`, { objectClass: 'organizationalUnit' });
    await root.modifyDN(dnOf('Lee\\, Ann'), moved);
    await root.modify(moved, change('replace', 'sAMAccountName', 'marsh'));
    await configure({ url: 'ldap://127.0.0.1', use_tls: true });
    await pass();
    t.is((await users()).marsh.id, id);
    t.is((await login('marsh', password)).status, 201);
    t.deepEqual(await working(), ['marsh', 'bob']);

    await root.modify(moved, change('replace', 'userAccountControl', '514'));
    await root.modify(dnOf('Bob'), change('replace', 'accountExpires', '130000000000000000'));
    await pass();
    t.deepEqual(
      [await working(), await enabled()],
      [
        ['nobody', 'nobody'],
        ['Administrator', 'dns-dc', 'reader'],
      ],
    );

    await root.modify(moved, change('replace', 'userAccountControl', '512'));
    await pass();
    t.deepEqual([await statusOf('SEALAB\\marsh'), health()], [201, '']);

    await configure({ url: 'ldap://127.0.0.1' });
    await pass();
    t.regex(health(), /encryption required/i);
  },
);
