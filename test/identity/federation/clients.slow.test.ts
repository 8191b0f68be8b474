/** The panel, `shoal login`, `openstack` and Horizon log in through oidc-provider and glewlwyd, on two real hosts. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { parse } from 'yaml';
import { callbackPath } from '../../../proto/rest/identity/federation.ts';
import { startHorizon } from '../../automation/horizon.ts';
import { must, openstackProgram, run, shoalBin, startCloud } from '../../e2e/cloud.ts';
import { click, see } from '../../e2e/steps.ts';
import { lacking, skipIf } from '../../skip.ts';
import { until } from '../../until.ts';
import { bob, startGlewlwyd } from './glewlwyd.ts';
import { startProvider } from './provider.ts';

const missing = lacking('chromium', 'openstack-dashboard', 'python3-openstackclient', 'glewlwyd', 'openssl');
const withClients = skipIf(test.serial, missing);
const secret = 'secret-of_the.client';
const stepMs = 40_000;
const site = {};

const horizonSettings = `
WEBSSO_ENABLED = True
WEBSSO_CHOICES = (("credentials", "Password"), ("sso", "Company"))
WEBSSO_IDP_MAPPING = {"sso": ("sso", "openid")}
`;

const addSource = (name, issuer, ...more) =>
  site.cloud.shoalOk(
    ...['login-source', 'add', 'oidc', name, '--issuer', issuer, '--client-id', 'shoal'],
    ...['--client-secret-file', join(site.cloud.directory, 'secret'), '--output', 'json', ...more],
  );

test.before(async () => {
  if (missing) return;
  const cloud = await startCloud(2);
  const { directory } = cloud;
  const urls = (await cloud.hosts()).map(({ apiUrl }) => apiUrl);
  const callbacks = (name) => urls.map((url) => url + callbackPath(name));
  Object.assign(site, { cloud, urls, provider: await startProvider(callbacks('sso'), secret) });
  site.provider.people.a1 = { preferred_username: 'alice', groups: ['devs'] };
  site.glewlwyd = await startGlewlwyd(directory, callbacks('glew'), secret);
  site.horizon = await startHorizon(directory, urls[0], horizonSettings);
  writeFileSync(join(directory, 'secret'), `${secret}\n`);
  await cloud.shoalOk('project', 'create', 'web');
  const grant = ['--grant', 'devs=member@web'];
  const dashboard = ['--dashboard', `${site.horizon.url}/auth/websso/`];
  site.added = JSON.parse(
    await addSource('sso', site.provider.issuer, ...grant, ...dashboard, '--label', '<b>Co'),
  );
  await addSource(
    'glew',
    site.glewlwyd.issuer,
    ...grant,
    '--ca-file',
    site.glewlwyd.caFile,
    '--scope',
    'openid',
  );
});
test.after.always(async () => {
  site.provider?.stop();
  await site.glewlwyd?.stop();
  await site.horizon?.stop();
  await site.cloud?.stop();
});

const open = async (t, url) => {
  // The browser does not know glewlwyd's CA.
  const page = await site.horizon.browser.newPage({ ignoreHTTPSErrors: true, locale: 'en' });
  page.setDefaultTimeout(stepMs);
  t.teardown(async () => {
    if (!t.passed) t.log(page.url(), await page.textContent('body'), site.glewlwyd.log());
    await page.close();
  });
  await page.goto(url);
  return page;
};

const signIn = {
  async sso(page) {
    await page.getByLabel('Account').fill('a1');
    await click(page, 'Sign in');
  },
  async glew(page) {
    await page.fill('#username', bob.username);
    await page.fill('#password', bob.password);
    await page.click('#loginbut');
    await page.getByRole('button', { name: 'Continue' }).click();
  },
};

const people = [
  ['sso', '<b>Co', 'alice'],
  ['glew', 'glew', 'bob'],
];

for (const [at, [source, label, name]] of people.entries())
  withClients(`the panel's button leads through ${source} into a project`, async (t) => {
    const page = await open(t, `${site.urls[at]}/#/account`);
    await click(page, `Continue with ${label}`);
    await signIn[source](page);
    await page.getByRole('heading', { name: 'Access' }).waitFor();
    await see(page, name);
    t.regex(await page.textContent('main'), /web[\s\S]*member/);
    t.is(page.url(), `${site.urls[at]}/#/account`);
  });

withClients("the panel refuses a provider's answer that another tab has asked for", async (t) => {
  const page = await open(t, `${site.urls[0]}${callbackPath('sso')}?code=x&state=panel~sso~x`);
  t.regex(await page.getByRole('status').first().textContent(), /begun in another tab/);
});

const userEnv = () => ({ HOME: join(site.cloud.directory, 'home'), XDG_CONFIG_HOME: '', OS_CLOUD: 'shoal' });
const asUser = async (program, ...args) => must(args.join(' '), await run(program, args, userEnv(), '/'));

/** Starts `shoal login`, and confirms it in the browser. */
const shoalLogin = async (t, source, ...args) => {
  const env = { ...process.env, ...userEnv(), BROWSER: 'true' };
  const child = spawn(process.execPath, [shoalBin, 'login', '--source', source, ...args], { env, cwd: '/' });
  t.teardown(() => child.kill());
  const ended = once(child, 'close');
  let said = '';
  child.stderr.on('data', (text) => {
    said += text;
  });
  await until('it names a page', { withinMs: stepMs, catches: true }, async () => said.includes('\n'));
  const page = await open(t, /http\S+/.exec(said)?.[0] ?? said);
  if (source === 'sso' && args.includes('--device')) await click(page, 'Confirm');
  await signIn[source](page);
  t.deepEqual(await ended, [0, null], said);
  return said;
};

