/** `shoal login-source` against an in-process Identity and a real OpenLDAP server. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import test from 'ava';
import { Command } from 'commander';
import { Attribute, Change } from 'ldapts';
import { withLdapOptions } from '../../../cli/login-source/ldap-options.ts';
import { runInProcess, wordsOf } from '../../cli/in-process.ts';
import { skipIf } from '../../skip.ts';
import { mappingPath, openSite } from '../federation/site.ts';
import { adminPassword } from '../world.ts';
import { openCompany, openSyncedCompany } from './company.ts';
import { base, dnOf, reader, slapdMissing, startSlapd } from './slapd.ts';

const serial = skipIf(test.serial, slapdMissing());

/** Logs the command in as the admin, and has the host make its passes. */
const useCommand = (t, host) => {
  const stopping = new AbortController();
  host.identity.tend(stopping.signal);
  const login = {
    OS_AUTH_URL: `${host.url}/identity/v3`,
    OS_USERNAME: 'admin',
    OS_PASSWORD: adminPassword,
    OS_PROJECT_NAME: 'admin',
  };
  Object.assign(process.env, login);
  t.teardown(() => {
    stopping.abort();
    for (const name of Object.keys(login)) delete process.env[name];
  });
  return (line: string) => runInProcess(wordsOf(line));
};

serial('login-source: add tests before it saves, and remove keeps the other rules', async (t) => {
  const { slapd, host, asAdmin, configPath, enabled } = await openCompany(t, ['ann', 'bob'], {
    divers: [dnOf('ann')],
  });
  const run = useCommand(t, host);
  const shoal = (line: string) => run(`login-source ${line}`);
  const rules = { security_compliance: { lockout_duration: 5 } };
  await asAdmin('PUT', configPath, { config: rules });
  const file = join(slapd.folder, 'password');
  const add = `add ldap corp --preset openldap --url ${slapd.url} --base ${base} --ca-file ${slapd.caFile}
    --bind-user ${reader.user} --bind-password-file ${file} --user-filter uid=ann --option group_filter=(cn=divers)`;

  await writeFile(file, 'wrong');
  await t.throwsAsync(shoal(add), {
    code: 'BAD_REQUEST',
    message: /Cannot use the directory at ldap:.* refuses the password/,
  });
  t.deepEqual((await asAdmin('GET', configPath)).body.config, rules);

  await writeFile(file, reader.password);
  t.regex((await shoal(add)).err, /ann is in divers.*Copied 1 of 1 users\nNext/s);
  t.deepEqual(await enabled(), ['ann']);
  t.like((await asAdmin('GET', configPath)).body.config, { ...rules, ldap: { use_tls: true } });
  t.regex((await shoal('list')).out, /\ncorp +ldap +corp +ldap:/);
  t.regex((await shoal('remove corp')).err, /^1 user loses all access.*: ann\n/);
  t.deepEqual((await asAdmin('GET', configPath)).body.config, rules);
  await t.throwsAsync(shoal('remove corp'), { code: 'NOT_FOUND' });
});

serial('login-source: add shows who loses access and waits for it, and revives nobody unasked', async (t) => {
  const names = [...'abcdefgh'];
  const company = await openSyncedCompany(t, names, { divers: names.map(dnOf) });
  const { slapd, host, enabled, health, pass } = company;
  const stale = await startSlapd(t, [], {}, { copyOf: await slapd.dump() });
  await slapd.root.del(dnOf('h'));
  await pass();
  const shoal = useCommand(t, host);
  const file = join(slapd.folder, 'password');
  await writeFile(file, reader.password);
  const add = (url, more) =>
    shoal(`login-source add ldap corp --preset openldap --url ${url} --no-tls --base ${base}
      --bind-user ${reader.user} --bind-password-file ${file} ${more}`);

  await t.throwsAsync(add(stale.url, ''), { code: 'CONFLICT', message: /may be a stale replica/ });
  const { err } = await add(slapd.url, '--user-filter uid=a --option group_filter=(cn=readers)');
  t.regex(err, /1 user loses the roles of group divers: a\n6 users lose all access: b, c, d, e, f, g\n/);
  t.deepEqual([await enabled(), health()], [['a'], '']);
});

serial('group list and --domain tell apart what has the same name', async (t) => {
  const { host, made, login, enabled, configure, pass } = await openCompany(t, ['ann'], {
    divers: [dnOf('ann')],
  });
  await configure();
  await pass();
  await made('group', { name: 'divers' });
  await made('user', { name: 'ann' });
  const shoal = useCommand(t, host);
  const domainsIn = async (line) =>
    [...(await shoal(line)).out.matchAll(/ divers +(\w+)/g)].map(([, name]) => name);
  t.deepEqual((await domainsIn('group list')).sort(), ['Default', 'corp']);
  t.deepEqual(await domainsIn('group list --domain corp'), ['corp']);

  await shoal('project create reef --domain corp');
  const grant = 'role add member --group divers --project reef';
  await t.throwsAsync(shoal(grant), { code: 'CONFLICT', message: /Add --domain, .* in corp/ });
  await t.throwsAsync(shoal(`${grant} --domain corp`), { message: /Add --project-domain/ });
  await shoal(`${grant} --domain corp --project-domain Default`);
  t.is((await login('ann')).status, 201);
  await t.throwsAsync(shoal('user set ann --disable'), { code: 'CONFLICT' });
  await shoal('user set ann --disable --domain corp');
  t.deepEqual(await enabled(), []);
  t.like(JSON.parse((await shoal('user show ann --domain Default --output json')).out), { enabled: true });
  await shoal('project delete reef --domain corp');
  t.deepEqual(JSON.parse((await shoal('project list --domain corp --output json')).out), []);
});

