import { execFile } from 'node:child_process';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test, { type ExecutionContext } from 'ava';
import { lacking, skipIf } from '../skip.ts';
import { until } from '../until.ts';
import * as disks from './disks.ts';
import { serveImages } from './serve.ts';
import { serveWeb } from './web.ts';

const withOpenstack = skipIf(test, lacking('python3-openstackclient'));
const withGlance = skipIf(test, lacking('python3-glanceclient'));
const run = promisify(execFile);

const folderFor = async (t: ExecutionContext): Promise<string> => {
  const folder = await mkdtemp(join(tmpdir(), 'shoal-image-'));
  t.teardown(() => rm(folder, { recursive: true, force: true }));
  await writeFile(join(folder, 'good.qcow2'), disks.qcow2());
  await writeFile(join(folder, 'bad.qcow2'), disks.qcow2({ backing: true }));
  return folder;
};

withOpenstack(
  'clients: the openstack command creates, lists, changes, saves and deletes images',
  async (t) => {
    t.timeout(600_000, 'a client takes seconds to start, more on a busy machine');
    const { url } = await serveImages(t);
    const folder = await folderFor(t);
    const openstack = async (...args: string[]): Promise<string> => {
      const auth = ['--os-auth-type', 'admin_token', '--os-endpoint', `${url}/v2`, '--os-token', 'member:p1'];
      return (await run('openstack', [...auth, 'image', ...args], { cwd: folder })).stdout;
    };
    const formats = ['--disk-format', 'qcow2', '--container-format', 'bare'];
    await openstack('create', ...formats, '--file', 'good.qcow2', 'one');
    t.like(JSON.parse(await openstack('list', '-f', 'json'))[0], { Name: 'one', Status: 'active' });
    await openstack('set', '--property', 'colour=blue', '--tag', 'x', '--min-disk', '2', 'one');
    t.like(JSON.parse(await openstack('show', 'one', '-f', 'json')), {
      status: 'active',
      size: 65_536,
      virtual_size: 1_073_741_824,
      min_disk: 2,
      tags: ['x'],
    });
    await openstack('save', '--file', 'back.qcow2', 'one');
    t.true((await readFile(join(folder, 'back.qcow2'))).equals(Buffer.from(disks.qcow2())));
    await t.throwsAsync(() => openstack('create', ...formats, '--file', 'bad.qcow2', 'bad'), {
      message: /backing file|415/,
    });
    await openstack('delete', 'one');
    await t.throwsAsync(() => openstack('show', 'one'), { message: /No Image found/ });
  },
);

withGlance('clients: the glance command creates, lists, updates, downloads and deletes images', async (t) => {
  t.timeout(600_000, 'a client takes seconds to start, more on a busy machine');
  const { url } = await serveImages(t);
  const folder = await folderFor(t);
  const env = { ...process.env, HOME: folder };
  const glance = async (...args: string[]): Promise<string> => {
    const auth = ['--os-image-url', url, '--os-auth-token', 'member:p1'];
    return (await run('glance', [...auth, ...args], { cwd: folder, env })).stdout;
  };
  const formats = ['--disk-format', 'qcow2', '--container-format', 'bare'];
  const id = '11111111-2222-3333-4444-555555555555';
  const made = await glance('image-create', '--id', id, '--name', 'one', ...formats, '--file', 'good.qcow2');
  t.regex(made, /status +\| active/);
  t.regex(await glance('image-list'), /\| one/);
  t.regex(await glance('image-update', '--name', 'two', '--property', 'a=b', id), /name +\| two/);
  await glance('image-tag-update', id, 'tag');
  await glance('image-download', '--file', 'back.qcow2', id);
  t.true((await readFile(join(folder, 'back.qcow2'))).equals(Buffer.from(disks.qcow2())));
  await t.throwsAsync(() => glance('image-create', '--name', 'bad', ...formats, '--file', 'bad.qcow2'), {
    message: /backing file|415/,
  });
  await glance('image-delete', id);
  t.notRegex(await glance('image-list'), /two/);
});

withGlance(
  'clients: the glance command imports, shares, and uses stores, locations and metadata definitions',
  async (t) => {
    t.timeout(600_000, 'a client takes seconds to start, more on a busy machine');
    const folder = await folderFor(t);
    const web = await serveWeb(t, { '/disk': disks.qcow2() });
    const imageStores = [{ name: 'dir', type: 'directory', url: `file://${folder}` }];
    const { url, show } = await serveImages(t, { settings: { imageStores, imageUrls: [web.url] } });
    const glance = async (line: string): Promise<string> => {
      const args = ['--os-image-url', url, '--os-auth-token', 'admin', ...line.split(' ')];
      // It would read image data from an open standard input.
      return (
        await run('sh', ['-c', 'exec glance "$@" <&-', 'sh', ...args], {
          cwd: folder,
          env: { ...process.env, HOME: folder },
        })
      ).stdout;
    };
    const id = '11111111-2222-3333-4444-555555555555';
    await glance(`image-create --id ${id} --disk-format qcow2 --container-format bare`);
    await glance(`image-stage ${id} --file good.qcow2`);
    await glance(`image-import ${id} --stores dir`);
    await until('the import ends', async () => (await show(id, 'admin')).status === 'active');
    t.regex(await glance(`image-tasks ${id}`), /success/);
    t.regex(await glance(`location-add ${id} --url ${web.url}/disk`), /dir,http/);
    await glance(`stores-delete ${id} --store dir`);
    t.is((await show(id, 'admin')).stores, 'http');
    t.regex(await glance(`member-create ${id} p2`), /pending/);

    const properties = { cores: { title: 'Cores', type: 'integer' } };
    const resource_type_associations = [{ name: 'OS::Glance::Image', prefix: 'hw_' }];
    const namespace = {
      namespace: 'cpu',
      properties,
      resource_type_associations,
      objects: [{ name: 'o', properties }],
    };
    await writeFile(join(folder, 'cpu.json'), JSON.stringify(namespace));
    await glance('md-namespace-import --file cpu.json');
    await glance('md-namespace-update cpu --description changed');
    t.regex(await glance('md-namespace-list --resource-types OS::Glance::Image'), /cpu/);
    t.regex(await glance('md-namespace-show cpu --resource-type OS::Glance::Image'), /changed.*hw_cores/s);
    t.regex(await glance('md-resource-type-list'), /OS::Nova::Flavor/);
  },
);
