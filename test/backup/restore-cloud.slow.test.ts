/** Everything but guests, through a backup in a directory: what comes back, and what is refused. */
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, globSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import {
  CompleteMultipartUploadCommand,
  CreateBucketCommand,
  CreateMultipartUploadCommand,
  GetObjectCommand,
  ListObjectVersionsCommand,
  PutBucketVersioningCommand,
  PutObjectCommand,
  S3Client,
  UploadPartCommand,
} from '@aws-sdk/client-s3';
import test from 'ava';
import { MiB, minuteMs } from '../../proto/units.ts';
import { shoalBin } from '../e2e/cloud.ts';
import { takePorts } from '../ports.ts';
import { until } from '../until.ts';
import { openClouds, shoal } from './dev-clouds.ts';

const cleanUp = new AsyncDisposableStack();
const { directory, cloud } = await openClouds(cleanUp);
test.after.always(() => cleanUp.disposeAsync());
const [target, keyFile] = [join(directory, 'target'), join(directory, 'recovery.key')];
const from = ['--from', target, '--key-file', keyFile];
const bytes = {
  image: randomBytes(5 * MiB),
  first: randomBytes(MiB),
  part: randomBytes(5 * MiB),
  coded: randomBytes(MiB),
};
const Bucket = 'photos';
let saved = {};

const s3Of = ({ s3Url }, { access, secret }) =>
  new S3Client({
    endpoint: s3Url,
    region: 'us-east-1',
    forcePathStyle: true,
    credentials: { accessKeyId: access, secretAccessKey: secret },
  });

/** What the tenant and the admin see, without the cluster's address and what is about its hosts. */
const viewOf = async (where, adminPassword) => {
  const [admin, tenant] = [await where.login('admin', adminPassword), await where.login('nemo', 'secret')];
  const { id } = tenant.project;
  const paths = [
    ...['users', 'projects', 'roles', 'role_assignments', `role_assignments?scope.project.id=${id}`].map(
      (path) => [admin, `/identity/v3/${path}`],
    ),
    ...['networks', 'subnets', 'ports', 'routers', 'security-groups', `quotas/${id}/details`].map((path) => [
      tenant,
      `/network/v2.0/${path}`,
    ]),
    ...['flavors/detail', 'os-keypairs', 'os-server-groups', `os-quota-sets/${id}/detail`].map((path) => [
      tenant,
      `/compute/v2.1/${path}`,
    ]),
    ...['volumes/detail', 'snapshots/detail', `os-quota-sets/${id}?usage=true`].map((path) => [
      tenant,
      `/volume/v3/${path}`,
    ]),
    [tenant, '/image/v2/images'],
    [tenant, `/v1/AUTH_${id}?format=json`],
  ];
  const view = {};
  for (const [client, path] of paths)
    view[path] = JSON.parse(JSON.stringify(await client.call('GET', path)).replaceAll(where.apiUrl, ''));
  return view;
};

const checkData = async (t, where) => {
  const { call, project } = await where.login('nemo', 'secret');
  const s3 = s3Of(where, saved.s3Key);
  const get = async (Key, VersionId?) =>
    Buffer.from(
      await (await s3.send(new GetObjectCommand({ Bucket, Key, VersionId }))).Body.transformToByteArray(),
    );
  t.true(bytes.image.equals(await call('GET', `/image/v2/images/${saved.imageId}/file`)));
  t.true(bytes.coded.equals(await call('GET', `/v1/AUTH_${project.id}/coded/object`)));
  t.true(Buffer.concat([bytes.part, bytes.first]).equals(await get('parts')));
  const { Versions } = await s3.send(new ListObjectVersionsCommand({ Bucket, Prefix: 'versions' }));
  t.is(`${await get('versions')}`, 'second');
  t.true(bytes.first.equals(await get('versions', Versions[1].VersionId)));
};

