/**
 * The whole way of a newcomer with the real clients: a cloud of three hosts, accounts, objects, an image, a server;
 * hosts that die in between. One cloud serves all tests, in order.
 */

import { createHash, randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import anyTest, { type TestFn } from 'ava';
import { bytesAt, damageAt, recordsIn } from '../chunk/stored.ts';
import { ownTime } from '../own-time.ts';
import { skipIf } from '../skip.ts';
import {
  clientsMissing,
  eventually,
  patienceMs,
  qemuMissing,
  run,
  startCloud,
  type TestCloud,
} from './cloud.ts';

const test = anyTest as TestFn<{ cloud: TestCloud }>;
const absent = clientsMissing();
const withClients = skipIf(test.serial, absent);
const withMachines = skipIf(test.serial, absent || qemuMissing());

const hostNames = ['shoal-1', 'shoal-2', 'shoal-3'];
const md5 = (bytes: Uint8Array): string => createHash('md5').update(bytes).digest('hex');
const writeBackMs = 15_000;

let cloud: TestCloud;
test.before(async (t) => {
  t.timeout(600_000);
  cloud = await startCloud(3);
});
test.after.always(async (t) => {
  t.timeout(600_000);
  await cloud?.stop();
});

const put = async (host: string, path: string, body: Uint8Array): Promise<number> => {
  const { token, storageUrl } = await cloud.token(host);
  const response = await fetch(`${storageUrl}/${path}`, {
    method: 'PUT',
    headers: { 'x-auth-token': token },
    body: new Uint8Array(body),
  });
  await response.arrayBuffer();
  return response.status;
};
/** `login`: for who reads much, as each new one costs a password hash. */
const get = async (
  host: string,
  path: string,
  login = cloud.token(host),
): Promise<{ status: number; body: Buffer }> => {
  const { token, storageUrl } = await login;
  const response = await fetch(`${storageUrl}/${path}`, { headers: { 'x-auth-token': token } });
  return { status: response.status, body: Buffer.from(await response.arrayBuffer()) };
};
const isGreen = async (): Promise<boolean> => (await cloud.health()).status === 'green';

test.serial('dev status: three hosts are alive, each with its own process and identity', async (t) => {
  const hosts = await cloud.hosts();
  t.deepEqual(
    hosts.map((host) => host.state),
    ['alive', 'alive', 'alive'],
  );
  t.is(new Set(hosts.map((host) => host.pid)).size, 3);
  t.is(new Set(hosts.map((host) => host.hostId)).size, 3);
});

withClients('objects: the swift client uploads, lists, shows and downloads', async (t) => {
  t.timeout(600_000);
  await writeFile(join(cloud.directory, 'note.txt'), 'small fish');
  await cloud.swift('shoal-2', 'upload', 'notes', 'note.txt');
  t.regex(await cloud.swift('shoal-3', 'stat', 'notes', 'note.txt'), /Content Length: 10\n/);
  t.regex(await cloud.swift('shoal-1', 'stat', 'notes'), /Objects: 1\n[\s\S]*Bytes: 10\n/);
  await cloud.swift('shoal-1', 'download', 'notes', 'note.txt', '-o', 'note.out');
  t.is(await readFile(join(cloud.directory, 'note.out'), 'utf8'), 'small fish');
});

withMachines(
  'servers: a guest boots from an uploaded image, and its console tells its name and key',
  async (t) => {
    t.timeout(600_000);
    const built = await run(process.execPath, [fileURLToPath(new URL('../guest/build.ts', import.meta.url))]);
    t.is(built.status, 0, built.err);
    const disk = built.out.trim().split('\n').at(-1) ?? '';
    await cloud.openstack(
      'shoal-1',
      'image',
      'create',
      'guest',
      '--file',
      disk,
      '--disk-format',
      'qcow2',
      '--container-format',
      'bare',
      '--public',
    );
    await run('ssh-keygen', [
      '-q',
      '-t',
      'ed25519',
      '-N',
      '',
      '-C',
      'nemo@reef',
      '-f',
      join(cloud.directory, 'id'),
    ]);
    await cloud.openstack('shoal-2', 'keypair', 'create', '--public-key', 'id.pub', 'nemo');
    await cloud.openstack(
      'shoal-2',
      'flavor',
      'create',
      'e2e',
      '--ram',
      '128',
      '--disk',
      '1',
      '--vcpus',
      '1',
    );
    await cloud.openstack(
      'shoal-3',
      'server',
      'create',
      'dory',
      '--image',
      'guest',
      '--flavor',
      'e2e',
      '--key-name',
      'nemo',
      '--config-drive',
      'True',
    );
    const show = async (field: string): Promise<string> =>
      (await cloud.openstack('shoal-1', 'server', 'show', 'dory', '-f', 'value', '-c', field)).trim();
    await eventually('dory is ACTIVE', patienceMs, async () => (await show('status')) === 'ACTIVE');
    await eventually('dory greets on its console', patienceMs, async () =>
      /shoal-guest: ready \S+ dory/.test(await cloud.openstack('shoal-2', 'console', 'log', 'show', 'dory')),
    );
    const key = readFileSync(join(cloud.directory, 'id.pub'), 'utf8').split(' ')[1] ?? '?';
    t.true(
      (await cloud.openstack('shoal-1', 'console', 'log', 'show', 'dory')).includes(key.slice(-20)),
      'the key arrived',
    );
  },
);

withMachines(
  'servers: kill -9 of the agent leaves the machine running, and the next agent finds it',
  async (t) => {
    t.timeout(600_000);
    const row = JSON.parse(
      await cloud.openstack('shoal-1', 'server', 'show', 'dory', '-f', 'json'),
    ) as Record<string, string>;
    const { id = '?' } = row;
    const name = hostNames.find((host) => row['OS-EXT-SRV-ATTR:host'] === host);
    if (!name) return t.fail(`no host of dory: ${JSON.stringify(row)}`);
    const machine = async (): Promise<string> =>
      (await run('pgrep', ['-f', `qemu-system.*${id}`])).out.trim();
    const before = await machine();
    t.regex(before, /^\d+$/);
    // On a slow machine the restart can outlast the host's lease, and another host would rightly take the server over.
    await cloud.openstack(name, 'server', 'set', '--property', 'shoal:failover=false', 'dory');
    await cloud.shoalOk('dev', 'kill', name);
    t.is(await machine(), before);
    await cloud.shoalOk('dev', 'start', name);
    await eventually(
      'dory is ACTIVE again',
      patienceMs,
      async () =>
        (await cloud.openstack(name, 'server', 'show', 'dory', '-f', 'value', '-c', 'status')).trim() ===
        'ACTIVE',
    );
    t.is(await machine(), before, 'the same process, and only one');
    await cloud.openstack(name, 'server', 'delete', 'dory', '--wait');
    await eventually('the machine is gone', patienceMs, async () => (await machine()) === '');
  },
);

test.serial(
  'a host is killed: reads go on at once, writes within 15 s, and it heals when it returns',
  async (t) => {
    t.timeout(600_000);
    await eventually('healthy before', patienceMs, isGreen);
    const bytes = randomBytes(3_000_000);
    await put('shoal-1', 'before', new Uint8Array());
    t.is(await put('shoal-1', 'before/it', bytes), 201);
    await cloud.shoalOk('dev', 'kill', 'shoal-1');
    const read = await get('shoal-2', 'before/it');
    t.is(read.status, 200);
    t.true(read.body.equals(bytes));
    using lived = ownTime((await cloud.host('shoal-2')).apiUrl, (await cloud.host('shoal-3')).apiUrl);
    await eventually(
      'writes work without shoal-1',
      writeBackMs,
      async () => (await put('shoal-3', 'before/later', bytes)) === 201,
      lived.ms,
    );
    t.not((await cloud.health()).status, 'green');
    await cloud.shoalOk('dev', 'start', 'shoal-1');
    await eventually('healthy after', patienceMs, isGreen);
    t.true((await get('shoal-1', 'before/later')).body.equals(bytes));
  },
);

test.serial(
  '200 uploads at 16 in flight while a host dies: all that was acknowledged reads back intact',
  async (t) => {
    t.timeout(600_000);
    await put('shoal-1', 'storm', new Uint8Array());
    const { token, storageUrl } = await cloud.token('shoal-1');
    const acknowledged = new Map<string, string>();
    let next = 0;
    let killed: Promise<string> | undefined;
    const upload = async (): Promise<void> => {
      for (let at = next++; at < 200; at = next++) {
        if (at === 60) killed = cloud.shoalOk('dev', 'kill', 'shoal-3');
        const bytes = randomBytes(1_000_000);
        const response = await fetch(`${storageUrl}/storm/${at}`, {
          method: 'PUT',
          headers: { 'x-auth-token': token },
          body: bytes,
        }).catch(() => undefined);
        await response?.arrayBuffer();
        if (response?.status === 201) acknowledged.set(String(at), md5(bytes));
      }
    };
    await Promise.all(Array.from({ length: 16 }, upload));
    await killed;
    t.true(acknowledged.size >= 150, `${acknowledged.size} acknowledged`);
    const stayed = cloud.token('shoal-2');
    for (const [name, sum] of acknowledged)
      t.is(md5((await get('shoal-2', `storm/${name}`, stayed)).body), sum, `storm/${name}`);
    await cloud.shoalOk('dev', 'start', 'shoal-3');
    await eventually('healthy after', patienceMs, isGreen);
    const returned = cloud.token('shoal-3');
    for (const [name, sum] of acknowledged)
      t.is(
        md5((await get('shoal-3', `storm/${name}`, returned)).body),
        sum,
        `storm/${name} through the host that was away`,
      );
  },
);

test.serial('a damaged chunk: the read is right and the copy is mended', async (t) => {
  t.timeout(600_000);
  const bytes = randomBytes(1_500_000);
  await put('shoal-1', 'rot', new Uint8Array());
  t.is(await put('shoal-1', 'rot/apple', bytes), 201);
  const { dataDir } = await cloud.host('shoal-2');
  const goodCopy = () =>
    recordsIn(`${dataDir}/chunks`).find(
      (record) => record.length === bytes.length && bytesAt(record).equals(bytes),
    );
  await eventually('shoal-2 holds the chunk', patienceMs, async () => goodCopy() !== undefined);
  damageAt(goodCopy());
  t.true((await get('shoal-2', 'rot/apple')).body.equals(bytes));
  await eventually('the copy is mended', patienceMs, async () => goodCopy() !== undefined);
});
