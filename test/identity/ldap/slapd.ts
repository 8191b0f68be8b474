/** Debian's slapd with a configuration and data of its own in a temporary directory. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Attribute, Change, Client } from 'ldapts';
import { takePorts } from '../../ports.ts';
import { lacking } from '../../skip.ts';
import { until } from '../../until.ts';

export const execute = promisify(execFile);
export const slapdMissing = () => lacking('slapd', 'openssl');

export const base = 'dc=example,dc=com';
export const [people, teams] = [`ou=people,${base}`, `ou=teams,${base}`];
export const reader = { user: `cn=reader,${base}`, password: 'only reads' };
/** Reads what `reader` does, but gets two entries at most. */
export const limited = { user: `cn=limited,${base}`, password: 'only reads' };
/** Its members may read the people and the teams. */
export const readers = `cn=readers,${base}`;
export const dnOf = (name: string): string => `uid=${name},${people}`;
export const teamDnOf = (name: string): string => `cn=${name},${teams}`;
export const passwordOf = (name: string): string => `${name} knows`;

const ldif = (dn: string, attributes): string =>
  Object.entries({ dn, ...attributes })
    .flatMap(([name, values]) => [values].flat().map((value) => `${name}: ${value}\n`))
    .join('');
export const person = (name: string) => ({
  objectClass: 'inetOrgPerson',
  uid: name,
  cn: name,
  sn: name,
  userPassword: passwordOf(name),
});
const account = ({ user, password }) =>
  ldif(user, { objectClass: 'person', cn: /=(\w+)/.exec(user)[1], sn: 'x', userPassword: password });
/** The class needs a member, so each group has one that is nobody. */
const group = (dn: string, members: readonly string[]) =>
  ldif(dn, { objectClass: 'groupOfNames', cn: /=([^,]+)/.exec(dn)[1], member: ['cn=nobody', ...members] });

/** A certificate for 127.0.0.1 that is its own authority. */
export const makeCertificate = async (folder: string) => {
  const [caFile, keyFile] = [join(folder, 'ca.pem'), join(folder, 'key.pem')];
  const request = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=directory
    -addext subjectAltName=IP:127.0.0.1`;
  await execute('openssl', [...request.split(/\s+/), '-keyout', keyFile, '-out', caFile]);
  return { caFile, keyFile, ca: await readFile(caFile, 'utf8') };
};

let firstCertificate: Promise<{ ca: string; key: string }> | undefined;

/** All servers of a process have the same one. */
const writeSharedCertificate = async (folder: string) => {
  firstCertificate ??= makeCertificate(folder).then(async ({ ca, keyFile }) => ({
    ca,
    key: await readFile(keyFile, 'utf8'),
  }));
  const { ca, key } = await firstCertificate;
  const [caFile, keyFile] = [join(folder, 'ca.pem'), join(folder, 'key.pem')];
  await writeFile(caFile, ca);
  await writeFile(keyFile, key);
  return { caFile, keyFile, ca };
};

export const change = (operation: 'add' | 'delete' | 'replace', type: string, ...values) =>
  new Change({ operation, modification: new Attribute({ type, values }) });

/** `groups` has the DNs of each team's members. `copyOf` is the `dump` of another server, and `more` ends the configuration. */
export const startSlapd = async (
  t,
  users: readonly string[],
  groups: Record<string, string[]> = {},
  { copyOf = '', more = '' } = {},
) => {
  const folder = await mkdtemp(join(tmpdir(), 'shoal-slapd-'));
  const port = await takePorts(2);
  const [url, tlsUrl] = [`ldap://127.0.0.1:${port}`, `ldaps://127.0.0.1:${port + 1}`];
  const { ca, caFile, keyFile } = await writeSharedCertificate(folder);
  const [config, data] = [join(folder, 'slapd.conf'), join(folder, 'data.ldif')];
  await writeFile(
    config,
    `${['core', 'cosine', 'inetorgperson', 'nis'].map((name) => `include /etc/ldap/schema/${name}.schema`).join('\n')}
modulepath /usr/lib/ldap
moduleload back_mdb
moduleload ppolicy
moduleload syncprov
TLSCertificateFile ${caFile}
TLSCertificateKeyFile ${keyFile}
loglevel 0
sizelimit 2
# As Active Directory does, take a name with an empty password for an anonymous bind.
allow bind_anon_dn
database mdb
suffix ${base}
rootdn cn=root,${base}
rootpw root
directory ${folder}
maxsize 1073741824
dbnosync
index objectClass,entryUUID eq
limits dn.exact="${reader.user}" size.soft=unlimited size.hard=unlimited size.prtotal=unlimited
access to attrs=userPassword by anonymous auth
access to dn.children="${people}" by group="${readers}" read
access to dn.children="${teams}" by group="${readers}" read
access to * by users read
overlay ppolicy
${more}
`,
  );
  const entries = [
    ldif(base, { objectClass: ['dcObject', 'organization'], dc: 'example', o: 'Example' }),
    ...[people, teams].map((dn) => ldif(dn, { objectClass: 'organizationalUnit', ou: /=(\w+)/.exec(dn)[1] })),
    ...[reader, limited].map(account),
    group(readers, [reader.user, limited.user]),
    ...users.map((name) => ldif(dnOf(name), { ...person(name), mail: `${name}@example.com` })),
    ...Object.entries(groups).map(([name, members]) => group(teamDnOf(name), members)),
  ];
  await writeFile(data, copyOf || entries.join('\n'));
  await execute('/usr/sbin/slapadd', ['-q', '-f', config, '-l', data]);

  const root = new Client({ url });
  let server: ChildProcess;
  const start = async (): Promise<void> => {
    server = spawn('/usr/sbin/slapd', ['-d', '0', '-f', config, '-h', `${url} ${tlsUrl}`], {
      stdio: 'inherit',
    });
    await until('slapd', () =>
      root.bind(`cn=root,${base}`, 'root').then(
        () => true,
        () => false,
      ),
    );
  };
  const stop = async (): Promise<void> => {
    await root.unbind();
    if (server.kill('SIGKILL')) await once(server, 'exit');
  };
  t.teardown(async () => {
    await stop();
    await rm(folder, { recursive: true });
  });
  await start();
  const dump = async () => (await execute('/usr/sbin/slapcat', ['-f', config])).stdout;
  return { dump, folder, url, tlsUrl, ca, caFile, root, start, stop };
};
