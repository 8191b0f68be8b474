/** A company's OpenLDAP with 20,000 users and a cluster of three hosts: the commands, `openstack` and the panel. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  base,
  change,
  dnOf,
  passwordOf,
  reader,
  slapdMissing,
  startSlapd,
  teamDnOf,
} from '../identity/ldap/slapd.ts';
import { until } from '../until.ts';
import { panelSuite } from './browser.ts';
import { clientsMissing, must, openstackProgram, run } from './cloud.ts';
import { click, fill } from './steps.ts';

const { panels, test } = panelSuite({ hosts: 3, missing: slapdMissing() || clientsMissing() });

const names = ['ann', ...Array.from({ length: 19_999 }, (_, at) => `user${at}`)];
const teams = Object.groupBy(names.slice(1).map(dnOf), (_, at) => `team${at % 200}`);

test('a directory is added, its users log in, and a leaver is out within five minutes', async (t) => {
  const { cloud, origins } = panels;
  const slapd = await startSlapd(t, names, { ...teams, divers: [dnOf('ann')] });
  const passwordFile = join(slapd.folder, 'password');
  const add = async (password: string) => {
    await writeFile(passwordFile, password);
    const words = `login-source add ldap corp --preset openldap --url ${slapd.url} --url ${slapd.tlsUrl} --base ${base}
      --ca-file ${slapd.caFile} --bind-user ${reader.user} --bind-password-file ${passwordFile} --test-user ann`;
    return cloud.shoal(...words.split(/\s+/));
  };
  const sources = async () => JSON.parse(await cloud.shoalOk('login-source', 'list', '--output', 'json'));

  t.like(await add('wrong'), { status: 2 });
  t.deepEqual(await sources(), []);
  const startMs = performance.now();
  const added = await add(reader.password);
  console.log(`Tested and copied ${names.length} users in ${Math.round(performance.now() - startMs)} ms`);
  must('login-source add', added);
  t.regex(added.err, /ann is in divers/);
  t.like(await sources(), [{ name: 'corp', type: 'ldap' }]);
  const listed = await cloud.openstack(
    'shoal',
    'user',
    'list',
    '--domain',
    'corp',
    '-f',
    'value',
    '-c',
    'Name',
  );
  t.is(listed.trim().split('\n').length, names.length);

  await cloud.shoalOk('project', 'create', 'reef');
  await cloud.shoalOk('role', 'add', 'member', '--group', 'divers', '--project', 'reef');
  const issued = await run(openstackProgram, ['token', 'issue', '-f', 'value', '-c', 'id'], {
    OS_AUTH_URL: `${origins[1]}/identity/v3`,
    OS_USERNAME: 'ann',
    OS_PASSWORD: passwordOf('ann'),
    OS_USER_DOMAIN_NAME: 'corp',
    OS_PROJECT_NAME: 'reef',
    OS_PROJECT_DOMAIN_NAME: 'Default',
  });
  const headers = { 'X-Auth-Token': must('token issue', issued).trim() };
  const status = async () => (await fetch(`${origins[2]}/identity/v3/auth/projects`, { headers })).status;
  t.is(await status(), 200);

  const page = await panels.open();
  await fill(page, { User: 'ann', Password: passwordOf('ann'), Domain: 'corp' });
  await click(page, 'Log in');
  await page.getByRole('heading', { name: 'Overview' }).waitFor();
  await page.close();

  await slapd.root.modify(teamDnOf('divers'), change('delete', 'member', dnOf('ann')));
  const leftMs = Date.now();
  await until('the token ends', { catches: true }, async () => (await status()) === 401);
  console.log(`The leaver's token ended after ${Date.now() - leftMs} ms`);

  const asAdmin = { 'X-Auth-Token': (await cloud.token('shoal')).token, 'Content-Type': 'application/json' };
  const domains = `${origins[0]}/identity/v3/domains`;
  const [{ id }] = (await (await fetch(`${domains}?name=corp`, { headers: asAdmin })).json()).domains;
  const body = JSON.stringify({ config: { ldap: { outage_hours: 8 } } });
  /** A change of the configuration starts a pass at once. */
  const startPass = () => fetch(`${domains}/${id}/config`, { method: 'PATCH', headers: asAdmin, body });
  await slapd.root.modify(teamDnOf('divers'), change('add', 'member', dnOf('ann')));
  await startPass();
  const begunMs = Date.now();
  await until('the role is back', { catches: true }, async () => (await status()) === 200);
  console.log(`A pass with one change took ${Date.now() - begunMs} ms`);

  await slapd.stop();
  await startPass();
  const isReported = async () =>
    /directory of domain corp.* another 8 h/.test((await cloud.health()).findings.join());
  await until('health says so', { catches: true }, isReported);
  await cloud.shoalOk('login-source', 'remove', 'corp');
  t.deepEqual(await sources(), []);
});
