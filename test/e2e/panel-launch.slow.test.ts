/** A new member's servers, and the first page that shows them. The agent is real, and its hypervisor and devices are fakes. */

import { spawn } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { cpus, release } from 'node:os';
import { basename, join } from 'node:path';
import dashboard from '../../cli/packaging/prometheus/shoal-dashboard.json' with { type: 'json' };
import { catalogue } from '../../proto/catalogue.ts';
import { scratch } from '../import/samples.ts';
import { takePorts } from '../ports.ts';
import { lacking } from '../skip.ts';
import { until } from '../until.ts';
import { panelSuite, password } from './browser.ts';
import { inspect } from './looks.ts';
import {
  choose,
  click,
  fileOf,
  fill,
  finishDialog,
  gone,
  hasStatus,
  openRow,
  openTab,
  request,
  row,
  see,
  submit,
  tryDialog,
  visit,
} from './steps.ts';

const { panels, test } = panelSuite({ hosts: 1, hasFakeHypervisor: true, missing: lacking('prometheus') });

const formOf = (page) => page.locator('main form');
const cardOf = (page, title) => page.locator('.card', { hasText: title });
const errorAt = (page, name) => page.locator(`.field:has([name=${name}]) [role=alert]`);
const launch = async (page, fields = {}) => {
  await fill(formOf(page), fields);
  await click(page, 'Launch');
};
const serverNamed = async (page, name) => {
  const version = { 'openstack-api-version': 'compute 2.91' };
  const { servers } = await request(page, 'GET', '/compute/v2.1/servers/detail', undefined, version);
  return servers.find((server) => server.name === name);
};

/** It has the catalogue's first system, and answers once `isUp` resolves. */
const startMirror = async (t) => {
  const { at, sh } = scratch(t);
  sh('qemu-img create -qf qcow2 disk.qcow2 1M');
  const disk = await readFile(at('disk.qcow2'));
  const sums = `${hash('sha512', disk)}  ${basename(catalogue[0].url)}\n`;
  const isUp = Promise.withResolvers();
  const server = createServer(({ url }, answer) =>
    isUp.promise.then(() => answer.end(url.endsWith('SUMS') ? sums : disk)),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => server.close().closeAllConnections());
  await panels.cloud.shoalOk(
    'config',
    'set',
    'distributionSource',
    `http://127.0.0.1:${server.address().port}`,
  );
  return isUp;
};

test("a new member's first server needs no upload, and has any size within the quota", async (t) => {
  const admin = await panels.as('admin');
  await see(cardOf(admin, 'Last complete backup'), 'The cloud is not backed up.');
  await visit(admin, 'projects');
  await submit(admin, 'Create project', { Name: 'reef' });
  await submit(admin, 'Edit quotas', { vCPUs: '32' });
  await visit(admin, 'users');
  await submit(admin, 'Create user', { Name: 'nemo', Password: password, Project: 'reef' });
  const page = await panels.as('nemo');
  await click(page, 'Launch server');
  await launch(page, { Name: 'web', vCPUs: '1.5', 'Memory in MiB': '128' });
  await see(errorAt(page, 'vcpus'), 'Give a whole number');
  await see(errorAt(page, 'ram'), 'It needs at least 512 MiB.');
  await launch(page, { vCPUs: '255', 'Memory in MiB': '1.5 GB', 'Disk in GiB': '7GB' });
  await see(errorAt(page, 'source'), 'cannot download debian-13');

  const isUp = await startMirror(t);
  await launch(page);
  await see(page, 'Downloading Debian 13');
  isUp.resolve();
  await see(errorAt(page, 'vcpus'), /quota/i);
  t.deepEqual(await inspect(page, 'launch over the quota'), []);
  await launch(page, { vCPUs: '3' });
  await hasStatus(page, 'Running');
  await see(page, /ssh .*debian@/);
  t.like((await serverNamed(page, 'web')).flavor, { vcpus: 3, ram: 1536, disk: 7 });
  t.is((await request(page, 'GET', '/image/v2/images')).images.length, 1);
});

