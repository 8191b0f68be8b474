/** A host is removed, its data directory is kept, and the keys are rotated while another host is down. */
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseEnv } from 'node:util';
import { GetObjectCommand, S3Client } from '@aws-sdk/client-s3';
import test from 'ava';
import { issueCertificate } from '../../agent/http/tls/cluster-certificate.ts';
import { issueToken, readToken } from '../../agent/identity/token.ts';
import { openSessions } from '../../agent/object/s3/sts/session.ts';
import { readClusterFile } from '../../agent/peer/cluster-file.ts';
import { openHostKey, verifySignature } from '../../agent/peer/host-key.ts';
import { encodeInvite, inviteSecret, parseInvite } from '../../agent/peer/join/invite.ts';
import { joinCluster } from '../../agent/peer/join/join.ts';
import { openPeer } from '../../agent/peer/open-peer.ts';
import { minuteMs } from '../../proto/units.ts';
import { fixedKeyring } from '../fake/keyring.ts';
import { recordingRuntime } from '../peer/cluster.ts';
import { lacking, skipIf } from '../skip.ts';
import { until } from '../until.ts';
import {
  clientsMissing,
  type HostRow,
  openstackProgram,
  run,
  shoalBin,
  startCloud,
  type TestCloud,
} from './cloud.ts';

const skipped = clientsMissing() || lacking('curl', 'qemu-utils');
const scenario = skipIf(test.serial, skipped);
const { runtime } = recordingRuntime();
const content = randomBytes(300_000);

let cloud: TestCloud;
let hosts: HostRow[];
let [s3Key, stolen] = [{}, {}];
/** What clients had before the first rotation. */
const before = {};
const file = (name) => join(cloud.directory, name);
const secure = (url) => url.replace('http:', 'https:');
const rotate = async (...words) =>
  JSON.parse(await cloud.shoalOk('admin', 'rotate-keys', '--output', 'json', ...words));
const trusts = async (caFile, { apiUrl }) =>
  (await run('curl', ['-sf', '--noproxy', '*', '--cacert', caFile, `${secure(apiUrl)}/healthcheck`]))
    .status === 0;
const statusWith = async (token, { apiUrl }) =>
  (await fetch(`${apiUrl}/cluster/v1/hosts`, { headers: { 'x-auth-token': token } })).status;
const s3Get = async (credentials, { s3Url }, Key) => {
  const client = new S3Client({ endpoint: s3Url, credentials, region: 'us-east-1', forcePathStyle: true });
  try {
    const { Body } = await client.send(new GetObjectCommand({ Bucket: 'kept', Key }));
    return content.equals(await Body.transformToByteArray()) ? 'read' : 'wrong bytes';
  } catch (error) {
    return error.name;
  } finally {
    client.destroy();
  }
};
const putObject = (name) => {
  writeFileSync(file(name), content);
  return cloud.shoalOk('object', 'put', 'kept', file(name), '--cloud', 'shoal-tls');
};
const serveVolume = async (t, host) => {
  const socket = file(`${host.name}.nbd`);
  const words = ['volume', 'serve', 'data', '--socket', socket, '--data', host.dataDir];
  const child = spawn(process.execPath, [shoalBin, ...words], { stdio: ['ignore', 'ignore', 'inherit'] });
  const exited = once(child, 'exit');
  t.teardown(() => void child.kill());
  await until('the volume is served', { withinMs: minuteMs, catches: true }, async () => existsSync(socket));
  return {
    async io(...commands) {
      const options = commands.flatMap((command) => ['-c', command]);
      const { status, out, err } = await run('qemu-io', [
        '-f',
        'raw',
        ...options,
        `nbd+unix:///?socket=${socket}`,
      ]);
      t.is(status, 0, out + err);
    },
    stop: () => child.kill('SIGINT') && exited,
  };
};

