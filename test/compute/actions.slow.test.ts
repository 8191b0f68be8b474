/** The actions and image properties that need QEMU, with a real guest on local disks. */

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { guestKernel } from '../../cli/guest/kernel.ts';
import { run } from '../../cli/guest/run.ts';
import { buildInitrd } from '../../cli/guest/tree.ts';
import { GiB } from '../../proto/units.ts';
import { guestImage } from '../guest/guest.ts';
import { machinesDirectory, openDriver, runInGuest, withQemu } from '../hypervisors/real-qemu.ts';
import { until } from '../until.ts';
import { boot, clientOf } from './calls.ts';
import { startCloud, untilStatus } from './cloud.ts';
import { bootSector } from './samples.ts';

const withDriver = async (t) => {
  const cloud = await startCloud(t);
  const directory = machinesDirectory(t);
  const driver = await openDriver(directory);
  const host = await cloud.addHost('one', { hypervisor: driver, directory: join(directory, '..') });
  const user = clientOf(host);
  const bytes = readFileSync(await guestImage());
  const guest = (properties = {}) => cloud.addImage({ diskFormat: 'qcow2', properties }, bytes);
  const log = async (id) => Buffer.from(await driver.readConsole(id, 100_000)).toString();
  const greeted = (id, count = 1) =>
    until('the greeting', async () => (await log(id)).split(/built-in shell.*? # /s).length > count);
  const act = async (id, action, status) => {
    const answer = await user.ok('POST', `/servers/${id}/action`, action);
    await untilStatus(host, id, status);
    return answer;
  };
  const start = async ({ id }, fields = {}) => (await boot(host, cloud, { imageRef: id, ...fields })).id;
  return { cloud, host, driver, scratch: join(directory, '..'), user, guest, log, greeted, act, start };
};

withQemu(
  'a guest keeps its memory through a suspension, and its files in snapshots and in a rescue',
  async (t) => {
    const { host, driver, user, guest, greeted, act, start } = await withDriver(t);
    const id = await start(await guest());
    await greeted(id);
    await runInGuest(driver, id, 'echo kept > /etc/note; sync; memory=kept');
    const live = await act(id, { createImage: { name: 'live' } }, 'ACTIVE');
    t.like(await clientOf(host, 48, 'admin').get(`/servers/${id}/diagnostics`), {
      num_cpus: 1,
      num_disks: 1,
      state: 'running',
    });
    await act(id, { suspend: null }, 'SUSPENDED');
    t.is(await driver.power(id), 'stopped');
    const cold = await act(id, { createImage: { name: 'cold' } }, 'SUSPENDED');
    await act(id, { resume: null }, 'ACTIVE');
    t.is(await runInGuest(driver, id, 'echo $memory'), 'kept');
    await act(id, { rescue: { rescue_image_ref: cold.image_id } }, 'RESCUE');
    await greeted(id, 2);
    t.is(await runInGuest(driver, id, 'cat /etc/note; ls /dev/vdb1'), 'kept\n/dev/vdb1');
    await user.ok('DELETE', `/servers/${id}`);
    const copy = await start({ id: live.image_id });
    await greeted(copy);
    t.is(await runInGuest(driver, copy, 'cat /etc/note'), 'kept');
  },
);

withQemu(
  'a q35 guest gets another NIC model, its kernel from images, its swap, and a hot-plugged NIC',
  async (t) => {
    const { cloud, host, driver, scratch, user, guest, greeted, start } = await withDriver(t);
    const kernel = await guestKernel();
    await buildInitrd(kernel, join(scratch, 'initrd'), join(scratch, 'initrd.gz'));
    const properties = {
      hw_machine_type: 'q35',
      hw_vif_model: 'e1000',
      kernel_id: (await cloud.addImage({}, readFileSync(kernel.image))).id,
      ramdisk_id: (await cloud.addImage({}, readFileSync(join(scratch, 'initrd.gz')))).id,
      os_command_line: 'root=/dev/vda1 console=ttyS0 quiet direct',
    };
    await clientOf(host, 93, 'admin').ok('POST', '/flavors', {
      flavor: { id: 's', name: 's', ram: 192, vcpus: 1, disk: 1, swap: 8 },
    });
    const id = await start(await guest(properties), { flavorRef: 's' });
    await greeted(id);
    t.regex(
      await runInGuest(driver, id, 'cat /proc/cmdline /sys/class/dmi/id/chassis_version; blkid /dev/vdb'),
      /direct\npc-q35.*\n.*swap/,
    );
    await user.ok('POST', `/servers/${id}/os-interface`, {});
    await until('the e1000', async () =>
      (await runInGuest(driver, id, 'cat /sys/bus/pci/devices/*/device')).includes('0x100e'),
    );
  },
);

for (const bus of ['scsi', 'sata', 'ide'])
  withQemu(`the firmware boots from a disk on the ${bus} bus`, async (t) => {
    const { cloud, log, start } = await withDriver(t);
    const id = await start(await cloud.addImage({ properties: { hw_disk_bus: bus } }, bootSector('!')));
    t.true(await until('the boot sector', async () => (await log(id)).includes('!')));
  });

withQemu('UEFI firmware finds an ISO image as a CD beside an empty disk', async (t) => {
  const { cloud, driver, scratch, log, start } = await withDriver(t);
  mkdirSync(join(scratch, 'cd'));
  writeFileSync(join(scratch, 'cd/file'), 'x');
  await run('genisoimage', ['-quiet', '-o', join(scratch, 'cd.iso'), join(scratch, 'cd')]);
  const image = await cloud.addImage(
    { diskFormat: 'iso', properties: { hw_firmware_type: 'uefi' } },
    readFileSync(join(scratch, 'cd.iso')),
  );
  const id = await start(image);
  await until('the attempt to boot the CD', async () => /BdsDxe: .*DVD-ROM/.test(await log(id)));
  t.like((await driver.definition(id)).disks, [{ source: { kind: 'blank', sizeBytes: GiB } }]);
});
