/** The guest agent through the APIs of real agents. The guest's freeze hook tells when a freeze begins and ends. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { connectIn, machineFiles } from '../../agent/hypervisor/machine-folder.ts';
import { guestImage } from '../guest/guest.ts';
import { runInGuest } from '../hypervisors/real-qemu.ts';
import { skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { qemuMissing, run, startCloud } from './cloud.ts';
import { addTenant } from './tenant.ts';

const userData = `#!/bin/sh
printf '#!/bin/sh\\nprintf "$1 " >> /run/hooks; while [ -e /run/slow ]; do usleep 100000; done\\n' > /run/hook
chmod +x /run/hook; : > /run/hooks
while pidof qemu-ga; do killall qemu-ga; sleep 1; done
qemu-ga -d -p /dev/vport*p1 -t /run -F/run/hook < /dev/null; echo started
`;

skipIf(test, qemuMissing())(
  'a guest is frozen for snapshots, and thawed when the agent of its host is killed',
  async (t) => {
    t.timeout(600_000);
    const cloud = await startCloud(3);
    t.teardown(() => cloud.stop());
    const tenant = await addTenant(cloud, 'ann');
    const fields = {
      name: 'guest',
      disk_format: 'qcow2',
      container_format: 'bare',
      os_require_quiesce: 'yes',
    };
    const image = await tenant.call('POST', '/image/v2/images', fields);
    await tenant.call('PUT', `/image/v2/images/${image.id}/file`, readFileSync(await guestImage()));
    const user_data = Buffer.from(userData).toString('base64');
    const server = { name: 'one', imageRef: image.id, flavorRef: '42', user_data, config_drive: true };
    const id = await tenant.create('/compute/v2.1/servers', 'server', server, 'ACTIVE');
    const path = `/compute/v2.1/servers/${id}`;
    const act = (body, headers = {}) =>
      tenant.call('POST', `${path}/action`, body, { 'OpenStack-API-Version': 'compute 2.45', ...headers });
    const admin = { 'x-auth-token': (await cloud.token('shoal')).token };
    const settledHost = async () => {
      const shown = await until('no task', async () => {
        const { server } = await tenant.call('GET', path, undefined, admin);
        return server['OS-EXT-STS:task_state'] === null && server;
      });
      return cloud.host(shown['OS-EXT-SRV-ATTR:host']);
    };
    await until('the user data', async () =>
      (await act({ 'os-getConsoleOutput': {} })).output.includes('user-data exit'),
    );
    let host = await settledHost();
    // The serial console needs no agent on the host.
    const openConsole = () => connectIn(join(host.dataDir, 'machines', id), machineFiles.serial);
    const guest = (command) => runInGuest({ readConsole: async () => ' # ', openConsole }, id, command);
    const hooks = () => guest('cat /run/hooks; : > /run/hooks');
    const snapshot = async () => {
      const { image_id } = await act({ createImage: { name: 'snapshot' } });
      await settledHost();
      return tenant.call('GET', `/image/v2/images/${image_id}`).then(
        ({ status }) => status,
        () => 'gone',
      );
    };

    t.is(await snapshot(), 'active');
    t.is(await hooks(), 'freeze thaw');

    const volume_id = await tenant.create(
      `/volume/v3/${tenant.id}/volumes`,
      'volume',
      { size: 1 },
      'available',
    );
    await tenant.call('POST', `${path}/os-volume_attachments`, { volumeAttachment: { volumeId: volume_id } });
    await tenant.reach(`/volume/v3/${tenant.id}/volumes/${volume_id}`, 'volume', 'in-use');
    await tenant.create(
      `/volume/v3/${tenant.id}/snapshots`,
      'snapshot',
      { volume_id, force: true },
      'available',
    );
    t.is(await hooks(), 'freeze thaw');

    await act({ 'os-migrateLive': { host: null, block_migration: 'auto' } }, admin);
    const before = host;
    host = await settledHost();
    t.not(host.name, before.name);
    await act({ changePassword: { adminPass: 'open-sesame' } });
    t.regex(await guest('grep root /etc/shadow'), /^root:\$6\$/);
    const found = await run('grep', [
      '-rlF',
      '-D',
      'skip',
      '-e',
      'open-sesame',
      '-e',
      btoa('open-sesame'),
      cloud.directory,
    ]);
    t.is(found.out, '');

    await guest('killall qemu-ga; while pidof qemu-ga; do usleep 100000; done');
    await t.throwsAsync(act({ changePassword: { adminPass: 'x' } }), {
      message: /: 501 .*runs no guest agent/,
    });
    t.is(await snapshot(), 'gone');

    // The agent dies before the guest has answered, and does not return.
    await guest('qemu-ga -d -p /dev/vport*p1 -t /run -F/run/hook < /dev/null; touch /run/slow');
    await until('the guest agent', () =>
      act({ changePassword: { adminPass: 'x' } }).then(
        () => true,
        () => false,
      ),
    );
    await act({ createImage: { name: 'interrupted' } });
    await until('the freeze', async () => (await guest('cat /run/hooks')) === 'freeze');
    process.kill(host.pid, 'SIGKILL');
    await guest('rm /run/slow');
    await until('the thaw', async () => (await guest('cat /run/hooks')) === 'freeze thaw', 30_000);
    t.is(await guest('echo written > /file; cat /file'), 'written');
  },
);
