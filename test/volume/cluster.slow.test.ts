/** Volumes on three real agents, through the `shoal` and `openstack` commands and QEMU's NBD client. */
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import test from 'ava';
import { run, shoalBin, startCloud, type TestCloud } from '../e2e/cloud.ts';
import { lacking, skipIf } from '../skip.ts';
import { until } from '../until.ts';

const serial = skipIf(test.serial, lacking('qemu-utils', 'python3-openstackclient'));
let cloud: TestCloud;

test.before(async () => {
  cloud = await startCloud(3);
});
test.after.always(() => cloud?.stop());

const volume = async (...args: string[]) =>
  JSON.parse((await cloud.shoalOk('volume', ...args, '--output', 'json')) || 'null');
const statusOf = async (name: string) => (await volume('show', name, '--cloud', 'shoal-2')).status;

const serve = async (name: string, data = cloud.directory) => {
  // The disk process of a killed agent keeps its socket until that agent starts again.
  const socket = join(data, `${name}.sock`);
  const command = spawn(process.execPath, [
    shoalBin,
    'volume',
    'serve',
    name,
    '--socket',
    socket,
    '--data',
    data,
  ]);
  const exited = once(command, 'exit').then(([status]) => status);
  const [said] = await once(command.stderr, 'data');
  if (!String(said).startsWith('Serving')) throw new Error(String(said));
  return { command, exited, socket, uri: `nbd+unix:///?socket=${socket}` };
};

const qemu = async (program: string, ...args: string[]) => {
  const { status, out, err } = await run(program, args);
  if (status !== 0) throw new Error(`${program} ${args.join(' ')}: ${out}${err}`);
};

const whileServed = async (name: string, work: (uri: string) => Promise<void>, data?: string) => {
  const { command, exited, uri } = await serve(name, data);
  try {
    await work(uri);
  } finally {
    command.kill('SIGTERM');
  }
  if ((await exited) !== 0) throw new Error(`serving ${name} failed`);
};

const io = (name: string, ...commands: string[]) =>
  whileServed(name, (uri) => qemu('qemu-io', '-f', 'raw', ...commands.flatMap((each) => ['-c', each]), uri));

serial('cluster: snapshots, clones, backups and images each keep the data of their moment', async (t) => {
  await volume('create', 'data', '--size', '1', '--wait');
  await io('data', 'write -P 1 0 2M', 'write -P 2 900M 4k');
  await volume('snapshot', 'create', 'first', '--volume', 'data', '--wait');
  await volume('backup', 'create', 'full', '--volume', 'data', '--wait');
  await io('data', 'write -P 3 0 4k', 'write -z 900M 4k');
  const incremental = await volume(
    'backup',
    'create',
    'later',
    '--volume',
    'data',
    '--incremental',
    '--wait',
  );
  t.is(incremental.object_count, 2);
  await volume('create', 'clone', '--clone', 'data', '--wait');
  await volume('revert', 'data', 'first', '--wait');
  await volume('extend', 'data', '--size', '2', '--wait');
  await io('data', 'read -P 1 0 2M', 'read -P 2 900M 4k', 'read -P 0 2047M 1M');
  await volume('delete', 'data', '--cascade', '--wait');

  await cloud.openstack(
    'shoal-3',
    'image',
    'create',
    'golden',
    '--volume',
    'clone',
    '--disk-format',
    'qcow2',
  );
  await until('the upload', { catches: true }, async () => (await statusOf('clone')) === 'available');
  await volume('create', 'imaged', '--image', 'golden', '--size', '1', '--wait');
  await cloud.shoalOk('image', 'delete', 'golden');
  await volume('backup', 'restore', 'later', '--name', 'restored', '--wait');
  for (const name of ['clone', 'imaged', 'restored'])
    await io(name, 'read -P 3 0 4k', 'read -P 1 4k 2044k', 'read -P 0 900M 4k');
});

serial('cluster: a volume is freed when the command that serves it is killed', async (t) => {
  await volume('create', 'rescue', '--size', '1', '--wait');
  const { command, socket, uri } = await serve('rescue');
  t.is(await statusOf('rescue'), 'in-use');
  t.regex((await cloud.shoal('volume', 'delete', 'rescue')).err, /current status is in-use/);
  await qemu('qemu-io', '-f', 'raw', '-c', 'write -P 7 0 1M', uri);
  command.kill('SIGKILL');
  await until('it is free', { catches: true }, async () => (await statusOf('rescue')) === 'available');
  t.false(existsSync(socket));
  await io('rescue', 'read -P 7 0 1M');
});

serial(
  'cluster: when a host dies, the others finish its backup and free the volume that it served',
  async (t) => {
    const file = join(cloud.directory, 'random.raw');
    await writeFile(file, randomBytes(48 * 2 ** 20));
    for (const name of ['large', 'served']) await volume('create', name, '--size', '1', '--wait');
    await whileServed('large', (uri) =>
      qemu('qemu-img', 'convert', '-n', '-f', 'raw', '-O', 'raw', file, uri),
    );
    const doomed = await cloud.host('shoal-1');
    const { exited, uri } = await serve('served', doomed.dataDir);
    await qemu('qemu-io', '-f', 'raw', '-c', 'write -P 9 0 1M', uri);

    const asking = cloud.shoal(
      'volume',
      'backup',
      'create',
      'cut',
      '--volume',
      'large',
      '--container',
      'cut',
      '--cloud',
      'shoal-1',
    );
    const { token, storageUrl } = await cloud.token('shoal-2');
    const objectCount = async () => {
      const answer = await fetch(`${storageUrl}/cut?format=json`, { headers: { 'x-auth-token': token } });
      return answer.ok ? (await answer.json()).length : 0;
    };
    await until('the backup has begun', { catches: true }, async () => (await objectCount()) > 0);
    process.kill(doomed.pid, 'SIGKILL');
    await asking;
    t.is(await exited, 6);

    for (const name of ['large', 'served'])
      await until(`${name} is free`, { catches: true }, async () => (await statusOf(name)) === 'available');
    await until('only one copy is left', { catches: true }, async () => (await objectCount()) === 49);
    await volume('backup', 'restore', 'cut', '--name', 'back', '--wait', '--cloud', 'shoal-2');
    await whileServed('back', (served) =>
      qemu('qemu-img', 'compare', '-f', 'raw', '-F', 'raw', file, served),
    );
    await io('served', 'read -P 9 0 1M');
  },
);
