/**
 * Runs the commands and the program of docs/guides/images.md. Local servers stand in for the outside ones: a web server
 * for Debian's, and the cluster's own S3 and Swift for the stores.
 */
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { parse } from 'yaml';
import { build, sourceRoot } from '../../cli/packaging/build.ts';
import { addMember } from '../automation/stack.ts';
import { textsOf } from '../docs/blocks.ts';
import { run, shoalBin, startCloud } from '../e2e/cloud.ts';
import { lacking, skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { qcow2 } from './disks.ts';
import { serveWeb } from './web.ts';

const [upload, resume, fromUrl, fromObject, share, stores] = textsOf('docs/guides/images.md', 'sh');
const [program] = textsOf('docs/guides/images.md', 'js');
const debian = 'debian-12-genericcloud-amd64.qcow2';

skipIf(test, lacking('python3-glanceclient', 'xz-utils'))('the images guide runs as written', async (t) => {
  const cloud = await startCloud(1);
  t.teardown(cloud.stop);
  await addMember(cloud);
  const { directory } = cloud;
  const [host] = await cloud.hosts();
  const json = async (...words) => JSON.parse(await cloud.shoalOk(...words, '--output', 'json'));
  const sh = async (commands, replacements = {}) => {
    const script = Object.entries(replacements).reduce(
      (text, [from, to]) => text.replaceAll(from, to),
      commands,
    );
    const env = {
      HOME: directory,
      OS_CLIENT_CONFIG_FILE: join(directory, 'clouds.yaml'),
      OS_CLOUD: 'shoal',
      OS_AUTH_TOKEN: (await cloud.token('shoal')).token,
      OS_IMAGE_URL: `${host.apiUrl}/image`,
    };
    const shoal = `shoal() { "${process.execPath}" "${shoalBin}" "$@"; }\nexec </dev/null\n`;
    const { status, out, err } = await run('bash', ['-ec', shoal + script], env, directory);
    t.is(status, 0, script + err);
    return out;
  };

  writeFileSync(join(directory, debian), qcow2());
  await sh(`cp ${debian} nightly.qcow2; cp ${debian} build-42.qcow2; tar cf appliance.ova ${debian}
    xz < ${debian} > fedora-coreos-openstack.x86_64.qcow2.xz; shoal object put artifacts build-42.qcow2`);
  await sh(`${upload}${resume}cmp ${debian} debian.qcow2; shoal image delete debian`);
  const web = await serveWeb(t, { [`/images/cloud/bookworm/latest/${debian}`]: qcow2() });
  await sh(fromUrl + fromObject, { 'https://cloud.debian.org': web.url });
  const OTHER_PROJECT_ID = (await json('project', 'show', 'reef')).id;
  await sh(share, { OTHER_PROJECT_ID, 'shoal image accept': 'shoal --cloud member image accept' });

  const { access, secret } = await json('s3-key', 'create');
  const { auth } = parse(readFileSync(join(directory, 'clouds.yaml'), 'utf8')).clouds.shoal;
  const [setUp, copy, remove] = stores.split(/^(?=glance)/m);
  await sh(`shoal image delete debian; mkdir nfs\n${setUp}`, {
    ...{
      'https://s3.example.org': host.s3Url,
      ACCESS_KEY: access,
      SECRET_KEY: secret,
      '/srv/images': `${directory}/nfs`,
    },
    ...{
      'https://keystone.example.org/v3': auth.auth_url,
      service: 'admin',
      glance: 'admin',
      PASSWORD: auth.password,
    },
  });
  const { id: IMAGE_ID } = await json('image', 'show', 'debian');
  await sh(copy, { IMAGE_ID });
  await until('the copy is done', async () => (await json('image', 'show', 'debian')).stores.includes('nfs'));
  await sh(remove, { IMAGE_ID });
  t.like(await json('image', 'show', 'debian'), { stores: 'nfs' });

  const installed = join(directory, 'node_modules/shoal');
  mkdirSync(installed, { recursive: true });
  build(join(installed, 'dist'));
  writeFileSync(join(installed, 'package.json'), readFileSync(join(sourceRoot, 'package.json')));
  symlinkSync(join(sourceRoot, 'node_modules'), join(installed, 'node_modules'));
  writeFileSync(join(directory, 'program.mjs'), program);
  t.is(await sh(`"${process.execPath}" program.mjs; cmp nightly.qcow2 copy.qcow2`), 'nightly active\n');
});
