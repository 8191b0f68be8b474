/** Owners, power, snapshots, groups, hardware and imports in the panel. The agent is real and its hypervisor is a fake. */
import { openSource } from '../../cli/server/import-file.ts';
import { item, ovf, scratch } from '../import/samples.ts';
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

const { panels, test } = panelSuite({ hosts: 1, hasFakeHypervisor: true });

const act = async (page, name, action, fields = {}) => {
  await choose(page, name, action);
  await finishDialog(page, fields);
};

test('a group gives its members its roles, until they leave it', async (t) => {
  const page = await panels.as('admin');
  await visit(page, 'projects');
  await submit(page, 'Create project', { Name: 'reef' });
  await visit(page, 'users');
  for (const Name of ['nemo', 'dory']) await submit(page, 'Create user', { Name, Password: password });
  await openTab(page, 'Groups');
  await submit(page, 'Create group', { Name: 'divers', Description: '<b>Deep</b>' });
  await submit(page, 'Add member', { User: 'nemo' });
  await submit(page, 'Grant role', { Project: 'reef', Role: 'reader' });
  await see(row(page, 'reef'), 'reader');
  t.deepEqual(await inspect(page, 'group'), []);
  await openRow(page, 'projects', 'reef');
  await submit(page, 'Grant role', { 'User or group': 'Group divers', Role: 'member' });
  await visit(page, 'groups');
  await see(row(page, '<b>Deep</b>'), 'member of reef');
  await click(page, 'Create group');
  t.truthy(await tryDialog(page, { Name: 'divers' }));
  await click(page, 'Cancel');

  await openRow(page, 'users', 'dory');
  await submit(page, 'Add to group');
  await see(row(page, 'divers'), 'member of reef');
  await act(page, 'divers', 'Remove');
  await see(page, 'No groups');
  const dory = await panels.open();
  await panels.fillLogIn(dory, 'dory');
  await see(dory, 'has no role on any project');
  await dory.close();
  await see(await panels.as('nemo'), 'Quotas of reef');

  await visit(page, 'groups');
  await submit(page, 'Create group', { Name: 'operators' });
  await submit(page, 'Add member', { User: 'dory' });
  await submit(page, 'Grant role', { Project: 'admin', Role: 'admin' });
  const operator = await panels.as('dory');
  await openRow(operator, 'groups', 'operators');
  await choose(operator, 'dory', 'Remove');
  t.regex(await tryDialog(operator), /Only this group makes you an admin/);
  await operator.close();
});

test("an admin sees who owns another project's server, and works on it", async (t) => {
  const [nemo, page] = [await panels.as('nemo'), await panels.as('admin')];
  await panels.cloud.shoalOk('flavor', 'set', 'm1.tiny', '--spec', 'shoal:root_disk=local');
  await visit(nemo, 'launch');
  await submit(nemo, 'Upload image', { 'Image file': fileOf('tiny.raw', Buffer.alloc(4096, 1)) });
  await fill(nemo.locator('main form'), { Name: 'web', 'm1.tiny': true, 'SSH key': 'No key' });
  await click(nemo, 'Launch');
  await hasStatus(nemo, 'Running');
  await request(nemo, 'POST', '/volume/v3/volumes', { volume: { name: 'data', size: 1 } });
  const { network } = await request(nemo, 'POST', '/network/v2.0/networks', { network: { name: 'back' } });
  const subnet = { network_id: network.id, cidr: '10.9.0.0/24', ip_version: 4 };
  await request(nemo, 'POST', '/network/v2.0/subnets', { subnet });

  await visit(page, 'servers');
  await click(page, 'Show all projects');
  for (const name of ['reef', 'nemo']) await row(page, 'web').getByRole('link', { name }).waitFor();
  t.deepEqual(await inspect(page, 'all servers'), []);
  await openRow(page, 'all-servers', 'web');
  await see(page, 'Project reef · Created by nemo');
  t.deepEqual(await inspect(page, 'server of another project'), []);
  await openTab(page, 'Network');
  await submit(page, 'Attach network', { Network: 'back' });
  await see(row(page, 'back'), '10.9.0.');
  await openTab(page, 'Volumes');
  await submit(page, 'Attach volume', { Volume: 'data' });
  await row(page, 'data').getByRole('link').click();
  await page.locator('.facts').getByRole('link', { name: 'web' }).click();
  await submit(page, 'Power off');
  await hasStatus(page, 'Stopped');
  await openTab(page, 'History');
  await see(row(page, 'Power off'), 'admin');
  await openTab(nemo, 'History');
  await see(row(nemo, 'Power off'), 'Another user');
});