test.before(async (t) => {
  if (skipped) return;
  t.timeout(15 * minuteMs);
  cloud = await startCloud(4);
  hosts = await cloud.hosts();
  const env = parseEnv(readFileSync(file('s3.env'), 'utf8'));
  s3Key = { accessKeyId: env.AWS_ACCESS_KEY_ID, secretAccessKey: env.AWS_SECRET_ACCESS_KEY };
  await cloud.shoalOk('config', 'set', 'encryptAtRest', 'true');
  const { token, storageUrl } = await cloud.token('shoal-1');
  await fetch(`${storageUrl}/kept`, { method: 'PUT', headers: { 'x-auth-token': token } });
  const user = `${s3Key.accessKeyId}:${s3Key.secretAccessKey}`;
  const [invite, session] = await Promise.all([
    cloud.shoalOk('invite', '--uses', '5', '--output', 'json'),
    run('curl', [
      ...['-s', '--noproxy', '*', '--aws-sigv4', 'aws:amz:us-east-1:sts', '--user', user],
      ...['--data', 'Action=GetSessionToken&Version=2011-06-15', `${hosts[0].s3Url}/`],
    ]),
    putObject('old'),
    cloud.shoalOk('admin', 'clouds-yaml', '--file', file('mine.yaml')),
    cloud.shoalOk('volume', 'create', 'data', '--size', '1', '--wait'),
  ]);
  before.projectId = storageUrl.split('AUTH_')[1];
  const field = (name) => session.out.match(`<${name}>(.*?)<`)[1];
  before.session = {
    accessKeyId: field('AccessKeyId'),
    secretAccessKey: field('SecretAccessKey'),
    sessionToken: field('SessionToken'),
  };
  Object.assign(before, { token, invite: JSON.parse(invite).token, ca: file('old-ca.pem') });
  cpSync(join(hosts[0].dataDir, 'ca.pem'), before.ca);

  await cloud.shoalOk('host', 'drain', 'shoal-4', '--wait');
  await cloud.shoalOk('dev', 'kill', 'shoal-4', '--power');
  await cloud.shoalOk('host', 'remove', 'shoal-4');
  const { dataDir: directory } = hosts.pop();
  stolen = { directory, cluster: await readClusterFile(directory), key: await openHostKey(directory) };
});
test.after.always(() => cloud?.stop());

scenario('during the overlap, clients and a disk in use go on, with a host down', async (t) => {
  t.like(await rotate('--status'), { state: 'settled', generation: 0, removedSince: ['shoal-4'] });
  const volume = await serveVolume(t, hosts[0]);
  await volume.io('write -P 1 0 8M', 'flush');
  await cloud.shoalOk('dev', 'kill', 'shoal-3');

  const rotating = rotate();
  await volume.io('write -P 2 8M 8M', 'flush');
  const keys = await rotating;
  t.like(keys, { state: 'overlap', generation: 1, removedSince: [] });
  t.deepEqual(keys.hosts.map((host) => `${host.name} ${host.keys}`).sort(), [
    'shoal-1 current',
    'shoal-2 current',
    'shoal-3 down',
  ]);
  await volume.io('write -P 3 16M 80M', 'flush', 'read -P 1 0 8M');
  await volume.stop();
  const named = ['-rlaF', '-D', 'skip', `${before.projectId}/1/`, hosts[0].dataDir];
  t.not((await run('grep', named)).out, '', 'packs or log segments name the new data key');
  await putObject('new');
  cpSync(join(hosts[0].dataDir, 'ca.pem'), file('both-ca.pem'));
  for (const host of hosts.slice(0, 2)) {
    t.true(await trusts(before.ca, host));
    t.true(await trusts(file('both-ca.pem'), host));
    t.is(await statusWith(before.token, host), 200);
    t.is(await s3Get(before.session, host, 'new'), 'read');
  }
});