serial(
  'login-source: no preset reads another attribute for enabled users in its own way unasked',
  async (t) => {
    const { slapd, host, enabled } = await openCompany(t, ['ann', 'bob'], {});
    for (const [name, value] of Object.entries({ ann: '1', bob: '0' }))
      await slapd.root.modify(
        dnOf(name),
        new Change({
          operation: 'add',
          modification: new Attribute({ type: 'employeeType', values: [value] }),
        }),
      );
    const shoal = useCommand(t, host);
    const file = join(slapd.folder, 'password');
    await writeFile(file, reader.password);
    const add = (preset, more = '') =>
      shoal(`login-source add ldap corp --preset ${preset} --url ${slapd.url} --no-tls --base ${base} --test-user ann
      --bind-user ${reader.user} --bind-password-file ${file} --option user_enabled_attribute=employeeType ${more}`);
    const presets = withLdapOptions(new Command()).options.find(({ long }) => long === '--preset').argChoices;
    for (const preset of presets) {
      const { err, message } = await t.throwsAsync(add(preset));
      t.regex(err + message, /employeeType .* add --option user_enabled_/, preset);
    }
    await add('openldap', '--option user_enabled_invert=false');
    t.deepEqual(await enabled(), ['ann']);
  },
);

serial("commands find Identity's names in any case, and prefer the exact spelling", async (t) => {
  const { host, made, enabled } = await openSyncedCompany(t, ['ann', 'Bob'], { divers: [dnOf('ann')] });
  const shoal = useCommand(t, host);
  await shoal('user set bob --domain CORP --disable');
  t.deepEqual(await enabled(), ['ann']);
  for (const verb of ['add', 'remove']) await shoal(`role ${verb} Reader --group DIVERS --project Reef`);
  const local = await made('user', { name: 'Ann' });
  t.is(JSON.parse((await shoal('user show Ann --output json')).out).id, local);
  await t.throwsAsync(shoal('user show ANN'), {
    code: 'CONFLICT',
    message: /2 have that name. Add --domain/,
  });
  await t.throwsAsync(shoal('user show anne'), { code: 'NOT_FOUND' });
  await t.throwsAsync(shoal('user set ADMIN --old-password-file -'), { message: /^Give the new password/ });
});

serial("login-source: a provider's removal names only its own users", async (t) => {
  const { host, logIn, must, domain_id } = await openSite(t);
  await logIn('a1');
  await must('POST', '/v3/users', { user: { name: 'local', domain_id } });
  const { err } = await useCommand(t, host)('login-source remove sso');
  t.regex(err, /^1 user loses all access: alice\n/);
});

serial('no name from a provider reaches a user or group of a directory in its domain', async (t) => {
  const company = await openCompany(t, ['ann'], { divers: [dnOf('ann')] });
  const { provider, logIn, enter, must, domain_id, role, rules } = await openSite(t, company);
  const configPath = `/v3/domains/${domain_id}/config`;
  await must('PUT', configPath, { config: { identity: { driver: 'ldap' }, ldap: company.ldap } });
  await company.pass();
  const [divers] = (await must('GET', `/v3/groups?domain_id=${domain_id}&name=divers`)).groups;
  await must('PUT', `/v3/projects/${company.projectId}/groups/${divers.id}/roles/${role.id}`);
  const [ann] = (await must('GET', `/v3/users?domain_id=${domain_id}&name=ann`)).users;
  await must('PUT', `/v3/projects/${company.projectId}/users/${ann.id}/roles/${role.id}`);
  provider.people.a1 = { preferred_username: 'ann', groups: ['devs', 'divers', 'Divers', divers.id] };
  const { name } = (await must('GET', `/v3/domains/${domain_id}`)).domain;
  for (const domain of [{ id: domain_id }, { name }])
    for (const local of [{ groups: '{0}', domain }, { group: { name: '{0}', domain } }]) {
      const byName = { remote: [{ type: 'groups' }], local: [local] };
      await must('PATCH', mappingPath, { mapping: { rules: [rules[0], byName] } });
      const { token } = await logIn('a1');
      const statuses = [(await enter(token)).status, (await enter(token, company.projectId)).status];
      t.deepEqual(statuses, [201, 401], JSON.stringify(local));
    }

  // A company that has moved from the directory to the provider keeps its groups.
  await must('DELETE', configPath);
  await company.pass();
  t.is((await enter((await logIn('a1')).token, company.projectId)).status, 201);
});