test('a server is resized by one number, and its priority is set and reset', async (t) => {
  const page = await panels.as('nemo');
  await choose(page, null, 'Resize');
  t.regex(await tryDialog(page), /change a number/);
  t.regex(await tryDialog(page, { 'Disk in GiB': '6' }), /at least 7/);
  t.deepEqual(await inspect(page, 'resize'), []);
  await finishDialog(page, { 'Disk in GiB': '7', vCPUs: '5' });
  await click(page, 'Confirm resize');
  await click(page, 'Change priority');
  t.regex(await tryDialog(page, { Priority: '101' }), /from 0 to 100/);
  await finishDialog(page, { Priority: '0' });
  t.like(await serverNamed(page, 'web'), {
    flavor: { vcpus: 5, ram: 1536, disk: 7 },
    metadata: { 'shoal:priority': '0' },
  });
  await gone(page.getByText('50 (default)'));
  await submit(page, 'Change priority', { Priority: '' });
  await see(page, '50 (default)');
});

test('the Hardware tab grows the root disk of a running server', async (t) => {
  const page = await panels.as('nemo');
  await openTab(page, 'Hardware');
  for (const text of ['1.5 GiB', 'Root: 7 GiB, replicated']) await see(cardOf(page, 'vCPUs'), text);
  await click(page, 'Grow root disk');
  t.regex(await tryDialog(page, { 'Size in GiB': '7' }), /at least 8/);
  await finishDialog(page, { 'Size in GiB': '30 GB' });
  await see(page, 'Root: 30 GiB, replicated');
  t.like(await serverNamed(page, 'web'), { status: 'ACTIVE', flavor: { vcpus: 5, disk: 30 } });
  t.deepEqual(await inspect(page, 'hardware with its size'), []);
  await click(page, 'More actions');
  await page.getByRole('group', { name: 'Copies' }).getByRole('menuitem', { name: 'Clone' }).waitFor();
  t.deepEqual(await inspect(page, 'more actions'), []);
  await page.keyboard.press('Escape');
  await openTab(page, 'Overview');
});

test('a server is cloned on a cluster of one host', async (t) => {
  const page = await panels.as('nemo');
  await see(page, /^Replicated/);
  t.notRegex(await cardOf(page, 'Details').textContent(), /restarts elsewhere/);
  await choose(page, null, 'Clone');
  await finishDialog(page, { Name: 'twin', 'Leave it stopped': true });
  await page.getByRole('heading', { name: 'twin' }).waitFor();
  await hasStatus(page, 'Stopped');
  // Longer than a message without details stays.
  await page.waitForTimeout(5_500);
  const result = page.locator('.toast', { hasText: 'Creating twin' });
  t.regex(await result.textContent(), /Access.*password/);
  t.deepEqual(await inspect(page, 'result of a clone'), []);
  await result.getByRole('button', { name: 'Dismiss' }).click();
  t.like((await serverNamed(page, 'twin')).flavor, { vcpus: 5, ram: 1536 });
});

test('a server goes directly on the LAN once an admin allows it, and the LAN counts its addresses', async (t) => {
  const [page, admin] = [await panels.as('nemo'), await panels.as('admin')];
  await visit(page, 'launch');
  await see(page, 'An admin can also allow servers directly on the LAN.');
  await visit(page, 'servers');
  await openRow(admin, 'networks', 'public');
  await see(admin, 'Outgoing traffic on host shoal-1');
  const free = admin.locator('[data-label="Free addresses"]');
  const before = Number.parseInt(await free.textContent(), 10);
  await submit(admin, 'Allow a project', { Project: 'reef' });
  await visit(page, 'launch');
  const [{ allocation_pools }] = (await request(admin, 'GET', '/network/v2.0/subnets')).subnets.filter(
    ({ network_id }) => admin.url().endsWith(network_id),
  );
  const [{ end }] = allocation_pools;
  await launch(page, { Name: 'nas', Network: 'Directly on the LAN: public', Address: '198.51.100.7' });
  await see(errorAt(page, 'address'), 'outside the ranges');
  t.deepEqual(await inspect(page, 'launch on the LAN'), []);
  await launch(page, { Address: end, Firmware: 'UEFI', 'Second disk in GiB': '2 GB' });
  await hasStatus(page, 'Running');
  const [{ addr }, ...others] = (await serverNamed(page, 'nas')).addresses.public;
  t.deepEqual([addr, others], [end, []]);
  await see(page, `debian@${addr}`);
  t.is(await page.getByRole('button', { name: 'Add floating IP' }).count(), 0);
  await see(row(admin, 'nas'), addr);
  await see(free, `${before - 1} of`);
  t.deepEqual(await inspect(admin, 'LAN'), []);
  await choose(admin, 'reef', 'Disallow');
  t.regex(await tryDialog(admin), /still has servers/);
  await click(admin, 'Cancel');
  await openTab(page, 'Hardware');
  await see(page.locator('.facts'), 'UEFI');
  await see(page.locator('tbody'), '2 GiB');
});

