/** Debian's Horizon with the settings of docs/examples/horizon.py, in front of a dev cluster, and a browser for it. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { chromium } from 'playwright-core';
import { eventually, patienceMs } from '../e2e/cloud.ts';
import { takePorts } from '../ports.ts';
import { checkout } from './stack.ts';

export const startHorizon = async (directory, apiUrl) => {
  const example = readFileSync(join(checkout, 'docs/examples/horizon.py'), 'utf8');
  const settings = `from openstack_dashboard.settings import *\n${example.replace('http://127.0.0.1:9700', apiUrl)}`;
  writeFileSync(join(directory, 'test_settings.py'), settings);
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
  await eventually(
    'Horizon answers',
    patienceMs,
    async () => server.exitCode !== null || (await fetch(`${url}/auth/login/`)).ok,
  );
  if (server.exitCode !== null) throw new Error(log);
  const browser = await chromium.launch({
    executablePath: '/usr/bin/chromium',
    args: ['--no-sandbox', '--disable-gpu'],
  });

  return {
    url,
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
