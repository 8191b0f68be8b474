/** Three real agents on a disk that fills up, with a running server and a volume in use. */
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { rm, statfs, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import test from 'ava';
import { reserveBytesDefault } from '../../agent/chunk/limits.ts';
import { MiB } from '../../proto/units.ts';
import { callApi } from '../compute/cloud.ts';
import { bootSector } from '../compute/samples.ts';
import { lacking, skipIf } from '../skip.ts';
import { canMount, diskOf } from '../small-disk.ts';
import { until } from '../until.ts';
import { s3 } from '../upgrade/api.ts';
import { qemuMissing, run, shoalBin, startCloud } from './cloud.ts';

const diskTest = skipIf(test, (!canMount && 'only root may mount') || qemuMissing() || lacking('qemu-utils'));

diskTest(
  'a filling cluster warns, then refuses new data, while disks in use are written and deletes work',
  async (t) => {
    await using disk = await diskOf(2600);
    process.env.TMPDIR = disk.path;
    const cloud = await startCloud(3);
    await using _ = { [Symbol.asyncDispose]: cloud.stop };
    const { token, storageUrl } = await cloud.token('shoal');
    const { origin, pathname: account } = new URL(storageUrl);
    const headers = { 'OpenStack-API-Version': 'compute 2.79, volume 3.66' };
    const call = (method, path, body?, more = {}) =>
      callApi(origin + path, method, { token, body, headers: { ...headers, ...more } });
    const made = async (path, body) => {
      const answer = await call('POST', path, body);
      t.true(answer.status < 300, answer.text);
      return answer.body;
    };
    const shown = async (path, key) => (await call('GET', path)).body[key];
    const reaches = (path, key, status) =>
      until(`${path} is ${status}`, async () => (await shown(path, key)).status === status);
    const finding = async (pattern) =>
      until(`health says ${pattern}`, async () =>
        (await call('GET', '/cluster/v1/health')).body.health.findings.find((text) => pattern.test(text)),
      );
    const leave = async (name, freeMiB) => {
      const { bavail, bsize } = await statfs(disk.path);
      await run('fallocate', [
        '-l',
        String(bavail * bsize - reserveBytesDefault - freeMiB * MiB),
        join(disk.path, name),
      ]);
    };
    const put = (name) => call('PUT', `${account}/c/${name}`, randomBytes(MiB / 2).toString('hex'));

    const file = join(cloud.directory, 'boot.img');
    await writeFile(file, bootSector('A'));
    const imageRef = JSON.parse(
      await cloud.shoalOk('image', 'create', 'boot', '--file', file, '--output', 'json'),
    ).id;
    const newServer = { server: { name: 'web', imageRef, flavorRef: '42', networks: 'none' } };
    const server = `/compute/v2.1/servers/${(await made('/compute/v2.1/servers', newServer)).server.id}`;
    const [used, volume_id] = await Promise.all(
      ['used', 'idle'].map(
        async (name) => (await made('/volume/v3/volumes', { volume: { name, size: 1 } })).volume.id,
      ),
    );
    for (const id of [used, volume_id]) await reaches(`/volume/v3/volumes/${id}`, 'volume', 'available');
    await reaches(server, 'server', 'ACTIVE');
    await call('PUT', `${account}/c`);
    await call('PUT', `${account}/versioned`, undefined, { 'x-versions-enabled': 'true' });
    const [password, projectId] = [randomBytes(12).toString('hex'), account.split('AUTH_')[1]];
    const { user } = await made('/identity/v3/users', { user: { name: 'tenant', password } });
    const [member] = await shown('/identity/v3/roles?name=member', 'roles');
    await call('PUT', `/identity/v3/projects/${projectId}/users/${user.id}/roles/${member.id}`);
    const socket = join(cloud.directory, 'used.sock');
    const serving = spawn(process.execPath, [
      shoalBin,
      'volume',
      'serve',
      'used',
      '--socket',
      socket,
      '--data',
      cloud.directory,
    ]);
    t.teardown(() => serving.kill('SIGKILL'));
    await once(serving.stderr, 'data');
    const io = (...commands) =>
      run('qemu-io', [
        '-f',
        'raw',
        '-d',
        'unmap',
        ...commands.flatMap((one) => ['-c', one]),
        `nbd+unix:///?socket=${socket}`,
      ]);
    t.is((await put('first')).status, 201);
    t.notRegex((await call('GET', '/cluster/v1/health')).text, /STORAGE_/);

    // As in Nova, a snapshot over the image quota gets 403.
    await cloud.shoalOk('quota', 'set', 'admin', '--images', '1');
    t.is((await call('POST', `${server}/action`, { createImage: { name: 'copy' } })).status, 403);
    await cloud.shoalOk('quota', 'reset', 'admin');

    await leave('filler', 800);
    t.regex(await finding(/filling up.*Largest/), /"admin" \(.*1 MiB in images, 1 MiB in objects\)/);
    await call('PUT', `${account}/versioned/kept`, 'bytes');
    t.is((await put('second')).status, 201);

    await leave('more', 280);
    let count = 0;
    await until('uploads are refused', async () => (await put(++count)).status !== 201);
    await finding(/Uploads, snapshots and new disks are refused/);
    const { id: empty } = await made('/image/v2/images', { disk_format: 'raw', container_format: 'bare' });
    const volumeAction = `/volume/v3/volumes/${volume_id}/action`;
    const refused = [
      ['PUT', `${account}/c/more`, 'bytes'],
      ['PUT', `/image/v2/images/${empty}/file`, 'bytes', { 'content-type': 'application/octet-stream' }],
      ['POST', '/volume/v3/volumes', { volume: { size: 1 } }],
      ['POST', '/volume/v3/volumes', { volume: { source_volid: volume_id } }],
      ['POST', '/volume/v3/snapshots', { snapshot: { volume_id } }],
      ['POST', '/volume/v3/backups', { backup: { volume_id } }],
      ['POST', volumeAction, { 'os-extend': { new_size: 2 } }],
      ['POST', volumeAction, { 'os-volume_upload_image': { image_name: 'copy' } }],
      ['POST', '/compute/v2.1/servers', newServer],
      ['POST', `${server}/action`, { createImage: { name: 'copy' } }],
      ['POST', `${server}/action`, { shelve: null }],
    ];
    for (const request of refused) {
      const { status, text } = await call(...request);
      t.is(status, 507, `${JSON.stringify(request)}: ${text}`);
      t.regex(text, /nearly full/);
    }
    t.like(await io('write -q -P 7 0 16M', 'flush', 'read -q -P 7 0 16M'), { status: 0, out: '' });
    t.like(await shown(server, 'server'), { status: 'ACTIVE', 'OS-EXT-STS:task_state': null });

    // Below the mark at which logs and tenants' records stop.
    await leave('reserve', -600);
    const asTenant = async (method, path, body?) => {
      const identity = { methods: ['password'], password: { user: { id: user.id, password } } };
      const login = await fetch(`${origin}/identity/v3/auth/tokens`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ auth: { identity, scope: { project: { id: projectId } } } }),
      });
      return (await callApi(origin + path, method, { token: login.headers.get('x-subject-token'), body }))
        .status;
    };
    await until('records are refused', async () => (await asTenant('PUT', `${account}/c`)) === 507);
    t.is(await asTenant('POST', '/network/v2.0/networks', { network: {} }), 507);
    const { credential: key } = await made(`/identity/v3/users/${user.id}/credentials/OS-EC2`, {
      tenant_id: projectId,
    });
    const [host] = await shown('/cluster/v1/hosts', 'hosts');
    await t.notThrowsAsync(s3(host, { key }).putBucketAcl({ Bucket: 'versioned', ACL: 'private' }));
    t.is((await call('GET', '/cluster/v1/ready')).status, 200);
    t.regex((await io('write -q 0 4k')).out, /No space/);
    t.like(await io('discard -q 0 12M', 'flush', 'read -q -P 0 0 12M', 'read -q -P 7 12M 4M'), {
      status: 0,
      out: '',
    });

    await disk.fill();
    await until('the agents free their spare room', async () => (await statfs(disk.path)).bavail > 0);
    t.is(await asTenant('GET', `${account}/c/second`), 200);
    t.is(await asTenant('DELETE', `${account}/versioned/kept`), 204);
    t.is(await asTenant('DELETE', `${account}/versioned/kept`), 404);
    t.is(
      JSON.parse((await call('GET', `${account}/versioned?versions&format=json`)).text).length,
      2,
      'one marker',
    );
    for (const path of [
      `${account}/c/first`,
      `/image/v2/images/${empty}`,
      `/volume/v3/volumes/${volume_id}`,
      server,
    ])
      t.true((await call('DELETE', path)).status < 300, path);
    await until('the server is gone', async () => (await call('GET', server)).status === 404);

    for (const name of ['filler', 'more', 'reserve', 'filling']) await rm(join(disk.path, name));
    await until('uploads work again', async () => (await put('again')).status === 201);
    await until(
      'the warning ends',
      async () => !/STORAGE_/.test((await call('GET', '/cluster/v1/health')).text),
    );
  },
);
