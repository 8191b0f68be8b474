/** HTTPS, proxies, tenants' pages and failover on a dev cluster, with real clients and the commands of docs/operate/tls.md. */
import { spawn } from 'node:child_process';
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parseEnv } from 'node:util';
import test from 'ava';
import { chromium } from 'playwright-core';
import { takePorts } from '../ports.ts';
import { lacking, skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { clientsMissing, openstackProgram, run, shoalBin, startCloud, type TestCloud } from './cloud.ts';
import { submit } from './steps.ts';

const skipped =
  clientsMissing() ||
  lacking('curl', 'rclone', 'awscli', 'nginx-light', 'openssl', 'chromium', 'libnss3-tools');
const scenario = skipIf(test.serial, skipped);

let cloud: TestCloud;
let [api, s3, ca, token, account] = ['', '', '', '', ''];
let s3Env = {};
const file = (name: string): string => join(cloud.directory, name);
const secure = (url: string): string => url.replace('http:', 'https:');
const ok = async (...command: Parameters<typeof run>): Promise<string> => {
  const { status, out, err } = await run(...command);
  if (status !== 0) throw new Error(`${command[0]} ${command[1].join(' ')}: ${err}`);
  return out;
};
const curl = (...args: string[]) => ok('curl', ['-sS', '--noproxy', '*', '--cacert', ca, ...args]);
const statusOf = (...args: string[]) => curl('-o', '/dev/null', '-w', '%{http_code}', ...args);
const aws = (...args: string[]) =>
  ok('/usr/bin/aws', ['--endpoint-url', secure(s3), ...args], { ...s3Env, AWS_CA_BUNDLE: ca });
const set = (name: string, value: string) => cloud.shoalOk('config', 'set', name, value);
const put = (path: string, headers = {}, body = '') =>
  fetch(`${api}${account}/${path}`, { method: 'PUT', headers: { 'x-auth-token': token, ...headers }, body });

test.before(async () => {
  if (skipped) return;
  cloud = await startCloud(3);
  ({ apiUrl: api, s3Url: s3 } = await cloud.host('shoal-1'));
  ca = file('shoal-1/ca.pem');
  const login = await cloud.token('shoal-1');
  [token, account] = [login.token, new URL(login.storageUrl).pathname];
  s3Env = { ...parseEnv(await readFile(file('s3.env'), 'utf8')), AWS_EC2_METADATA_DISABLED: 'true' };
  await aws('s3', 'mb', 's3://over-tls');
  await cloud.shoalOk('object', 'put', 'over-tls', ca, '--cloud', 'shoal-tls');
  await cloud.shoalOk('admin', 'clouds-yaml', '--file', file('mine.yaml'));
});
test.after.always(() => cloud?.stop());

scenario('every host has the same CA, and curl, Python and Go accept its certificates', async (t) => {
  for (const { apiUrl } of await cloud.hosts())
    t.is(await curl(`${secure(apiUrl)}/ca.pem`), await readFile(ca, 'utf8'));
  const strictPython = `
import ssl, sys, urllib.request
context = ssl.create_default_context(cafile=sys.argv[1])
context.verify_flags |= ssl.VERIFY_X509_STRICT
print(urllib.request.urlopen(sys.argv[2], context=context).status)`;
  t.is(await ok('/usr/bin/python3', ['-c', strictPython, ca, `${secure(api)}/healthcheck`]), '200\n');
  t.notRegex(await cloud.openstack('shoal-tls', 'catalog', 'list', '-f', 'json'), /http:/);
  const remote = `:s3,provider=Other,env_auth,endpoint='${secure(s3)}':over-tls`;
  t.is(
    await ok('/usr/bin/rclone', ['--ca-cert', ca, 'lsf', remote], { ...s3Env, AWS_CA_BUNDLE: '' }),
    'ca.pem\n',
  );
});

scenario('a host that has no certificate, as after an upgrade, issues one under the same CA', async (t) => {
  await cloud.shoalOk('dev', 'kill', 'shoal-3');
  for (const name of ['ca.pem', 'tls.json']) await rm(file(`shoal-3/${name}`));
  await cloud.shoalOk('dev', 'start', 'shoal-3');
  t.is(await statusOf(`${secure((await cloud.host('shoal-3')).apiUrl)}/`), '200');
});

scenario('behind nginx, links and bucket policies follow the client once the proxy is trusted', async (t) => {
  const port = await takePorts(2);
  const names = ['-subj', '/CN=proxy', '-addext', 'subjectAltName=IP:127.0.0.1'];
  await ok(
    'openssl',
    ['req', '-x509', '-newkey', 'rsa:2048', '-nodes', ...names, '-keyout', 'proxy.key', '-out', 'proxy.pem'],
    {},
    cloud.directory,
  );
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (kind) => `${kind}_temp_path tmp;`,
  );
  await writeFile(
    file('nginx.conf'),
    `daemon off; master_process off; pid nginx.pid; events {}
    http {
      access_log off; ${temporary.join(' ')}
      ssl_certificate proxy.pem; ssl_certificate_key proxy.key;
      proxy_bind 127.0.0.2;
      proxy_http_version 1.1;
      proxy_set_header Host $http_host;
      proxy_set_header X-Forwarded-Host $http_host;
      proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
      proxy_set_header X-Forwarded-Proto $scheme;
      server { listen 127.0.0.1:${port} ssl; location / { proxy_pass ${api}; } }
      server { listen 127.0.0.1:${port + 1} ssl; location / { proxy_pass ${s3}; } }
    }`,
  );
  const nginx = spawn('/usr/sbin/nginx', ['-p', cloud.directory, '-c', 'nginx.conf', '-e', 'stderr'], {
    stdio: 'inherit',
  });
  t.teardown(() => void nginx.kill());
  const proxy = `https://127.0.0.1:${port}`;
  const viaProxy = ['--cacert', file('proxy.pem')];
  const selfLink = async (...args: string[]) => JSON.parse(await curl(...args)).version.links[0].href;
  const Condition = {
    Bool: { 'aws:SecureTransport': 'true' },
    IpAddress: { 'aws:SourceIp': '127.0.0.1/32' },
  };
  const Statement = [
    {
      Effect: 'Allow',
      Principal: '*',
      Action: 's3:GetObject',
      Resource: 'arn:aws:s3:::over-tls/*',
      Condition,
    },
  ];
  await aws(
    's3api',
    'put-bucket-policy',
    '--bucket',
    'over-tls',
    '--policy',
    JSON.stringify({ Version: '2012-10-17', Statement }),
  );
  const readViaProxy = () => statusOf(...viaProxy, `https://127.0.0.1:${port + 1}/over-tls/ca.pem`);

  t.is(await until('nginx answers', () => readViaProxy().catch(() => false)), '403');
  await set('trustedProxies', '127.0.0.2');
  t.is(await readViaProxy(), '200');
  t.is(await statusOf(`${secure(s3)}/over-tls/ca.pem`), '200');
  t.is(await statusOf('-H', 'X-Forwarded-Proto: https', `${s3}/over-tls/ca.pem`), '403');
  t.is(await selfLink(...viaProxy, `${proxy}/identity/v3`), `${proxy}/identity/v3/`);
  await set('publicUrl', proxy);
  t.is(await selfLink(`${api}/identity/v3`), `${proxy}/identity/v3/`);
  await cloud.shoalOk('config', 'unset', 'publicUrl');
});