test('a snapshot is taken by hand or by a schedule, and rolled back to in both ways', async (t) => {
  const page = await panels.as('nemo');
  await openTab(page, 'Snapshots');
  await see(page, 'Snapshots need replicated disks');
  await choose(page, null, 'Clone');
  t.regex(await tryDialog(page), /Clones need replicated disks/);
  await click(page, 'Cancel');
  t.deepEqual(await inspect(page, 'snapshots of local disks'), []);
  await click(page, 'Replicate disks');
  await submit(page, 'Take snapshot', { 'Keep for': '1 year' });
  await see(row(page, 'Manual'), String(new Date(Date.now() + 365 * 86_400_000).getFullYear()));
  await click(page, 'Change schedule');
  const own = { 'Take snapshots': 'By its own schedule', Schedule: '1s:1h' };
  t.regex(await tryDialog(page, own), /shortest interval/);
  await finishDialog(page, { Schedule: '1h:1d' });
  await see(page.locator('tbody'), 'Scheduled');
  await page.locator('.timeline button').last().click();
  await finishDialog(page);
  await see(page.locator('tbody'), 'Before a rollback');
  t.deepEqual(await inspect(page, 'snapshots'), []);

  const admin = await panels.as('admin');
  await openTab(admin, 'Snapshots');
  await admin.locator('.timeline button').last().click();
  await finishDialog(admin, { 'Make a new server': true, Name: 'twin' });
  await admin.locator('.toast', { hasText: 'Access' }).getByRole('button', { name: 'Dismiss' }).click();
  await openRow(admin, 'all-servers', 'twin');
  await see(admin, 'Project reef');
  await act(admin, null, 'Delete');
  await admin.waitForURL(/#\/all-servers$/);
  await gone(row(admin, 'twin'));
});

test('hardware is changed while the server is stopped, and its CD while it runs', async (t) => {
  const page = await panels.as('nemo');
  const iso = Buffer.alloc(65_536).fill('\x01CD001', 0x8000, 0x8006);
  await visit(page, 'images');
  await submit(page, 'Upload image', { 'Image file': fileOf('tools.iso', iso) });
  await openRow(page, 'servers', 'web');
  await openTab(page, 'Hardware');
  await submit(page, 'Change CD', { Disc: 'tools' });
  await see(page.locator('.facts'), 'tools');
  await click(page, 'Change hardware');
  t.regex(await tryDialog(page, { 'Disk bus': 'IDE', 'Secure Boot': true }), /no IDE bus/);
  t.deepEqual(await inspect(page, 'hardware form'), []);
  const order = { 'Boot device 1': 'CD drive', 'Boot device 2': 'Volume data', 'Boot device 3': 'Root disk' };
  await finishDialog(page, { 'Disk bus': 'SATA', 'NIC model': 'Intel E1000', 'TPM 2.0': true, ...order });
  await see(page, 'The guest needs a driver for the new disk bus');
  await click(page, 'Done');
  await see(page, 'CD drive, Volume data, Root disk');
  const path = `/compute/v2.1/servers/${page.url().split('/').at(-2)}/shoal-hardware`;
  t.like((await request(page, 'GET', path)).hardware, {
    disk_bus: 'sata',
    nic_model: 'e1000',
    firmware: 'uefi',
    secure_boot: true,
    tpm: true,
  });
  await click(page, 'Start');
  await hasStatus(page, 'Running');
  t.is(await page.getByRole('button', { name: 'Change hardware' }).count(), 0);
  await submit(page, 'Change CD', { Disc: 'None' });
  await see(page.locator('.facts'), 'Empty');
  t.deepEqual(await inspect(page, 'hardware'), []);
});

/** The words on each disk of a server, as its export holds them. */
const wordsOf = async (name, file) => {
  await panels.cloud.shoalOk('server', 'export', name, '--file', file);
  await using source = await openSource(file);
  const disks = source.machine.disks.map(() => []);
  for await (const { disk, offset, bytes } of source.read([], () => {}))
    for (const { 0: word, index } of Buffer.from(bytes)
      .toString('latin1')
      .matchAll(/[^\0]+/g))
      disks[disk].push(`${word} at ${offset + index}`);
  return disks;
};

const chooseFiles = async (page, ...paths) => {
  await visit(page, 'servers');
  await click(page, 'Import machine');
  await page.getByLabel('Files').setInputFiles(paths);
  await click(page, 'Continue');
};

test('an OVA is imported with its notes, refusals and networks, and resumes after a break', async (t) => {
  const page = await panels.as('admin');
  const { at, write, sh, sparse, manifest } = scratch(t);
  for (const [index, name] of ['front', 'rear'].entries()) {
    const { network } = await request(page, 'POST', '/network/v2.0/networks', { network: { name } });
    const subnet = { network_id: network.id, cidr: `10.${index}.0.0/24`, ip_version: 4 };
    await request(page, 'POST', '/network/v2.0/subnets', { subnet });
  }
  sparse('a.raw', 2 ** 22, { 0: 'boot', 3000000: 'far' });
  sparse('b.raw', 2 ** 20, { 8192: 'data' });
  sh('qemu-img convert -O vmdk -o subformat=streamOptimized a.raw a.vmdk; gzip b.raw');
  const disks = [
    { href: 'a.vmdk', capacity: 4 },
    { href: 'b.raw.gz', capacity: 1 },
  ];
  const hardware = item({ Connection: 'DMZ', InstanceID: 5, ResourceSubType: 'E1000', ResourceType: 10 });
  write('shop.ovf', ovf({ name: 'shop', disks, hardware }));
  const pack = (file, sums) => {
    write('shop.mf', sums);
    sh(`tar -cf ${file} shop.ovf shop.mf a.vmdk b.raw.gz`);
    return at(file);
  };
  const networks = { 'Network of nic0': 'front', 'Network of nic1': 'rear' };

  await chooseFiles(page, at('shop.ovf'));
  await see(page.getByRole('alert'), 'Cannot find "a.vmdk"');
  await chooseFiles(page, pack('bad.ova', `SHA1(a.vmdk)= ${'0'.repeat(40)}`));
  await see(page.getByRole('alert'), 'Cannot choose networks for the machine. Choose one for each NIC.');
  await fill(page, networks);
  await click(page, 'Import');
  await see(page, 'it does not match its checksum in the manifest');

  await chooseFiles(page, pack('shop.ova', manifest('shop.ovf', 'a.vmdk')));
  await fill(page, networks);
  await see(page, 'front · 00:50:56:aa:bb:01');
  await see(page, 'All its NICs become vmxnet3');
  t.notRegex(await page.locator('main').textContent(), /--\w/);
  t.deepEqual(await inspect(page, 'import'), []);
  const isCreation = (url) => url.pathname.endsWith('/v2.1/servers');
  await page.route(isCreation, () => {});
  await Promise.all([page.waitForRequest((sent) => isCreation(new URL(sent.url()))), click(page, 'Import')]);
  await page.locator('.transfer').getByRole('button').click();
  await page.unrouteAll();
  await see(page, 'An import of shop has begun');
  await click(page, 'Import');
  await hasStatus(page, 'Running');
  await openTab(page, 'Network');
  await see(row(page, 'front'), '00:50:56:aa:bb:01');
  await see(row(page, 'rear'), '10.1.0.');
  t.is((await request(page, 'GET', '/volume/v3/volumes')).volumes.length, 2);
  t.deepEqual(await wordsOf('shop', at('out.ova')), [['boot at 0', 'far at 3000000'], ['data at 8192']]);
});

test('disk files alone become a server with the boot disk and the devices that the user chooses', async (t) => {
  const page = await panels.as('admin');
  const { at, write, sh, sparse } = scratch(t);
  sparse('a.raw', 2 ** 20, { 4096: 'second' });
  sparse('b.raw', 2 ** 20, { 0: 'first', 70000: 'next' });
  sh(`qemu-img convert -O vmdk -o subformat=monolithicFlat a.raw data.vmdk; qemu-img convert -cO qcow2 b.raw root.qcow2
    qemu-img create -qf qcow2 -b root.qcow2 -F qcow2 child.qcow2`);
  await chooseFiles(page, write('notes.txt', 'no disk'));
  await see(page.getByRole('alert'), 'it is neither a disk nor');
  await chooseFiles(page, at('child.qcow2'));
  await see(page.getByRole('alert'), 'it has a backing file');
  await chooseFiles(page, ...['data.vmdk', 'data-flat.vmdk', 'root.qcow2'].map(at));
  await fill(page, {
    Name: 'loose',
    'Boot disk': 'root.qcow2',
    Firmware: 'UEFI',
    'Network of nic0': 'front',
  });
  await see(page, 'Its disks on an unknown controller move to sata');
  t.deepEqual(await inspect(page, 'import of disks'), []);
  await click(page, 'Import');
  await hasStatus(page, 'Running');
  await openTab(page, 'Hardware');
  await see(page.locator('.facts'), 'UEFI');
  t.deepEqual(await wordsOf('loose', at('out.ova')), [['first at 0', 'next at 70000'], ['second at 4096']]);
});