scenario('a host that missed two rotations and the overlap catches up, and reads all data', async (t) => {
  t.like(await rotate('--end-overlap'), { state: 'settled', generation: 1 });
  t.true(await trusts(file('both-ca.pem'), hosts[1]), 'a file from the overlap outlasts it');
  t.like(await rotate('--overlap', '0'), { state: 'settled', generation: 2 });
  await cloud.shoalOk('dev', 'start', 'shoal-3');
  t.is(await statusWith(before.token, hosts[2]), 401);
  for (const name of ['old', 'new']) t.is(await s3Get(s3Key, hosts[2], name), 'read');
  const volume = await serveVolume(t, hosts[2]);
  await volume.io('read -P 1 0 8M', 'read -P 2 8M 8M', 'read -P 3 16M 80M');
  await volume.stop();
  const shown = await cloud.shoalOk('admin', 'rotate-keys', '--status');
  t.log(shown);
  t.regex(shown, /refused since 20/);
  t.notRegex(shown, /hosts (behind|down)/);
});

scenario('the files that shoal wrote still work, and so do new invites', async (t) => {
  const env = { OS_CLIENT_CONFIG_FILE: file('mine.yaml'), OS_CLOUD: 'shoal' };
  t.like(await run(openstackProgram, ['object', 'list', 'kept', '-f', 'value'], env), { out: 'new\nold\n' });
  for (const host of hosts) t.true(await trusts(file('mine-ca.pem'), host));
  const { token } = JSON.parse(await cloud.shoalOk('invite', '--output', 'json'));
  const { cluster } = await joinCluster({ runtime }, token, { directory: file('late'), hostName: 'late' });
  t.deepEqual(cluster.keys, (await readClusterFile(hosts[0].dataDir)).keys);
});

scenario('the removed host’s directory is of no use against the cluster', async (t) => {
  const { directory, cluster, key } = stolen;
  const { secret } = await readClusterFile(hosts[0].dataDir);
  t.is((await run('grep', ['-rlF', '-D', 'skip', '-e', secret, directory])).out, '');

  const signer = { hostId: key.hostId, sign: key.sign, verify: verifySignature, isHost: () => true };
  const ownToken = await issueToken(signer, (await readToken(signer, before.token)).payload);
  const sessions = openSessions(runtime, fixedKeyring(Buffer.from(cluster.secret, 'base64url')));
  const {
    access,
    secret: secretAccessKey,
    token: sessionToken,
  } = sessions.make(
    s3Key.accessKeyId,
    { secret: s3Key.secretAccessKey, principal: { user: { id: '' }, scope: {} } },
    900,
  );
  const { ca } = await issueCertificate({ secret: cluster.secret, names: ['127.0.0.1'] }, Date.now());
  t.is(ca, readFileSync(before.ca, 'utf8'), 'it can issue certificates under the old CA');
  for (const host of hosts) {
    t.false(await trusts(before.ca, host));
    t.false((await (await fetch(`${host.apiUrl}/ca.pem`)).text()).includes(ca));
    for (const token of [ownToken, before.token]) t.is(await statusWith(token, host), 401);
    for (const session of [{ accessKeyId: access, secretAccessKey, sessionToken }, before.session])
      t.is(await s3Get(session, host, 'old'), 'InvalidToken');
  }
  t.false(readFileSync(file('mine-ca.pem'), 'utf8').includes(ca));

  // It may have seen the body of any invite, old or new, and derives the secret that it can.
  const fresh = JSON.parse(await cloud.shoalOk('invite', '--output', 'json')).token;
  for (const [token, message] of [
    [before.invite, /rotation revokes all invites/],
    [fresh, /does not know the invite's secret/],
  ]) {
    const invite = parseInvite(token);
    const derived = encodeInvite({ ...invite, secret: inviteSecret(cluster, invite.body) });
    const timers = { ...runtime.timers, sleep: async () => {} };
    const joining = joinCluster({ runtime: { ...runtime, timers } }, derived, {
      directory: file('back'),
      hostName: 'back',
    });
    await t.throwsAsync(joining, { message });
  }

  const listen = { listen: ['/ip4/127.0.0.1/tcp/0'], bulk: { host: '127.0.0.1', port: 0 } };
  const peer = await openPeer({ runtime }, { directory, cluster, ...listen });
  t.teardown(peer.stop);
  for (const { hostId } of hosts) {
    t.truthy(peer.addressesOf(hostId));
    await t.throwsAsync(peer.rpc.request(hostId, 'keys.fetch', { version: 2 ** 40, digest: null }));
  }
});