test('an admin leaves the addresses to the LAN, and a server then has none from the cloud', async (t) => {
  const [page, admin] = [await panels.as('nemo'), await panels.as('admin')];
  await click(admin, 'Change addressing');
  await fill(admin.getByRole('dialog'), { 'Addresses come from': "The LAN's DHCP server, or the guest" });
  await see(admin, 'no security groups');
  t.deepEqual(await inspect(admin, 'addressing'), []);
  await finishDialog(admin);
  await visit(page, 'launch');
  await fill(formOf(page), { Name: 'free', Network: 'Directly on the LAN: public' });
  for (const Address of ['198.51.100.7', '']) {
    await fill(formOf(page), { Address });
    await see(page, 'no security group protects the server');
  }
  await launch(page);
  await see(page, 'The LAN or the guest chooses its address.');
  await request(page, 'DELETE', `/compute/v2.1/servers/${(await serverNamed(page, 'free')).id}`);
  await openRow(page, 'servers', 'nas');
});

test('a member restores a server from its own backups', async (t) => {
  const [page, admin] = [await panels.as('nemo'), await panels.as('admin')];
  await openTab(page, 'Backups');
  await see(page, 'No backup holds this server');
  const target = {
    name: 'shelf',
    url: join(panels.cloud.directory, 'shelf'),
    key: 'a'.repeat(64),
    everyMs: null,
  };
  await request(admin, 'POST', '/cluster/v1/backup/targets', target);
  await request(admin, 'POST', '/cluster/v1/backup-runs', {});
  await visit(admin, 'overview');
  await cardOf(admin, 'Last complete backup').locator('time').waitFor();
  await openRow(page, 'servers', 'twin');
  await openTab(page, 'Backups');
  await click(page, /^Actions for/);
  await page.getByRole('menuitem', { name: 'Restore' }).click();
  await finishDialog(page);
  await see(page, 'Succeeded');
  t.deepEqual(await inspect(page, 'server backups'), []);
  await page.getByRole('link', { name: 'twin-restored' }).click();
  await page.getByRole('heading', { name: 'twin-restored' }).waitFor();
});

test('an ISO is uploaded in the launch form, which keeps its input and leads to the console', async (t) => {
  const page = await panels.as('nemo');
  await visit(page, 'launch');
  await fill(formOf(page), { Name: 'desk', 'Disk in GiB': '12' });
  const iso = Buffer.alloc(65_536).fill('\x01CD001', 0x8000, 0x8006);
  await submit(page, 'Upload image', { 'Image file': fileOf('drivers.iso', iso) });
  await submit(page, 'Upload image', { 'Image file': fileOf('setup.iso', iso), 'It installs Windows': true });
  t.is(await page.getByLabel('SSH key').count(), 0);
  t.deepEqual(await inspect(page, 'launch from an ISO'), []);
  await launch(page, { 'Second CD': 'drivers' });
  await hasStatus(page, 'Running');
  t.regex(page.url(), /\/console$/);
  t.like(await serverNamed(page, 'desk'), { key_name: null, flavor: { disk: 12 } });
  await openTab(page, 'Hardware');
  for (const text of ['setup', 'drivers', 'UEFI']) await see(page.locator('.facts'), text);

  const { image } = await serverNamed(page, 'desk');
  const { key_name } = await serverNamed(page, 'web');
  const server = { name: 'keyed', imageRef: image.id, flavorRef: '1', key_name };
  const { id } = (await request(page, 'POST', '/compute/v2.1/servers', { server })).server;
  await visit(page, `servers/${id}`);
  await see(page, 'Install its system in the console first');
  t.notRegex(await cardOf(page, 'Connect').textContent(), /key pair|chmod/);
  await request(page, 'DELETE', `/compute/v2.1/servers/${id}`);
});

test('the first page begins with the cluster for an admin, and with their servers for a member', async (t) => {
  const [page, admin] = [await panels.as('nemo'), await panels.as('admin')];
  await visit(page, 'overview');
  await see(row(page, 'web'), '0% of 5 vCPUs');
  t.deepEqual(await page.locator('main h2').allTextContents(), ['Servers of reef', 'Quotas of reef']);
  t.deepEqual(await inspect(page, 'overview of a member'), []);
  const { network } = await request(admin, 'POST', '/network/v2.0/networks', {
    network: { name: 'dmz', 'router:external': true },
  });
  await request(admin, 'POST', '/network/v2.0/subnets', {
    subnet: { network_id: network.id, cidr: '192.0.2.0/30', ip_version: 4, enable_dhcp: false },
  });
  await request(admin, 'POST', '/network/v2.0/ports', { port: { network_id: network.id } });
  await admin.reload();
  await see(admin.locator('.supply').first(), '0 of 1 free');
  await see(admin, /\d+% busy/);
  await see(admin, 'Nothing is under way.');
  t.deepEqual(await inspect(admin, 'overview of an admin'), []);
});