withClients('after shoal login, in a browser or with a device code, shoal and openstack work', async (t) => {
  const folder = join(userEnv().HOME, '.config/openstack');
  const file = join(folder, 'clouds.yaml');
  const others = '# Mine\nclouds:\n  other:\n    auth:\n      password: 0123\n';
  mkdirSync(folder, { recursive: true });
  writeFileSync(file, others);
  const refused = await run(
    process.execPath,
    [shoalBin, 'login', site.urls[1], '--cloud', 'other'],
    userEnv(),
  );
  t.regex(refused.err, /has other credentials/);

  t.regex(await shoalLogin(t, 'sso', site.urls[1]), /as alice to the project web/);
  await asUser(process.execPath, shoalBin, 'keypair', 'list');
  t.is(await asUser(openstackProgram, 'project', 'list', '-f', 'value', '-c', 'Name'), 'web\n');
  t.regex(await shoalLogin(t, 'glew', '--device'), /as bob/);
  t.regex(await shoalLogin(t, 'glew'), /as bob/);
  t.true(readFileSync(file, 'utf8').startsWith(others));
  t.is(statSync(file).mode & 0o777, 0o600);

  const { token } = parse(readFileSync(file, 'utf8')).clouds.shoal.auth;
  const headers = { 'x-auth-token': token, 'x-subject-token': token };
  await fetch(`${site.urls[1]}/identity/v3/auth/tokens`, { method: 'DELETE', headers });
  t.regex(
    (await run(process.execPath, [shoalBin, 'keypair', 'list'], userEnv(), '/')).err,
    /"shoal login" again/,
  );
});

withClients('openstack logs in with v3oidcaccesstoken and v3oidcpassword', async (t) => {
  const projects = (env) =>
    run(openstackProgram, ['project', 'list', '-f', 'value', '-c', 'Name'], {
      OS_AUTH_URL: `${site.urls[0]}/identity/v3`,
      OS_PROTOCOL: 'openid',
      OS_PROJECT_NAME: 'web',
      OS_PROJECT_DOMAIN_ID: 'default',
      ...env,
    });
  const byToken = {
    OS_AUTH_TYPE: 'v3oidcaccesstoken',
    OS_IDENTITY_PROVIDER: 'sso',
    OS_ACCESS_TOKEN: await site.provider.accessToken('a1'),
  };
  t.like(await projects(byToken), { status: 0, out: 'web\n' });
  const byPassword = {
    OS_AUTH_TYPE: 'v3oidcpassword',
    OS_IDENTITY_PROVIDER: 'glew',
    // Its discovery document does not list the password grant.
    OS_ACCESS_TOKEN_ENDPOINT: `${site.glewlwyd.issuer}/token`,
    OS_CACERT: site.glewlwyd.caFile,
    OS_CLIENT_SECRET: secret,
    OS_OPENID_SCOPE: 'openid',
    OS_USERNAME: bob.username,
    OS_PASSWORD: bob.password,
  };
  t.is(must('by password', await projects({ ...byPassword, OS_CLIENT_ID: 'shoal' })), 'web\n');
  t.regex((await projects({ ...byPassword, OS_CLIENT_ID: 'other' })).err, /another client/);
});