scenario('the operator’s certificate is served, and replaced, without a restart', async (t) => {
  const { port } = new URL(api);
  const names = ['-subj', '/CN=cloud.test', '-addext', 'subjectAltName=DNS:cloud.test'];
  const ask = [
    '--cacert',
    file('own.pem'),
    '--resolve',
    `cloud.test:${port}:127.0.0.1`,
    `https://cloud.test:${port}/`,
  ];
  await set('tls.keyFile', file('own.key'));
  await set('tls.certificateFile', file('own.pem'));
  for (const round of ['first', 'second']) {
    await ok(
      'openssl',
      ['req', '-x509', '-newkey', 'rsa:2048', '-nodes', ...names, '-keyout', 'own.key', '-out', 'own.pem'],
      {},
      cloud.directory,
    );
    t.is(await until(`the ${round} certificate is served`, () => statusOf(...ask).catch(() => false)), '200');
  }
  t.is(await statusOf(`${secure(api)}/`), '200', 'clients of the cluster’s CA go on');
});

/** Trusts the cluster's CA, and has the admin logged in to the panel over HTTPS. */
const openPanel = async (t) => {
  const database = file('home/.pki/nssdb');
  await mkdir(database, { recursive: true });
  await ok('certutil', ['-d', `sql:${database}`, '-A', '-t', 'C,,', '-n', 'shoal', '-i', ca]);
  const browser = await chromium.launch({
    executablePath: '/usr/bin/chromium',
    args: ['--no-sandbox', '--disable-gpu', '--disable-background-networking'],
    env: { ...process.env, HOME: file('home') },
  });
  t.teardown(() => browser.close());
  const page = await browser.newPage();
  page.setDefaultTimeout(120_000);
  await page.goto(`${secure(api)}/#/objects`);
  await page.getByLabel('User').fill('admin');
  await page
    .getByLabel('Password')
    .fill(String(/password: "?([\w-]+)/.exec(await readFile(file('clouds.yaml'), 'utf8'))?.[1]));
  await page.getByRole('button', { name: 'Log in' }).click();
  await page.getByRole('link', { name: 'over-tls' }).waitFor();
  return page;
};

scenario(
  'a tenant’s page cannot read the panel’s session, and a site has an origin of its own',
  async (t) => {
    const script = `<script>try { window.found = 'keys: ' + Object.keys(sessionStorage) } catch (e) { window.found = e.name }</script>`;
    const html = {
      'content-type': 'text/html',
      'content-security-policy': 'sandbox allow-same-origin allow-scripts',
    };
    const meta = 'x-container-meta';
    await put('site', {
      'x-container-read': '.r:*',
      [`${meta}-web-index`]: 'index.html',
      [`${meta}-web-error`]: '.html',
    });
    for (const name of ['index.html', '404.html', 'docs/index.html']) await put(`site/${name}`, html, script);
    await put(
      'site/a.svg',
      { 'content-type': 'image/svg+xml' },
      `<svg xmlns="http://www.w3.org/2000/svg">${script}</svg>`,
    );
    await set('siteDomain', 'sites.localhost');
    const page = await openPanel(t);
    const found = async (url: string) => {
      await page.goto(url);
      return page.evaluate('window.found');
    };
    for (const path of [
      `${account}/site/`,
      `${account}/site/a.svg`,
      `${account}/site/none`,
      `${account.replace('/object-store', '')}/site/index.html`,
    ])
      t.is(await found(secure(api) + path), 'SecurityError', path);
    for (const range of ['0-9', '0-3,8-9'])
      t.regex(
        await curl('-D-', '-r', range, `${api}${account}/site/index.html`),
        /^HTTP\/1.1 206.*Content-Security-Policy: sandbox.*nosniff/s,
      );
    const site = `https://site-${account.split('AUTH_')[1]}.sites.localhost:${new URL(api).port}`;
    await until('the certificate has the sites', () =>
      statusOf('--connect-to', '::127.0.0.1:', site).catch(() => false),
    );
    t.is(await found(`${site}/docs`), 'keys: ');
    t.is(page.url(), `${site}/docs/`);
  },
);

scenario('with plain HTTP off, the CLI goes on, and so does a clouds.yaml written on a host', async (t) => {
  await set('allowHttp', 'false');
  t.deepEqual([await statusOf(`${api}/identity/v3`), await statusOf(`${s3}/healthcheck`)], ['403', '403']);
  t.is(await statusOf(`${api}/cluster/v1/ready`), '200');
  t.regex(await cloud.shoalOk('object', 'list'), /over-tls/);
  const env = { OS_CLIENT_CONFIG_FILE: file('mine.yaml'), OS_CLOUD: 'shoal' };
  t.regex(await ok(openstackProgram, ['container', 'list'], env), /over-tls/);
});

scenario('the CLI and an open panel go on through another host when theirs dies', async (t) => {
  const page = await openPanel(t);
  await cloud.shoalOk('dev', 'kill', 'shoal-1');
  await page.getByText(/The panel now works through shoal-[23]/).waitFor();
  await submit(page, 'Create bucket', { Name: 'elsewhere' });
  await page.getByRole('heading', { name: 'elsewhere' }).waitFor();
  const env = { OS_CLIENT_CONFIG_FILE: file('mine.yaml') };
  t.regex(await ok(process.execPath, [shoalBin, 'object', 'list'], env), /elsewhere/);
  t.regex(await cloud.shoalOk('object', 'list'), /elsewhere/);
});
