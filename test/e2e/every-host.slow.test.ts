/** Accounts, large objects and refused joins, seen through every host of one dev cluster. */

import { spawn } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import anyTest, { type TestFn } from 'ava';
import { errorTable } from '../../proto/error.ts';
import { takePorts } from '../ports.ts';
import { skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { clientsMissing, run, shoalBin, startCloud, type TestCloud } from './cloud.ts';

const test = anyTest as TestFn<{ cloud: TestCloud }>;
const absent = clientsMissing();
const withClients = skipIf(test.serial, absent);

const hostNames = ['shoal-1', 'shoal-2', 'shoal-3'];
const md5 = (bytes: Uint8Array): string => createHash('md5').update(bytes).digest('hex');

let cloud: TestCloud;
test.before(async (t) => {
  t.timeout(600_000);
  cloud = await startCloud(3);
});
test.after.always(async (t) => {
  t.timeout(600_000);
  await cloud?.stop();
});

withClients('identity: accounts made through one host are known on every other', async (t) => {
  t.timeout(600_000);
  await cloud.openstack('shoal-1', 'project', 'create', 'reef');
  await cloud.openstack('shoal-2', 'user', 'create', 'nemo', '--project', 'reef', '--password', 'anemone');
  await cloud.openstack('shoal-3', 'role', 'add', '--project', 'reef', '--user', 'nemo', 'member');
  for (const host of hostNames) {
    t.regex(await cloud.openstack(host, 'token', 'issue', '-f', 'value', '-c', 'id'), /\S/);
    const [user] = JSON.parse(
      await cloud.openstack(host, 'user', 'list', '--project', 'reef', '-f', 'json'),
    ) as { Name: string }[];
    t.is(user?.Name, 'nemo');
  }
});

withClients('objects: what goes in through one host comes out of every other, byte for byte', async (t) => {
  t.timeout(600_000);
  await cloud.openstack('shoal-1', 'container', 'create', 'sizes');
  const sizes = { one: 1, small: 100_000, middle: 20_000_000, large: 300_000_000 };
  const sums: Record<string, string> = {};
  for (const [name, size] of Object.entries(sizes)) {
    const bytes = randomBytes(size);
    sums[name] = md5(bytes);
    await writeFile(join(cloud.directory, name), bytes);
    await cloud.openstack('shoal-1', 'object', 'create', 'sizes', name);
  }
  for (const host of hostNames) {
    const listed = JSON.parse(
      await cloud.openstack(host, 'object', 'list', 'sizes', '--long', '-f', 'json'),
    ) as { Name: string; Bytes: number; Hash: string }[];
    t.deepEqual(
      Object.fromEntries(listed.map((row) => [row.Name, [row.Bytes, row.Hash]])),
      Object.fromEntries(Object.entries(sizes).map(([name, size]) => [name, [size, sums[name]]])),
    );
    for (const name of Object.keys(sizes)) {
      await cloud.openstack(host, 'object', 'save', 'sizes', name, '--file', `${name}.out`);
      t.is(
        md5(await readFile(join(cloud.directory, `${name}.out`))),
        sums[name] ?? '',
        `${name} through ${host}`,
      );
    }
  }
});

test.serial(
  'strangers: a used invite, an expired one and a host off the roster are refused, and both sides say so',
  async (t) => {
    t.timeout(600_000);
    const at = (name: string): string => join(cloud.directory, name);
    const join2 = async (token: string, name: string) =>
      run(process.execPath, [
        shoalBin,
        'join',
        token,
        '--data',
        at(name),
        '--host-name',
        name,
        '--port',
        String(await takePorts(10)),
        '--output',
        'json',
      ]);
    const said = async (pattern: RegExp): Promise<boolean> => {
      const logs = await Promise.all(
        (await cloud.hosts()).map((host) => readFile(join(host.dataDir, 'agent.log'), 'utf8')),
      );
      return logs.some((log) => pattern.test(log));
    };
    const token = (await cloud.shoalOk('invite')).trim();
    const first = await join2(token, 'first');
    t.is(first.status, 0, first.err);
    const { hostId } = JSON.parse(first.out) as { hostId: string };

    const second = await join2(token, 'second');
    t.is(second.status, errorTable.INVITE_REFUSED.exit);
    t.regex(second.err, /^shoal: Cannot join with this invite: it is used up\. .*\n$/);
    t.true(await said(/"join refused".*it is used up/));

    const brief = (await cloud.shoalOk('invite', '--expires', '1')).trim();
    await sleep(1_100);
    const late = await join2(brief, 'late');
    t.is(late.status, errorTable.INVITE_REFUSED.exit);
    t.regex(late.err, /^shoal: Cannot join with this invite: it expired/);
    t.true(await said(/"join refused".*it expired/));

    await cloud.shoalOk('host', 'remove', hostId);
    const stranger = spawn(process.execPath, [shoalBin, 'agent', '--data', at('first')], {
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    let words = '';
    stranger.stderr.setEncoding('utf8').on('data', (text: string) => (words += text));
    try {
      await until('the stranger is told', { catches: true }, async () =>
        /"refused by host".*is not on the roster/.test(words),
      );
      await until('the cluster says so too', { catches: true }, () =>
        said(new RegExp(`"host refused: it is not on the roster".*${hostId}`)),
      );
    } finally {
      const gone = new Promise((resolve) => stranger.once('exit', resolve));
      stranger.kill('SIGTERM');
      await gone;
    }
    t.deepEqual(
      (await cloud.hosts()).map((host) => host.state),
      ['alive', 'alive', 'alive'],
    );
  },
);
