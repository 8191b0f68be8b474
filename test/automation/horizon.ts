/** Debian's Horizon with the settings of docs/examples/horizon.py, in front of a dev cluster, and a browser for it. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { chromium } from 'playwright-core';
import { checkout } from '../docs/blocks.ts';
import { takePorts } from '../ports.ts';
import { patienceMs, until } from '../until.ts';

export const startHorizon = async (directory, apiUrl, moreSettings = '') => {
  const example = readFileSync(join(checkout, 'docs/examples/horizon.py'), 'utf8');
  const settings = `from openstack_dashboard.settings import *\n${example.replace('http://127.0.0.1:9700', apiUrl)}`;
  writeFileSync(join(directory, 'test_settings.py'), settings + moreSettings);
  const address = `127.0.0.1:${await takePorts(1)}`;
  const args = ['/usr/share/openstack-dashboard/manage.py', 'runserver', '--insecure', '--noreload', address];
  const env = { ...process.env, PYTHONPATH: directory, DJANGO_SETTINGS_MODULE: 'test_settings' };
  const server = spawn('/usr/bin/python3', args, { env });
  let log = '';
  for (const stream of [server.stdout, server.stderr])
    stream.on('data', (text) => {
      log += text;
    });
  const url = `http://${address}`;
  await until(
    'Horizon answers',
    { catches: true },
    async () => server.exitCode !== null || (await fetch(`${url}/auth/login/`)).ok,
  );
  if (server.exitCode !== null) throw new Error(log);
  const browser = await chromium.launch({
    executablePath: '/usr/bin/chromium',
    args: ['--no-sandbox', '--disable-gpu'],
  });

  return {
    url,
    browser,
    /** What Horizon has logged since the last call. */
    takeLog() {
      const taken = log;
      log = '';
      return taken;
    },
    async logIn({ username, password }) {
      const page = await browser.newPage({ baseURL: url, viewport: { width: 1400, height: 1000 } });
      page.setDefaultTimeout(patienceMs);
      await page.goto('/auth/login/');
      await page.fill('#id_username', username);
      await page.fill('#id_password', password);
      await page.click('#loginBtn');
      await page.waitForSelector('#sidebar');
      return page;
    },
    async stop() {
      await browser.close();
      server.kill();
      await once(server, 'exit');
    },
  };
};

/** Links, forms that open as dialogs, and tabs that load when they are chosen. */
const linksIn = (html, path) =>
  [
    ...[...html.matchAll(/<a\s[^>]*href=["'](\/[^"'#]*)/g)].map(([, link]) => link),
    ...[...html.matchAll(/href="(\?tab=[^"]*)"[^>]*data-loaded='false'/g)].map(
      ([, tab]) => path.split('?')[0] + tab,
    ),
  ].map((link) => link.replaceAll('&amp;', '&'));

const patternOf = (path) =>
  path.replace(/[\da-f-]{32,36}|(?<=\/)\d+(?=\/)/g, 'ID').replace(/\?(?!tab=).*/, '');

const drawnByAngular = /^\/\w+\/(images|key_pairs|server_groups|containers|roles|metadata_defs)\/?$/;

const skipped = [
  // Horizon's templates for these dialogs are broken when they are opened as pages.
  /\/backups\/.*\/restore\//,
  /\/rbac_policies\/.*\/update/,
  // Only a form that has just been sent leads here.
  /\/application_credentials\/success\//,
  // Horizon shows a project's details to admins only, and members cannot see an external subnet.
  /^\/identity\/[\da-f]{32}\/detail\//,
  /^\/project\/networks\/subnets\//,
  // shoal has no DHCP agents.
  /\/agents\/add/,
];

/** Opens one page of each kind. Those that Angular draws run in the browser; the rest are only fetched, which is much faster. */
export const crawl = async (horizon, page, within) => {
  const faults = [];
  page.on('response', (response) => {
    if (response.status() >= 400) faults.push(`${response.url()}: ${response.status()}`);
  });
  const menu = linksIn(await page.innerHTML('#sidebar'), '');
  const queue = new Map(menu.filter((path) => within.test(path)).map((path) => [path, path]));
  horizon.takeLog();
  for (const path of queue.values()) {
    const response = await (drawnByAngular.test(path)
      ? page.goto(path, { waitUntil: 'networkidle' })
      : page.request.get(path));
    const html = await (drawnByAngular.test(path) ? page.content() : response.text());
    const alerts =
      html
        .replace(/<script.*?<\/script>/gs, '')
        .match(/(?<=<strong>(Error|Danger|Warning): <\/strong>)[^<]*/g) ?? [];
    const logged = horizon.takeLog().match(/^.*(Recoverable error|Not Found|Exception|Error:).*$/gm) ?? [];
    const status = response.ok() ? [] : [response.status()];
    faults.push(...[...status, ...alerts, ...logged].map((fault) => `${path}: ${fault}`));
    for (const link of linksIn(html, path))
      if (within.test(link) && !skipped.some((pattern) => pattern.test(link)) && !queue.has(patternOf(link)))
        queue.set(patternOf(link), link);
  }
  return { visited: [...queue.keys()], faults };
};
