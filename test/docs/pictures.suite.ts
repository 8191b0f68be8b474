/** `npm run pictures`: photographs the panel of a dev cluster with three hosts and real guests. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { desktop, panelSuite } from '../e2e/browser.ts';
import { qemuMissing } from '../e2e/cloud.ts';
import { openRow, row, see, visit } from '../e2e/steps.ts';
import { guestImage } from '../guest/guest.ts';

const servers = { web: '1G', db: '2G', mail: '1G', wiki: '512M' };
/** For the boots to leave the figures, and for the graphs to get a line. */
const settleMs = 90_000;

const { panels, test } = panelSuite({ hosts: 3, missing: qemuMissing() });

const photograph = async (page, name, height = desktop.height) => {
  await page.setViewportSize({ ...desktop, height });
  await page.mouse.move(0, 0);
  await page.screenshot({ path: `docs/pictures/${name}.png` });
};

test('four servers run and are backed up', async () => {
  const { directory, shoalOk } = panels.cloud;
  // `launch` keeps its SSH key there.
  process.env.XDG_CONFIG_HOME = directory;
  await shoalOk('image', 'create', 'busybox', '--file', await guestImage());
  for (const [name, memory] of Object.entries(servers))
    await shoalOk('launch', 'busybox', '--name', name, '--memory', memory, '--no-shell');
  const [url, keyFile] = [join(directory, 'backups'), join(directory, 'recovery.key')];
  mkdirSync(url);
  await shoalOk('backup', 'target', 'add', 'offsite', '--url', url, '--key-file', keyFile);
  await shoalOk('backup', 'run', '--wait');
});

test('pictures of the healthy cluster', async () => {
  const page = await panels.as('admin');
  await sleep(settleMs);
  await see(page, 'The cluster is healthy.');
  await photograph(page, 'overview', 936);
  await visit(page, 'hosts');
  await see(row(page, 'shoal-3'), /\d+% busy/);
  await photograph(page, 'hosts');
  await openRow(page, 'servers', 'web');
  await page.locator('.chart canvas').first().waitFor();
  await photograph(page, 'server', 984);
  await visit(page, 'launch');
  await photograph(page, 'launch', 884);
});

test('a picture of health with a dead host', async () => {
  const page = await panels.as('admin');
  await panels.cloud.shoalOk('dev', 'kill', 'shoal-3', '--power');
  await visit(page, 'health');
  await see(page, 'Host shoal-3 is dead');
  await photograph(page, 'health');
});
