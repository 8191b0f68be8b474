/** Backups of real hosts to the S3 API of a second shoal, while hosts on both sides are killed. */
import { randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseEnv } from 'node:util';
import test from 'ava';
import { MiB } from '../../proto/units.ts';
import { startCloud } from '../e2e/cloud.ts';
import { lacking, skipIf } from '../skip.ts';
import { patienceMs, until } from '../until.ts';
import { serveVolume, writeRandom } from './served-volume.ts';

const volumeMiB = 48;
const dataBytes = (2 * volumeMiB + 16) * MiB;

skipIf(test, lacking('fio'))('a run survives its hosts and its target, and sends little twice', async (t) => {
  t.timeout(3 * patienceMs);
  const cloud = await startCloud(3);
  t.teardown(() => cloud.stop());
  const site = await startCloud(1);
  t.teardown(() => site.stop());
  const credentials = join(site.directory, 's3.env');
  const { token, storageUrl } = await site.token('shoal');
  t.true((await fetch(`${storageUrl}/vault`, { method: 'PUT', headers: { 'x-auth-token': token } })).ok);

  for (const [seed, name] of ['one', 'two'].entries()) {
    await cloud.shoalOk('volume', 'create', name, '--size', '1', '--wait');
    await using volume = await serveVolume(cloud.directory, name);
    await writeRandom(volume.uri, seed + 1, { size: `${volumeMiB}M` });
  }
  const file = join(cloud.directory, 'reef.jpg');
  writeFileSync(file, randomBytes(16 * MiB));
  await cloud.shoalOk('object', 'put', 'photos', file);
  await cloud.shoalOk(
    ...['backup', 'target', 'add', 'offsite', '--url', 's3://vault/cloud', '--credentials-file', credentials],
    ...['--endpoint', parseEnv(readFileSync(credentials, 'utf8')).AWS_ENDPOINT_URL],
    ...['--key-file', join(cloud.directory, 'recovery.key'), '--bucket', 'photos', '--bandwidth', '4M'],
  );

  const json = async (...words) => JSON.parse(await cloud.shoalOk(...words, '--output', 'json'));
  const lastRun = async () => (await json('backup', 'status'))[0].runs[0];
  const sendsMore = async () => {
    const before = (await lastRun().catch(() => undefined))?.sentBytes ?? 0;
    await until(
      'data is sent',
      { catches: true },
      async () => (await lastRun()).sentBytes > before + 4 * MiB,
    );
    t.is((await lastRun()).status, 'running');
  };
  const names = (await cloud.hosts()).map(({ name }) => name);
  const waiting = cloud.shoal('backup', 'run', '--wait');

  await sendsMore();
  // The command talks to the first host.
  await cloud.shoalOk('dev', 'kill', names[0]);
  await sendsMore();
  await site.shoalOk('dev', 'kill', names[0]);
  await until(
    'it waits for the target',
    { catches: true },
    async () => (await lastRun()).waitingFor !== null,
  );
  for (const name of names.slice(1)) await cloud.shoalOk('dev', 'kill', name);
  await site.shoalOk('dev', 'start', names[0]);
  await Promise.all(names.map((name) => cloud.shoal('dev', 'start', name)));
  await cloud.shoalOk('backup', 'target', 'set', 'offsite', '--bandwidth', '100M');

  const { status, out, err } = await waiting;
  t.is(status, 0, err);
  t.regex(out, /^Backup \S+ to "offsite" is complete: .+ sent/);
  const usedBytes = async () =>
    (
      await (await fetch(`${storageUrl}/vault?format=json`, { headers: { 'x-auth-token': token } })).json()
    ).reduce((sum, { bytes }) => sum + bytes, 0);
  t.true((await usedBytes()) > dataBytes);
  t.true((await lastRun()).sentBytes < 1.3 * dataBytes);
  await cloud.shoalOk('backup', 'verify');

  const [again] = await json('backup', 'run', '--wait');
  t.true(again.sentBytes < MiB, `${again.sentBytes} bytes`);

  await site.shoalOk('dev', 'kill', names[0]);
  const failed = await cloud.shoal('backup', 'run', '--wait');
  t.is(failed.status, 6);
  t.regex(failed.err, /to "offsite" failed/);
  await until('health names the failure', { catches: true }, async () =>
    (await json('health')).details.some(({ code }) => code === 'BACKUP_FAILED'),
  );
});
