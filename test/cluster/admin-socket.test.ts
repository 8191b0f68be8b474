/**
 * The admin socket and the settings of a whole agent, made by `shoal init`. Its data directory has a longer path than a
 * socket address can hold.
 */

import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { chmod, mkdir, mkdtemp, readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { get } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  CreateBucketCommand,
  PutBucketNotificationConfigurationCommand,
  PutObjectCommand,
  S3Client,
} from '@aws-sdk/client-s3';
import test from 'ava';
import { parse } from 'yaml';
import { readConfig } from '../../agent/compose/host-config.ts';
import { systemMachine } from '../../agent/compose/system-machine.ts';
import { startAgent } from '../../agent/compose.ts';
import { issueCertificate } from '../../agent/http/tls/cluster-certificate.ts';
import { connectAdminSocket } from '../../cli/admin-socket.ts';
import { connect } from '../../cli/client.ts';
import { openHostLogin } from '../../cli/cloud/host-login.ts';
import { errorTable } from '../../proto/error.ts';
import { adminRoutes } from '../../proto/rest/cluster/admin.ts';
import { recordsIn } from '../chunk/stored.ts';
import { must, run, shoalBin } from '../e2e/cloud.ts';
import { receiver } from '../object/events/receiver.ts';
import { recordingRuntime } from '../peer/cluster.ts';
import { takePorts } from '../ports.ts';
import { until } from '../until.ts';

const root = await mkdtemp(join(tmpdir(), 'shoal-socket-'));
const data = join(root, 'a long name '.repeat(12));
const shoal = (...words) => run(process.execPath, [shoalBin, ...words, '--data', data]);
const port = await takePorts(10);
const disks = [join(root, 'disks/a'), join(root, 'disks/b')];
for (const disk of disks) await mkdir(disk, { recursive: true });
must(
  'init',
  await shoal(
    'init',
    '--port',
    String(port),
    '--address',
    '127.0.0.1',
    ...disks.flatMap((disk) => ['--chunks', disk]),
  ),
);
await writeFile(
  join(data, 'config.json'),
  (await readFile(join(data, 'config.json'), 'utf8')).replace('{', '{"encryptAtrest": true,'),
);
const { runtime, lines } = recordingRuntime();
const agent = await startAgent({ runtime, machine: systemMachine }, data);
const socket = await connectAdminSocket(data);
const firstLogin = await openHostLogin(data).then(
  () => 'logged in',
  ({ message }) => message,
);
await until('it is ready', async () => (await fetch(`${agent.apiUrl}/cluster/v1/ready`)).ok);
test.after.always(async () => {
  await agent.stop();
  await rm(root, { recursive: true });
});

const set = (name, value) => socket.call('PUT /settings/:name', { name, body: { value } });
const call = (token, method, path, body) =>
  fetch(agent.apiUrl + path, {
    method,
    headers: {
      'x-auth-token': token,
      'content-type': Buffer.isBuffer(body) ? 'application/octet-stream' : 'application/json',
    },
    body: Buffer.isBuffer(body) ? body : JSON.stringify(body),
  });
const authenticate = async (method, proof, scope) => {
  const auth = { identity: { methods: [method], [method]: proof }, scope };
  const response = await call('', 'POST', '/identity/v3/auth/tokens', { auth });
  return {
    status: response.status,
    id: response.headers.get('x-subject-token'),
    ...(await response.json()).token,
  };
};
const admin = { name: 'admin', domain: { name: 'Default' } };
const savedPassword = async () =>
  parse(await readFile(join(data, 'clouds.yaml'), 'utf8')).clouds.shoal.auth.password;
const logIn = async (password) =>
  authenticate(
    'password',
    { user: { ...admin, password: password ?? (await savedPassword()) } },
    { project: admin },
  );