withClients('Horizon logs in with WebSSO', async (t) => {
  const page = await open(t, `${site.horizon.url}/auth/login/`);
  await page.selectOption('#id_auth_type', 'sso', { force: true });
  await page.click('#loginBtn');
  await signIn.sso(page);
  await page.waitForSelector('#sidebar');
  t.regex(await page.textContent('.topbar'), /web[\s\S]*alice/);
});

withClients("openstack's own commands manage providers, mappings and protocols", async (t) => {
  const rules = join(site.cloud.directory, 'rules.json');
  writeFileSync(
    rules,
    JSON.stringify([{ remote: [{ type: 'OIDC-sub' }], local: [{ user: { name: '{0}' } }] }]),
  );
  const openstack = (line) => site.cloud.openstack('shoal', ...line.split(' '));
  await openstack('identity provider create --remote-id https://idp.test idp');
  await openstack(`mapping create --rules ${rules} plain`);
  t.regex(
    await openstack('federation protocol create --identity-provider idp --mapping plain openid'),
    /plain/,
  );
});

withClients(
  'at a terminal, adding glewlwyd takes a login, and a script is warned of a redirect URI that it lacks',
  async (t) => {
    const { cloud, glewlwyd } = site;
    const options = ['--ca-file', glewlwyd.caFile, '--scope', 'openid'];
    const words = `login-source add oidc other --issuer ${glewlwyd.issuer} --client-id shoal --client-secret-file`;
    const early = await cloud.shoal(...words.split(' '), join(cloud.directory, 'secret'), ...options);
    t.regex(early.err, /is saved, but .* refuses the redirect URI http/);
    await cloud.shoalOk('login-source', 'remove', 'other');

    const command = [process.execPath, shoalBin, 'login-source add oidc glew --client-id shoal', ...options];
    const line = [
      ...command,
      '--issuer',
      glewlwyd.issuer,
      '--client-secret-file - --data',
      cloud.directory,
    ].join(' ');
    const env = { ...process.env, BROWSER: '', DISPLAY: '', WAYLAND_DISPLAY: '' };
    const child = spawn('script', ['-qec', line, '/dev/null'], { env });
    t.teardown(() => child.kill());
    const ended = once(child, 'close');
    let said = '';
    child.stdout.on('data', (text) => {
      said += text;
    });
    // Ctrl-D ends the secret, and the address is pasted after that.
    child.stdin.write(`${secret}\n\x04`);
    await until(
      'it names a page',
      { withinMs: stepMs, catches: true },
      async () => /Paste/.test(said) || child.exitCode !== null,
    );
    const page = await open(t, /Log in at (\S+)/.exec(said)?.[1] ?? said);
    // As on another machine, the browser does not reach the command.
    await page.route(/\/callback\?/, (route) => route.abort());
    const back = page.waitForRequest(/\/callback\?/);
    await signIn.glew(page);
    child.stdin.write(`${(await back).url()}\n`);
    t.deepEqual(await ended, [0, null], said);
    t.regex(said, /The login works: bob is in .*devs/);
  },
);

withClients('a source is changed, listed and removed, and a refused one leaves nothing', async (t) => {
  const { cloud, provider, added, urls } = site;
  t.true(urls.some((url) => added.redirect_uri === url + callbackPath('sso')));
  t.deepEqual(JSON.parse(await addSource('sso', provider.issuer, '--grant', 'devs=reader@web')), added);
  await t.throwsAsync(addSource('sso', provider.issuer, '--grant', 'Devs=reader@web'), { message: /case/ });
  await t.throwsAsync(addSource('bad', site.glewlwyd.issuer), { message: /certificate/ });
  t.notRegex(await cloud.openstack('shoal', 'domain', 'list'), /\bbad\b/);
  await cloud.shoalOk('login-source', 'remove', 'glew');
  const sources = JSON.parse(await cloud.shoalOk('login-source', 'list', '--output', 'json'));
  t.like(sources, [{ name: 'idp' }, { name: 'sso', type: 'oidc', domain: 'sso', url: provider.issuer }]);
});