const fill = async (old) => {
  writeFileSync(join(directory, 'password'), 'secret');
  await old.ok('config', 'set', 'encryptAtRest', 'true');
  await old.ok('project', 'create', 'nemo');
  await old.ok('user', 'create', 'nemo', '--project', 'nemo', '--password-file', join(directory, 'password'));
  await old.ok('quota', 'set', 'nemo', '--servers', '7', '--gigabytes', '77');
  await old.ok('flavor', 'delete', 'm1.small');
  const { call, user, project } = await old.login('nemo', 'secret');
  const { network } = await call('POST', '/network/v2.0/networks', { network: { name: 'blue' } });
  const { subnet } = await call('POST', '/network/v2.0/subnets', {
    subnet: { network_id: network.id, ip_version: 4, cidr: '10.1.0.0/24' },
  });
  const { router } = await call('POST', '/network/v2.0/routers', { router: { name: 'edge' } });
  await call('PUT', `/network/v2.0/routers/${router.id}/add_router_interface`, { subnet_id: subnet.id });
  const { port } = await call('POST', '/network/v2.0/ports', { port: { network_id: network.id } });
  await call('POST', '/compute/v2.1/os-keypairs', { keypair: { name: 'laptop' } });
  await call('POST', '/compute/v2.1/os-server-groups', {
    server_group: { name: 'apart', policies: ['anti-affinity'] },
  });
  const { id: imageId } = await call('POST', '/image/v2/images', {
    name: 'random',
    disk_format: 'raw',
    container_format: 'bare',
  });
  await call('PUT', `/image/v2/images/${imageId}/file`, bytes.image);
  const create = async (kind, fields) => {
    const { id } = (await call('POST', `/volume/v3/${kind}s`, { [kind]: fields }))[kind];
    await until(
      `the ${kind} is ready`,
      async () => (await call('GET', `/volume/v3/${kind}s/${id}`))[kind].status === 'available',
    );
    return id;
  };
  await create('snapshot', { volume_id: await create('volume', { size: 1, imageRef: imageId }) });
  await call('PUT', `/v1/AUTH_${project.id}/coded`, undefined, { 'x-storage-policy': 'ec-2-1' });
  await call('PUT', `/v1/AUTH_${project.id}/coded/object`, bytes.coded);

  const { credential: s3Key } = await call('POST', `/identity/v3/users/${user.id}/credentials/OS-EC2`, {
    tenant_id: project.id,
  });
  const s3 = s3Of(old, s3Key);
  await s3.send(new CreateBucketCommand({ Bucket }));
  await s3.send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status: 'Enabled' } }));
  for (const Body of [bytes.first, 'second'])
    await s3.send(new PutObjectCommand({ Bucket, Key: 'versions', Body }));
  const upload = { Bucket, Key: 'parts' };
  const { UploadId } = await s3.send(new CreateMultipartUploadCommand(upload));
  const Parts = [];
  for (const [index, Body] of [bytes.part, bytes.first].entries())
    Parts.push({
      PartNumber: index + 1,
      ETag: (await s3.send(new UploadPartCommand({ ...upload, UploadId, PartNumber: index + 1, Body }))).ETag,
    });
  await s3.send(new CompleteMultipartUploadCommand({ ...upload, UploadId, MultipartUpload: { Parts } }));
  return { imageId, s3Key, port };
};

const filesAtTarget = () =>
  globSync('**', { cwd: target })
    .map((name) => ({ path: join(target, name), stat: statSync(join(target, name)) }))
    .filter(({ stat }) => stat.isFile())
    .sort((a, b) => b.stat.size - a.stat.size)
    .map(({ path }) => path);

test.serial('restore: a cloud of three hosts is backed up', async (t) => {
  t.timeout(10 * minuteMs);
  const old = await cloud('old');
  await old.up(3);
  const adminPassword = await old.adminPassword();
  saved = {
    ...(await fill(old)),
    adminPassword,
    view: await viewOf(old, adminPassword),
    ca: readFileSync(join(old.data, 'shoal-1/ca.pem'), 'utf8'),
  };
  await mkdir(target);
  await old.ok('backup', 'target', 'add', 'offsite', '--url', target, '--key-file', keyFile, '--bucket', '*');
  await old.ok('backup', 'run', '--wait');
  // In the foreground, where an error must not stop the cluster that was there.
  t.regex((await old.attempt('dev', 'up', '--hosts', '4', ...from)).err, /it has a dev cluster/);
  t.is((await old.json('dev', 'status')).filter(({ pid }) => pid !== null).length, 3);
  t.false(existsSync(join(old.data, 'shoal-4')));
  await checkData(t, old);
  await old.destroy();
});

