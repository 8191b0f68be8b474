/** Debian's glewlwyd with its own login pages, behind TLS with a private CA. It knows the user `bob` of the group `devs`. */
import { execFileSync, spawn } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { Agent, fetch } from 'undici';
import { takePorts } from '../../ports.ts';
import { until } from '../../until.ts';

export const bob = { username: 'bob', password: 'correct horse' };

const configure = (directory, url) => {
  const at = (name) => join(directory, name);
  const subject = ['-subj', '/CN=glewlwyd', '-addext', 'subjectAltName=DNS:localhost'];
  const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-keyout', at('key.pem')];
  execFileSync('openssl', ['req', '-x509', ...key, ...subject, '-out', at('ca.pem')], { stdio: 'ignore' });
  using database = new DatabaseSync(at('db'));
  database.exec(readFileSync('/usr/share/dbconfig-common/data/glewlwyd/install/sqlite3', 'utf8'));
  database.exec(`UPDATE g_user_module_instance SET gumi_parameters =
    json_set(gumi_parameters, '$."data-format".groups', json('{"multiple":true,"read":true,"write":true}'))`);
  // Debian's config.json is a link to a folder, and glewlwyd follows no links.
  const filter = (path) => !path.endsWith('/config.json');
  cpSync('/usr/share/glewlwyd/webapp', at('web'), { recursive: true, dereference: true, filter });
  cpSync('/usr/share/glewlwyd/templates/config.json', at('web/config.json'));
  const own = {
    port: Number(new URL(url).port),
    bind_address: '127.0.0.1',
    external_url: url,
    static_files_path: `${at('web')}/`,
    log_mode: 'console',
    use_secure_connection: true,
    secure_connection_key_file: at('key.pem'),
    secure_connection_pem_file: at('ca.pem'),
  };
  const replaced = new RegExp(`^(@include|secure_connection_ca_file|${Object.keys(own).join('|')}).*`, 'gm');
  const lines = [
    readFileSync('/usr/share/glewlwyd/templates/glewlwyd-debian.conf.properties', 'utf8').replace(
      replaced,
      '',
    ),
    ...Object.entries(own).map(([name, value]) => `${name}=${JSON.stringify(value)}`),
    `database = { type = "sqlite3"; path = "${at('db')}"; };`,
  ];
  writeFileSync(at('conf'), `${lines.join('\n')}\n`);
};

const pluginFor = (issuer) => {
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const key = { ...privateKey.export({ format: 'jwk' }), kid: 'one', alg: 'RS256' };
  const claim = (name, property) => ({ name, 'user-property': property, type: 'string', mandatory: true });
  const enabled = ['code', 'password', 'device', 'refresh'].map((type) => [
    `auth-type-${type}-enabled`,
    true,
  ]);
  return {
    iss: issuer,
    'jwks-private': JSON.stringify({ keys: [key] }),
    'jwks-show': true,
    ...Object.fromEntries(enabled),
    'access-token-duration': 600,
    'refresh-token-duration': 600,
    'code-duration': 600,
    'allow-non-oidc': true,
    'pkce-allowed': true,
    'subject-type': 'public',
    'device-authorization-interval': 1,
    'email-claim': 'mandatory',
    claims: [claim('preferred_username', 'username'), claim('groups', 'groups')],
  };
};

export const startGlewlwyd = async (parent, redirectUris, secret) => {
  const directory = join(parent, 'glewlwyd');
  mkdirSync(directory);
  const url = `https://localhost:${await takePorts(1)}`;
  configure(directory, url);
  const server = spawn('glewlwyd', [`--config-file=${join(directory, 'conf')}`]);
  let log = '';
  for (const stream of [server.stdout, server.stderr])
    stream.on('data', (text) => {
      log += text;
    });
  const caFile = join(directory, 'ca.pem');
  const dispatcher = new Agent({ connect: { ca: readFileSync(caFile) } });
  await until(
    'glewlwyd answers',
    { catches: true },
    async () => server.exitCode !== null || (await fetch(`${url}/config`, { dispatcher })).ok,
  );
  if (server.exitCode !== null) throw new Error(log);

  const call = async (method, path, body, cookie = '') => {
    const headers = { 'content-type': 'application/json', cookie };
    const answer = await fetch(`${url}/api${path}`, {
      method,
      headers,
      body: JSON.stringify(body),
      dispatcher,
    });
    if (!answer.ok) throw new Error(`${path}: ${answer.status} ${await answer.text()}\n${log}`);
    return answer.headers.getSetCookie()[0]?.split(';')[0];
  };
  const issuer = `${url}/api/oidc`;
  const admin = await call('POST', '/auth/', { username: 'admin', password: 'password' });
  const plugin = { module: 'oidc', name: 'oidc', display_name: 'OIDC', parameters: pluginFor(issuer) };
  await call('POST', '/mod/plugin/', plugin, admin);
  const person = {
    ...bob,
    email: 'bob@example.org',
    groups: ['devs', 'choir'],
    scope: ['openid', 'g_profile'],
  };
  await call('POST', '/user/', person, admin);
  for (const client_id of ['shoal', 'other']) {
    const client = {
      client_id,
      name: client_id,
      confidential: true,
      client_secret: secret,
      redirect_uri: redirectUris,
      authorization_type: ['code', 'password', 'device_authorization'],
      token_endpoint_auth_method: ['client_secret_basic'],
      scope: [],
    };
    await call('POST', '/client/', client, admin);
  }
  // Bob has agreed before, so the pages only ask who he is.
  await call('PUT', '/auth/grant/shoal/', { scope: 'openid' }, await call('POST', '/auth/', bob));
  return {
    issuer,
    caFile,
    log: () => log,
    async stop() {
      server.kill();
      await Promise.all([once(server, 'exit'), dispatcher.close()]);
    },
  };
};
