/** A real guest, made and deleted with the `openstack` client. */
import { readFile, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import test from 'ava';
import { guestImage } from '../../guest/guest.ts';
import { skipIf } from '../../skip.ts';
import { until } from '../../until.ts';
import { clientsMissing, qemuMissing, run } from '../cloud.ts';
import { openstack } from './clients.ts';
import { api, cloud, victim } from './cluster.ts';

const withMachines = skipIf(test.serial, clientsMissing() || qemuMissing());
let id: string;
let pid: string;

const machinePids = async () => (await run('pgrep', ['-f', `qemu-system.*${id}`])).out.trim();
const untilActive = () =>
  until(
    'dory is ACTIVE',
    { catches: true },
    async () =>
      (await api.compute.call('GET /servers/:serverId', { serverId: id })).server.status === 'ACTIVE',
  );

export const bootTest = () =>
  withMachines(
    'servers: a guest boots from an uploaded image, and its console tells its name and key',
    async (t) => {
      await symlink(await guestImage(), join(cloud.directory, 'guest.qcow2'));
      await run('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', 'id'], {}, cloud.directory);
      await openstack(
        'shoal-3',
        'image create guest --file guest.qcow2 --disk-format qcow2 --container-format bare --public',
        'keypair create --public-key id.pub nemo',
        'flavor create e2e --ram 128 --disk 1 --vcpus 1',
        `server create dory --image guest --flavor e2e --key-name nemo --config-drive True --availability-zone :${victim.name}`,
      );
      [{ id }] = await api.compute.list('GET /servers');
      await untilActive();
      await until('dory greets on its console', { catches: true }, async () => {
        const { output } = await api.compute.call('POST /servers/:serverId/action', {
          serverId: id,
          body: { 'os-getConsoleOutput': {} },
        });
        return /shoal-guest: ready \S+ dory/.test(output);
      });
      const shown = await openstack(
        'shoal-2',
        // The outage can outlast the host's lease, and another host would rightly take the server over.
        'server set --property shoal:failover=false dory',
        'server show dory -f value -c OS-EXT-SRV-ATTR:host -c status',
        'console log show dory',
      );
      t.deepEqual(shown.split('\n', 2), [victim.name, 'ACTIVE']);
      const [, key] = (await readFile(join(cloud.directory, 'id.pub'), 'utf8')).split(' ');
      t.true(shown.includes(key.slice(-20)), 'the key arrived');
      pid = await machinePids();
      t.regex(pid, /^\d+$/);
    },
  );

export const serverOutageTest = () =>
  withMachines('servers: kill -9 of the agent leaves the machine running', async (t) => {
    t.is(await machinePids(), pid);
  });

export const serverReturnTest = () =>
  withMachines('servers: the next agent finds the machine, and can delete it', async (t) => {
    await untilActive();
    t.is(await machinePids(), pid, 'the same process, and only one');
    const shown = await openstack(
      victim.name,
      'server show dory -f value -c status',
      'server delete dory --wait',
    );
    t.is(shown.trim(), 'ACTIVE');
    await until('the machine is gone', { catches: true }, async () => (await machinePids()) === '');
  });