test.serial(
  'admin socket: only its owner can open it, and the network port offers none of its powers',
  async (t) => {
    t.is((await stat(join(data, 'admin'))).mode & 0o777, 0o700);
    t.is((await stat(join(data, 'admin/api.sock'))).mode & 0o777, 0o600);
    t.is((await call('local', 'GET', '/cluster/v1/hosts')).status, 401);
    const { id } = await logIn();
    t.is((await call(id, 'GET', '/cluster/v1/hosts')).status, 200);
    for (const { path } of Object.values(adminRoutes))
      t.is((await call(id, 'POST', `/cluster${path}`, {})).status, 404);
  },
);

test.serial('admin socket: a login waits for the first start of the cluster', (t) => {
  t.is(firstLogin, 'logged in');
});

test.serial('shoal init: chunks are kept in the directories that it is given, and in no other', async (t) => {
  t.deepEqual(readConfig(data).chunkDirectories, disks);
  const { id, project } = await logIn();
  const container = `/object-store/v1/AUTH_${project.id}/spread`;
  await call(id, 'PUT', container);
  const objects = 24;
  for (let index = 0; index < objects; index++)
    t.is((await call(id, 'PUT', `${container}/${index}`, Buffer.alloc(100_000, `${index}.`))).status, 201);
  const [a, b] = disks.map((disk) => recordsIn(disk).length);
  t.is(a + b, objects);
  t.true(a > 0 && b > 0, `${a} and ${b}`);
  t.deepEqual(await readdir(join(data, 'chunks')), []);
});

test.serial('config: a misspelt key is in the log and in health, and fails the check', async (t) => {
  const warning = /"encryptAtrest"\. Did you mean "encryptAtRest"\?/;
  t.true(lines.some(({ message }) => warning.test(message)));
  const [health, check] = await Promise.all([shoal('health'), shoal('config', 'check')]);
  t.regex(health.out, /^yellow/);
  t.regex(health.out, warning);
  t.is(check.status, errorTable.BAD_REQUEST.exit);
  t.regex(check.err, warning);
});

test.serial('config set: identity settings apply without a restart', async (t) => {
  await set('tokenSeconds', '600');
  const { id, issued_at, expires_at } = await logIn();
  t.is(Math.floor((Date.parse(expires_at) - Date.parse(issued_at)) / 1_000), 600);
  const rescope = async () => (await authenticate('token', { id }, { system: { all: true } })).status;
  t.is(await rescope(), 201);
  await set('allowRescope', 'false');
  t.is(await rescope(), 403);
});

test.serial('config set: webhooks and S3 domains apply without a restart', async (t) => {
  const { id, user, project } = await logIn();
  const created = await call(id, 'POST', `/identity/v3/users/${user.id}/credentials/OS-EC2`, {
    tenant_id: project.id,
  });
  const { access, secret } = (await created.json()).credential;
  const endpoint = `http://127.0.0.1:${port + 1}`;
  const s3 = new S3Client({
    endpoint,
    region: 'us-east-1',
    credentials: { accessKeyId: access, secretAccessKey: secret },
  });
  t.teardown(() => s3.destroy());
  const Bucket = 'photos';
  await s3.send(new CreateBucketCommand({ Bucket, ObjectOwnership: 'ObjectWriter' }));
  const QueueConfigurations = [{ QueueArn: 'arn:shoal:sqs::reef:webhook', Events: ['s3:ObjectCreated:*'] }];
  const subscribe = () =>
    s3.send(
      new PutBucketNotificationConfigurationCommand({
        Bucket,
        NotificationConfiguration: { QueueConfigurations },
      }),
    );
  const upload = (Key) => s3.send(new PutObjectCommand({ Bucket, Key, Body: 'x', ACL: 'public-read' }));

  const [first, second] = [await receiver(t), await receiver(t)];
  await t.throwsAsync(subscribe, { name: 'InvalidArgument' });
  await set('webhooks', JSON.stringify([{ name: 'reef', url: first.url }]));
  await subscribe();
  await upload('one');
  await until('the first receiver has an event', () => first.told().length > 0);
  await set('webhooks', JSON.stringify([{ name: 'reef', url: second.url }]));
  await upload('two');
  await until('the next event is delivered', () => first.told().length + second.told().length > 1);
  t.deepEqual(second.told(), ['ObjectCreated:Put two']);

  const statusByDomain = async () => {
    const [response] = await once(
      get(`${endpoint}/one`, { headers: { host: 'photos.s3.example.org' } }),
      'response',
    );
    return response.resume().statusCode;
  };
  t.is(await statusByDomain(), 404);
  await set('s3Domains', '["s3.example.org"]');
  t.is(await statusByDomain(), 200);
});

