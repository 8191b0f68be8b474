/** Debian's LemonLDAP::NG with its demonstration users, of whom `dwho` is in the groups `timelords` and `users`. */
import { spawn } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { takePorts } from '../../ports.ts';
import { until } from '../../until.ts';

const configure = (directory, issuer, clients) => {
  const { privateKey, publicKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const each = (make) =>
    Object.fromEntries(Object.entries(clients).map(([id, options]) => [id, make(id, options)]));
  const sessions = { Directory: directory, LockDirectory: directory };
  const config = {
    cfgNum: 1,
    cfgDate: 1,
    locationRules: { '127.0.0.1': { default: 'accept' } },
    portal: `${issuer}/`,
    domain: '127.0.0.1',
    key: 'test',
    authentication: 'Demo',
    userDB: 'Same',
    passwordDB: 'Null',
    registerDB: 'Null',
    whatToTrace: 'uid',
    globalStorage: 'Apache::Session::File',
    globalStorageOptions: sessions,
    persistentStorage: 'Apache::Session::File',
    persistentStorageOptions: sessions,
    localSessionStorage: 'Cache::FileCache',
    localSessionStorageOptions: { cache_root: join(directory, 'cache') },
    requireToken: 0,
    // No page here has a captcha. Any plug-in can stand in for the default one, which needs ImageMagick.
    captcha: '::Password::Null',
    issuerDBOpenIDConnectActivation: 1,
    oidcServiceMetaDataIssuer: issuer,
    oidcServicePrivateKeySig: privateKey.export({ type: 'pkcs1', format: 'pem' }),
    oidcServicePublicKeySig: publicKey.export({ type: 'spki', format: 'pem' }),
    oidcRPMetaDataExportedVars: each(() => ({ preferred_username: 'uid', groups: 'groups' })),
    oidcRPMetaDataOptionsExtraClaims: each(() => ({ profile: 'preferred_username groups' })),
    oidcRPMetaDataOptions: each((id, options) =>
      Object.fromEntries(
        Object.entries({ ClientID: id, BypassConsent: 1, ...options }).map(([name, value]) => [
          `oidcRPMetaDataOptions${name}`,
          value,
        ]),
      ),
    ),
  };
  writeFileSync(join(directory, 'lmConf-1.json'), JSON.stringify(config));
  const lines = [
    ['[all]', 'logger = Lemonldap::NG::Common::Logger::Std', 'logLevel = notice'],
    ['[configuration]', 'type = File', `dirName = ${directory}`],
    [
      '[portal]',
      'staticPrefix = /static',
      'templateDir = /usr/share/lemonldap-ng/portal/templates',
      'languages = en',
    ],
  ];
  writeFileSync(join(directory, 'ini'), `${lines.flat().join('\n')}\n`);
};

/** `clients` has each one's options by its id, without their common prefix. */
export const startLemonldap = async (parent, clients) => {
  const directory = join(parent, 'lemonldap');
  mkdirSync(directory);
  const address = `127.0.0.1:${await takePorts(1)}`;
  const issuer = `http://${address}`;
  configure(directory, issuer, clients);
  const portal = '/usr/share/lemonldap-ng/portal/htdocs/index.psgi';
  const env = { ...process.env, LLNG_DEFAULTCONFFILE: join(directory, 'ini') };
  const server = spawn('/usr/bin/plackup', ['-E', 'deployment', '--listen', address, portal], { env });
  const ended = once(server, 'exit');
  let log = '';
  server.stderr.on('data', (text) => {
    log += text;
  });
  await until(
    'LemonLDAP::NG answers',
    { catches: true },
    async () => server.exitCode !== null || Boolean(await fetch(issuer)),
  );
  if (server.exitCode !== null) throw new Error(log);
  return {
    issuer,
    log: () => log,
    /** Sends the login form at this URL. Resolves with the URL to which the browser is sent then. */
    async signIn(url) {
      const body = new URLSearchParams({ user: 'dwho', password: 'dwho' });
      const answer = await fetch(url, {
        method: 'POST',
        body,
        redirect: 'manual',
        headers: { accept: 'text/html' },
      });
      return new URL(answer.headers.get('location'));
    },
    async stop() {
      server.kill();
      await ended;
    },
  };
};
