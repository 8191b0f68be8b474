/** Drills on a real agent, with real guests and a real target. */
import { globSync, statSync } from 'node:fs';
import { mkdir, readFile, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { MiB, minuteMs } from '../../proto/units.ts';
import { qemuMissing } from '../e2e/cloud.ts';
import { guestImage } from '../guest/guest.ts';
import { skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { openClouds } from './dev-clouds.ts';

const scripts = {
  good: 'sync',
  broken: 'dd if=/dev/zero of=/dev/vda bs=512 count=1 conv=fsync',
  plain: 'touch /etc/no-agent; killall qemu-ga; dd if=/dev/zero of=/dev/vda bs=512 count=1 conv=fsync',
};
const needsRoot = process.getuid() === 0 ? undefined : 'only root can build the networks';

skipIf(test, qemuMissing() || needsRoot)(
  'drill: a good backup boots, and one without a boot sector or with a damaged object fails',
  async (t) => {
    t.timeout(20 * minuteMs);
    await using cleanUp = new AsyncDisposableStack();
    const { directory, cloud } = await openClouds(cleanUp);
    const home = await cloud('home');
    const file = (name) => join(directory, name);
    await Promise.all([home.up(1), mkdir(file('target'))]);
    const { call } = await home.login('admin', await home.adminPassword());
    await home.ok('image', 'create', 'guest', '--file', await guestImage());
    const [good, broken] = await Promise.all(
      Object.entries(scripts).map(async ([name, script]) => {
        await writeFile(file(name), `#!/bin/sh\n${script}; echo prepared. > /dev/console\n`);
        const options = ['--image', 'guest', '--flavor', '42', '--user-data', file(name), '--wait'];
        const { id } = await home.json('server', 'create', name, ...options);
        await until(`${name} is prepared`, async () => {
          await sleep(200);
          const log = join(home.data, 'shoal-1/machines', id, 'console.log');
          return (await readFile(log, 'latin1')).includes('prepared.');
        });
        return id;
      }),
    );
    const namePort = (id) =>
      call('POST', `/compute/v2.1/servers/${id}/metadata`, { metadata: { 'shoal:drill': '22' } });
    const drill = async (name) => {
      const { status, out, err } = await home.attempt('backup', 'drill', name, '--wait', '--output', 'json');
      t.log(name, out.replace(/\s+/g, ' ') || err);
      return { exit: status, ...JSON.parse(out)[0].result };
    };
    const inventory = async () => ({
      projects: (await call('GET', '/identity/v3/projects')).projects.length,
      servers: (await call('GET', '/compute/v2.1/servers?all_tenants=1')).servers.length,
      networks: (await call('GET', '/network/v2.0/networks')).networks.length,
      machines: globSync(join(home.data, 'shoal-1/machines/*/machine.json')).length,
      holds: globSync(file('target/**/holds/*')),
    });
    await home.ok('backup', 'target', 'add', 'nas', '--url', file('target'), '--key-file', file('key'));
    await home.ok('backup', 'run', '--wait');
    const before = await inventory();

    t.like(await drill('good'), { exit: 0, status: 'passed', reason: 'The guest agent answered' });
    await namePort(good);
    const { bootMs, ...byPort } = await drill('good');
    t.like(byPort, { exit: 0, status: 'passed', reason: 'Port 22 answered' });

    // Its original runs on, and answers on that port at the same address.
    await namePort(broken);
    const seconds = Math.ceil((1.5 * bootMs) / 1_000) + 10;
    await home.ok('backup', 'target', 'set', 'nas', '--drill-timeout', `${seconds}s`);
    t.like(await drill('broken'), {
      exit: 1,
      status: 'failed',
      reason: `Port 22 did not answer within ${seconds} s`,
    });
    // Nothing is known of this one: it has no guest agent, and names no port.
    t.like(await drill('plain'), {
      status: 'failed',
      reason: `The server answers ARP, but its copy did not after ${seconds} s`,
    });
    t.regex(await home.finding('BACKUP_DRILL_FAILED'), /broken\\" failed its drill/);
    await home.ok('backup', 'drill', 'screenshot', 'broken', file('screen.png'));
    const png = await readFile(file('screen.png'));
    t.deepEqual(
      [png.toString('latin1', 1, 4), png.readUInt32BE(16), png.readUInt32BE(20)],
      ['PNG', 720, 400],
    );

    // The cluster has a good copy of each of these.
    for (const path of globSync(file('target/**/data/*/*')))
      if (statSync(path).size > MiB) await truncate(path, MiB);
    const damaged = await drill('good');
    t.like(damaged, { exit: 1, status: 'failed' });
    t.regex(damaged.reason, /backup is damaged/);
    t.regex(await home.ok('backup', 'drill', 'list'), /good +\S+ +nas +failed +20\d\d-/);
    t.deepEqual(await inventory(), before);
  },
);