test.serial(
  'restore: a wrong key is refused, and a missing object or marker is named and spares the rest',
  async (t) => {
    const data = join(directory, 'refused');
    const init = async (...more) =>
      shoal('init', '--data', data, '--address', '127.0.0.1', '--port', `${await takePorts(10)}`, ...more);
    writeFileSync(join(directory, 'wrong.key'), randomBytes(32).toString('hex'));
    t.regex((await init('--from', target, '--key-file', join(directory, 'wrong.key'))).err, /recovery key/);
    t.regex((await init('--stopped')).err, /--stopped needs --from/);
    t.deepEqual(globSync('*', { cwd: data }), []);
    const [largest] = filesAtTarget();
    renameSync(largest, join(directory, 'aside'));
    rmSync(join(target, 'shoal-archive.json'));
    const { status, out, err } = await init(...from);
    renameSync(join(directory, 'aside'), largest);
    t.is(status, 1, err);
    t.regex(err, /only the intact part.*Start the agent/);
    t.regex(
      out,
      /ONLY THE INTACT PART.*DAMAGED at the target:\n {2}(image random|volume|object \w+\/photos\/parts)/s,
    );
  },
);

test.serial(
  'restore: after a kill no agent starts, and the same command brings the whole cloud back',
  async (t) => {
    t.timeout(10 * minuteMs);
    const restored = await cloud('restored');
    const data = join(restored.data, 'shoal-1');
    const options = ['--data', data, '--address', '127.0.0.1', '--port', `${await takePorts(10)}`];
    const init = spawn(process.execPath, [shoalBin, 'init', ...options, ...from], {
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    init.stderr.on('data', (text) => text.includes('Restoring the records') && init.kill('SIGKILL'));
    t.deepEqual(await once(init, 'exit'), [null, 'SIGKILL']);
    t.regex((await shoal('agent', '--data', data)).err, /its restore has not finished/);
    writeFileSync(join(data, 'notes.txt'), 'of the operator');

    // One flipped bit passes the check for presence.
    const ofOldCluster = filesAtTarget().map((path) => [path, readFileSync(path)]);
    const [[largest, good]] = ofOldCluster;
    writeFileSync(largest, Buffer.from(good).fill(good[MiB] ^ 1, MiB, MiB + 1));
    t.log(await restored.up(1, ...from));
    t.true(existsSync(join(data, 'notes.txt')));
    t.is(readFileSync(join(data, 'ca.pem'), 'utf8'), saved.ca);
    t.deepEqual(await viewOf(restored, saved.adminPassword), saved.view);
    t.deepEqual(
      (await restored.report()).notes.map(({ kind, type }) => `${kind} ${type}`),
      ['changed backup target'],
    );
    t.regex(await restored.finding('RESTORE_DAMAGED'), /1 chunks/);
    await restored.finding('They belong to');
    await restored.finding('BACKUP_PAUSED');
    writeFileSync(largest, good);
    await checkData(t, restored);
    await restored.finding('RESTORE_', false);

    const { call } = await restored.login('nemo', 'secret');
    const { network_id, fixed_ips } = saved.port;
    await t.throwsAsync(call('POST', '/network/v2.0/ports', { port: { network_id, fixed_ips } }), {
      message: /already allocated/,
    });
    await restored.ok('backup', 'target', 'set', 'offsite', '--resume');
    await restored.ok('backup', 'run', '--wait');
    for (const [path, content] of ofOldCluster) t.true(content.equals(readFileSync(path)), path);
    const { backupId } = await restored.report();
    await restored.destroy();

    const again = await cloud('again');
    // A failed attempt does not fix the hosts and ports of the next.
    const wrongKey = ['--from', target, '--key-file', join(directory, 'wrong.key')];
    t.regex((await again.attempt('dev', 'up', '--hosts', '2', ...wrongKey)).err, /recovery key/);
    await again.up(1, ...from);
    t.is((await again.json('dev', 'status')).length, 1);
    await t.throwsAsync(again.up(1, ...from, '--backup', backupId), { message: /it has a dev cluster/ });
    t.not((await again.report()).backupId, backupId);
    await checkData(t, again);
  },
);