test.serial('config set: storage settings apply without a restart', async (t) => {
  const { id, project } = await logIn();
  const container = `/object-store/v1/AUTH_${project.id}/box`;
  await call(id, 'PUT', container);
  const isStoredInClear = async (text) => {
    t.is((await call(id, 'PUT', `${container}/${text}`, Buffer.alloc(100_000, text))).status, 201);
    const entries = await readdir(join(root, 'disks'), { recursive: true, withFileTypes: true });
    const files = entries
      // The agent's probe of a disk comes and goes.
      .filter((entry) => entry.isFile() && entry.name !== 'probe')
      .map(({ parentPath, name }) => readFile(join(parentPath, name)));
    return (await Promise.all(files)).some((bytes) => bytes.includes(text));
  };
  t.true(await isStoredInClear('before'));
  await set('encryptAtRest', 'true');
  t.false(await isStoredInClear('afterwards'));

  const uploadRawAsQcow2 = async () => {
    const image = await call(id, 'POST', '/image/v2/images', {
      disk_format: 'qcow2',
      container_format: 'bare',
    });
    return (await call(id, 'PUT', `/image/v2/images/${(await image.json()).id}/file`, Buffer.alloc(4096)))
      .status;
  };
  t.is(await uploadRawAsQcow2(), 415);
  await set('lenientFormats', 'true');
  t.is(await uploadRawAsQcow2(), 204);

  await set('rateLimits.account', '0.001');
  await call(id, 'PUT', container);
  t.is((await call(id, 'PUT', container)).status, 498);
});

test.serial(
  'admin: a password reset unlocks the account, and ends the old password and its tokens',
  async (t) => {
    const [old, { id }] = [await savedPassword(), await logIn()];
    await set('lockoutFailures', '1');
    await logIn('wrong');
    t.is((await logIn()).status, 401);
    await socket.call('POST /admin/password', { body: { password: 'ü: "#new' } });
    t.is(await savedPassword(), 'ü: "#new');
    t.is((await logIn()).status, 201);
    t.is((await call(id, 'GET', '/cluster/v1/hosts')).status, 401);
    t.is((await logIn(old)).status, 401);
  },
);

test.serial(
  'admin: a password reset restores a user, project or role that was disabled or deleted',
  async (t) => {
    const reset = () => socket.call('POST /admin/password', { body: {} });
    await reset();
    for (const [method, kind] of [
      ['PATCH', 'user'],
      ['PATCH', 'project'],
      ['DELETE', 'user'],
      ['DELETE', 'project'],
      ['DELETE', 'role'],
    ]) {
      const token = await logIn();
      const { id } = token[kind] ?? token.roles.find(({ name }) => name === 'admin');
      if (kind === 'role')
        await call(token.id, 'PATCH', `/identity/v3/roles/${id}`, {
          role: { options: { immutable: false } },
        });
      t.true(
        (await call(token.id, method, `/identity/v3/${kind}s/${id}`, { [kind]: { enabled: false } })).ok,
      );
      await t.throwsAsync(socket.call('POST /admin/clouds-yaml'), { message: /reset-password/ });
      await reset();
      t.is((await call((await logIn()).id, 'GET', '/cluster/v1/hosts')).status, 200, `${method} ${kind}`);
    }
  },
);