test("Prometheus answers the dashboard's queries with a line for each running server", async (t) => {
  const { at, write } = scratch(t);
  const { token } = await panels.cloud.token('shoal-1');
  const job = {
    job_name: 'shoal',
    scrape_interval: '2s',
    authorization: { credentials: token },
    static_configs: [{ targets: [new URL(panels.origins[0]).host] }],
  };
  const config = write('prometheus.yml', JSON.stringify({ scrape_configs: [job] }));
  const address = `127.0.0.1:${await takePorts()}`;
  const prometheus = spawn(
    'prometheus',
    [`--config.file=${config}`, `--storage.tsdb.path=${at('data')}`, `--web.listen-address=${address}`],
    { stdio: 'ignore' },
  );
  t.teardown(() => prometheus.kill('SIGKILL') && once(prometheus, 'exit'));
  const ask = async ({ expr }) => {
    const query = expr.replace('$project', '.*').replace('$server', 'web|twin').replace('$__interval', '1m');
    return (await fetch(`http://${address}/api/v1/query?${new URLSearchParams({ query })}`)).json();
  };
  const queries = dashboard.panels.flatMap(({ targets }) => targets);
  await until(
    'the first scrape',
    { catches: true },
    async () => (await ask(queries[0])).data.result.length > 0,
  );
  for (const query of queries) t.is((await ask(query)).status, 'success');
  const { result } = (await ask(queries.find(({ expr }) => expr.includes('memory_size')))).data;
  t.deepEqual(
    result.map(({ metric, value }) => [metric.server, value[1] / 2 ** 20]),
    [['web', 1536]],
  );
});

test('the form has only flavors and images once an admin turns the rest off', async (t) => {
  const page = await panels.as('nemo');
  await panels.cloud.shoalOk('config', 'set', 'customSizes', 'false');
  await panels.cloud.shoalOk('config', 'set', 'distributionSource', 'off');
  await visit(page, 'launch');
  t.notRegex(await formOf(page).textContent(), /Memory in MiB|Ubuntu/);
  await launch(page, { 'm1.small': true });
  await hasStatus(page, 'Running');
  t.is((await serverNamed(page, 'server-1')).flavor.original_name, 'm1.small');
});

test('a host shows its kernel and CPU, and its devices are offered and withdrawn', async (t) => {
  const page = await panels.as('admin');
  await openRow(page, 'hosts', 'shoal-1');
  for (const text of [release(), cpus()[0].model.trim(), /\d+% busy/]) await see(page, text);
  t.deepEqual(await inspect(page, 'host'), []);
  await openTab(page, 'Devices');
  await see(row(page, 'Ethernet'), 'it is a network card');
  await choose(page, '0000:01:00.0', 'Offer');
  t.truthy(await tryDialog(page, { Name: 'two words' }));
  await finishDialog(page, { Name: 'rtx' });
  for (const device of ['<b>GPU</b>', 'Audio']) await see(row(page, device), 'rtx');
  const flavor = { id: 'gpu', name: 'gpu', vcpus: 1, ram: 512, disk: 1 };
  await request(page, 'POST', '/compute/v2.1/flavors', { flavor });
  await request(page, 'POST', '/compute/v2.1/flavors/gpu/os-extra_specs', {
    extra_specs: { 'pci_passthrough:alias': 'rtx:1' },
  });
  await visit(page, 'launch');
  await submit(page, 'Upload image', { 'Image file': fileOf('disk.img', Buffer.alloc(4096, 1)) });
  await launch(page, { Name: 'render', 'rtx:1': true });
  await hasStatus(page, 'Running');
  await visit(page, 'hosts/shoal-1/devices');
  await see(row(page, 'Audio'), 'In use by render');
  t.deepEqual(await inspect(page, 'devices'), []);
  await click(page, 'Maintain');
  await see(page, 'Servers with its devices stay: render.');
  await click(page, 'Cancel');
  await request(page, 'DELETE', `/compute/v2.1/servers/${(await serverNamed(page, 'render')).id}`);
  await choose(page, '0000:01:00.0', 'Withdraw');
  await finishDialog(page);
  await see(row(page, 'Audio'), 'Can be offered');
});
