import { randomUUID } from 'node:crypto';
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { openEsx } from '../../agent/hypervisor/esx/driver.ts';
import { run } from '../../cli/guest/run.ts';
import { MiB } from '../../proto/units.ts';
import { specOf as guestSpecOf } from '../conform/hypervisor.ts';
import { until } from '../until.ts';
import { startEsx } from './esx/test-host.ts';
import { guestFor } from './guests.ts';
import { never, openBench } from './remote/bench.ts';
import { bootGuest } from './remote/guest.ts';
import { proveRemote, withTestHost } from './remote/prove-remote.ts';

const remote = {
  name: 'esx',
  open: openEsx,
  startHost: startEsx,
  imageType: 'vmware',
  runsGuests: false,
} as const;
await proveRemote(remote);

withTestHost(
  'esx: the disk is a flat VMDK that qemu-img reads, on devices that cloud kernels drive',
  async (t) => {
    const { host, folder, image, open, specOf } = await openBench(t, remote);
    const driver = await open();
    const spec = specOf();
    await driver.define(spec, never);
    const vm = await host.describe(spec.id);
    t.like(vm, {
      uuid: spec.id,
      firmware: 'bios',
      controller: 'ParaVirtualSCSIController',
      nicTypes: ['VirtualVmxnet3'],
    });
    t.deepEqual(vm.files.map((path) => path.split('/').at(-1)).sort(), [
      'config.iso',
      'console.log',
      'root.vmdk',
    ]);
    const [disk, copy] = [join(host.folderOf(spec.id), 'root.vmdk'), join(folder, 'copy')];
    t.regex(await run('qemu-img', ['info', disk]), /create type: vmfs\n/);
    await run('qemu-img', ['convert', '-f', 'vmdk', '-O', 'raw', disk, copy]);
    t.true(readFileSync(copy).equals(image));
    t.is(host.configDrive(spec.id), Buffer.from(spec.configDrive).toString('latin1'));

    const { id } = await driver.define(specOf({ hardware: { diskBus: 'sata', nicModel: 'e1000e' } }), never);
    t.like(await host.describe(id), { controller: 'VirtualAHCIController', nicTypes: ['VirtualE1000e'] });
  },
);

withTestHost(
  "esx: the console log is the end of the serial port's file, which a start removes when it is large",
  async (t) => {
    const { host, open, boot } = await openBench(t, remote);
    const driver = await open();
    const id = await boot(driver);
    const log = join(host.folderOf(id), 'console.log');
    const tail = async (bytesMax: number) => Buffer.from(await driver.readConsole(id, bytesMax)).toString();
    t.is(await tail(100), '');
    appendFileSync(log, 'first line\nsecond line\n');
    t.deepEqual([await tail(100), await tail(5)], ['first line\nsecond line\n', 'line\n']);
    await driver.setPower(id, 'stopped');
    appendFileSync(log, Buffer.alloc(MiB));
    await driver.setPower(id, 'running');
    t.false(existsSync(log));
  },
);

withTestHost(
  "esx: an administrator's snapshot stays, and stops an export that would be out of date",
  async (t) => {
    const { host, open, boot, fails } = await openBench(t, remote);
    const driver = await open();
    const id = await boot(driver);
    await host.admin('snapshot', id);
    const before = await host.inventory();
    await fails(Array.fromAsync(driver.exportDisk(id, 'root', never)), {
      code: 'CONFLICT',
      message: /snapshots/,
    });
    t.deepEqual(await host.inventory(), before);
  },
);

withTestHost('esx: key and user data: the uploaded files boot in QEMU on PVSCSI and vmxnet3', async (t) => {
  const { host, folder, open } = await openBench(t, remote);
  const id = randomUUID();
  await (await open()).define({ ...guestSpecOf(id, await guestFor('remote'), 'guest'), nics: [] }, never);
  const [files, log] = [host.folderOf(id), join(folder, 'serial.log')];
  const guest = await bootGuest({
    ...{ vcpus: 1, memoryMiB: 128, macAddresses: [] },
    drives: [`media=cdrom,format=raw,file=${files}/config.iso`],
    more: [
      ...['-drive', `if=none,id=root,format=vmdk,file=${files}/root.vmdk`, '-device', 'pvscsi'],
      ...['-device', 'scsi-hd,drive=root,bootindex=0', '-serial', `file:${log}`],
      ...['-netdev', 'user,id=net,restrict=on', '-device', 'vmxnet3,netdev=net,romfile='],
    ],
  });
  t.teardown(guest.kill);
  await until('user data', () => readFileSync(log, 'latin1').includes('user-data exit 0'));
  t.regex(readFileSync(log, 'latin1'), /key ssh-ed25519 AAAAC3Nz suite@test.*told by user data/s);
});