test.serial('admin: clouds-yaml writes credentials that work, and overwrites no file', async (t) => {
  const file = join(root, 'clouds.yaml');
  t.is((await shoal('admin', 'clouds-yaml', '--file', file)).status, 0);
  t.regex((await shoal('admin', 'clouds-yaml', '--file', file)).err, /exists already/);
  const { auth } = parse(await readFile(file, 'utf8')).clouds.shoal;
  const { id } = await authenticate('application_credential', {
    id: auth.application_credential_id,
    secret: auth.application_credential_secret,
  });
  t.is((await call(id, 'GET', '/cluster/v1/hosts')).status, 200);
});

test.serial(
  'root needs no clouds.yaml, in any project and whatever certificate the address has',
  async (t) => {
    await rename(join(data, 'clouds.yaml'), join(root, 'aside.yaml'));
    t.teardown(() => rename(join(root, 'aside.yaml'), join(data, 'clouds.yaml')));
    const { cert, key } = await issueCertificate(
      { secret: 'A'.repeat(43), names: ['127.0.0.1'] },
      Date.now(),
    );
    await writeFile(join(root, 'own.pem'), cert + key);
    await set('tls.certificateFile', join(root, 'own.pem'));
    await set('allowRescope', 'false');
    const api = await connect({ data });
    t.deepEqual([api.isAdmin, await api.compute.list('GET /servers')], [true, []]);

    const { project } = await api.identity.call('POST /projects', { body: { project: { name: 'reef' } } });
    await t.throwsAsync(api.inProject(project.id), { code: 'NOT_AUTHENTICATED' });
    const { token } = await (await openHostLogin(data)).tokenFor();
    const [member] = (await api.identity.list('GET /roles')).filter(({ name }) => name === 'member');
    await call(token, 'PUT', `/identity/v3/projects/${project.id}/users/${api.userId}/roles/${member.id}`);
    t.like(await api.inProject(project.id), { projectId: project.id, isAdmin: false });
  },
);

test.serial('host rename: the APIs, the certificate and config.json follow without a restart', async (t) => {
  const api = await connect({ data });
  const { hostId, name, zone } = readConfig(data);
  const renameTo = (name) => socket.call('PATCH /hosts/:host', { host: hostId, body: { name } });
  const aggregate = await api.compute.call('POST /os-aggregates', { body: { aggregate: { name: 'fast' } } });
  const { id } = await logIn();
  const path = `/compute/v2.1/os-aggregates/${aggregate.aggregate.id}`;
  await call(id, 'POST', `${path}/action`, { add_host: { host: name } });
  await chmod(join(data, 'config.json'), 0o600);
  for (const wrong of ['', 'a b', 'a-', 'a\n', 'a'.repeat(64)])
    await t.throwsAsync(renameTo(wrong), { code: 'BAD_REQUEST' });

  await renameTo('reef-1');
  t.like((await socket.call('GET /hosts/:host', { host: 'reef-1' })).host, { hostId, zone });
  t.like(await (await call(id, 'GET', path)).json(), { aggregate: { hosts: ['reef-1'] } });
  t.like(await api.compute.call('GET /os-services'), { services: [{ host: 'reef-1' }] });
  await until('config.json has the name', () => readConfig(data).name === 'reef-1');
  t.is((await stat(join(data, 'config.json'))).mode & 0o777, 0o600);
  t.regex(await readFile(join(data, 'config.json'), 'utf8'), /encryptAtrest/);
  await until('the certificate has the name', async () =>
    new X509Certificate(JSON.parse(await readFile(join(data, 'tls.json'), 'utf8')).cert).checkHost('reef-1'),
  );
});

test.serial('admin socket: without an agent, a command says how to start one', async (t) => {
  await agent.stop();
  const { status, err } = await shoal('host', 'list');
  t.is(status, errorTable.UNREACHABLE.exit);
  t.regex(err, /not running.*systemctl start shoal/);
});
