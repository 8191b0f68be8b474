/** Confined guests use the host's PCI and USB devices behind an emulated IOMMU, one after the other. */
import { randomUUID } from 'node:crypto';
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { listStock, planOffer } from '../../agent/compute/device/stock.ts';
import { findMachineProcess } from '../../agent/hypervisor/machine-process.ts';
import { findDevices } from '../../agent/hypervisor/passthrough/find-devices.ts';
import { giveBack } from '../../agent/hypervisor/passthrough/take-devices.ts';
import { run } from '../../cli/guest/run.ts';
import { GiB, MiB } from '../../proto/units.ts';
import { machinesDirectory, openDriver, runInGuest } from '../hypervisors/real-qemu.ts';
import { until } from '../until.ts';
import { untilBooted } from './booted.ts';
import { requireNestedMachine } from './devices-setup.ts';

const [card, audio, nvme, largeBar, nic] = ['01:00.0', '01:00.1', '02:00.0', '03:00.0', '04:00.0'].map(
  (address) => `0000:${address}`,
);
const stick = '2-1';
const sh = (script) => run('bash', ['-ec', script]);

/** The test guest's kernel has no USB, so these guests boot the nested machine's own. */
const init = `#!/bin/busybox sh
/bin/busybox --install -s /bin; export PATH=/bin
mount -t devtmpfs dev /dev; mount -t proc proc /proc; mount -t sysfs sys /sys
for module in /modules/*; do insmod $module 2>/dev/null; done
echo 'folder() { dirname $(grep -l $1 /sys/bus/pci/devices/*/device); }
register() { f=$(folder $1); echo 1 >$f/enable; read first rest <$f/resource; devmem $((first + $2)) 32 $3; }
text() { for try in $(seq 30); do head -c 5 $1 2>/dev/null && break; sleep 1; done; }' >/functions
echo guest: ready; ENV=/functions exec sh`;

requireNestedMachine();
writeFileSync('/tmp/init', init, { mode: 0o755 });
await sh(`drivers='nvme xhci-pci usb-storage sd_mod'; modprobe -a $drivers
  mkdir -p /tmp/tree/{bin,dev,proc,sys,modules}; cd /tmp/tree; cp /bin/busybox bin; cp ../init .; cp /boot/vmlinuz-* ../kernel
  modprobe -a --show-depends $drivers | awk '/^insmod/ && !seen[$2]++ { print $2, NR + 10 }' |
    while read -r module order; do xz -dc $module >modules/$order; done
  find . | busybox cpio -o -H newc >../ramdisk
  timeout 30 sh -c 'until [ -b /dev/sda -a -b /dev/nvme0n1 ]; do sleep 1; done'`);

const stock = async () => ({ found: await findDevices(), offers: [], machines: [] });
const shown = async (address) => listStock(await stock()).find((device) => device.address === address);
const offered = async (...addresses) => {
  const now = await stock();
  return addresses.map((address) => planOffer(now, address, 'thing'));
};

const define = async (driver, passedDevices, hardware = {}) => {
  const id = randomUUID();
  const commandLine =
    'console=ttyS0 loglevel=1 mitigations=off nowatchdog tsc=reliable cryptomgr.notests iomem=relaxed';
  const spec = {
    id,
    vcpus: 1,
    memoryMiB: 256,
    hardware: { kernelId: 'kernel', ramdiskId: 'ramdisk', commandLine, ...hardware },
    disks: [{ id: 'root', source: { kind: 'blank', sizeBytes: MiB } }],
    nics: [],
    configDrive: null,
    hasBalloon: true,
    passedDevices,
  };
  await driver.define(spec, new AbortController().signal);
  for (const file of ['kernel', 'ramdisk']) await driver.setBootFile(id, file, `/tmp/${file}`);
  return id;
};

const boot = async (driver, id) => {
  await driver.setPower(id, 'running');
  await untilBooted(driver, id);
  return (command) => runInGuest(driver, id, command);
};

test.serial("a network card, the host's disks and a device with other ids are refused", async (t) => {
  const driver = await openDriver(machinesDirectory(t));
  const start = async (devices) => driver.setPower(await define(driver, devices), 'running');
  const [disk] = await offered(nvme);
  t.is((await shown(nic)).obstacle, 'it is a network card');
  for (const [address, name] of [
    [nvme, 'nvme0n1'],
    [stick, 'sda'],
  ]) {
    const devices = await offered(address);
    await sh(`mke2fs -qF /dev/${name}; mount -t ext4 /dev/${name} /mnt`);
    await t.throwsAsync(start(devices), {
      message: `Cannot use the device thing: it has the host's disk ${name}`,
    });
    await sh('umount /mnt');
  }
  await t.throwsAsync(start([{ ...disk, functions: [{ address: nvme, id: '10de:2684' }] }]), {
    message: /another device \(1b36:0010\) is at 0000:02:00.0/,
  });
  t.is((await shown(nvme)).driver, 'nvme');
});

test.serial(
  'a confined guest uses a card, an NVMe disk and a USB stick, and the next finds the card reset',
  async (t) => {
    await sh('printf flash | dd of=/dev/nvme0n1 conv=fsync; printf stick | dd of=/dev/sda conv=fsync');
    const directory = machinesDirectory(t);
    const driver = await openDriver(directory);
    const first = await define(driver, await offered(card, nvme, stick));
    const second = await define(driver, await offered(audio, largeBar), { chipset: 'q35' });
    const inFirst = await boot(driver, first);
    t.is(Number(await inFirst('register 0x11e8 8 5; sleep 1; register 0x11e8 8')), 120, 'it computes 5!');
    t.is(await inFirst('text /dev/nvme0n1; text /dev/sda'), 'flashstick');
    await inFirst('printf guest | dd of=/dev/nvme0n1 conv=fsync; register 0x293e 64 0x5ec2e700');

    const { pid } = await findMachineProcess(join(directory, first), first);
    t.regex(readFileSync(`/proc/${pid}/status`, 'utf8'), /Uid:\t[1-9].*CapEff:\t0+\n.*Seccomp:\t2/s);
    t.is(statSync(`/dev/vfio/${(await shown(card)).iommuGroup}`).uid, 0);
    t.false(readdirSync('/dev').some((name) => name.startsWith('shoal')));

    const hub = '/sys/bus/usb/devices/usb2/authorized';
    await sh(`echo 0 >${hub}`);
    t.is(
      await inFirst('for try in $(seq 30); do [ -b /dev/sda ] && sleep 1; done; echo /dev/sd?'),
      '/dev/sd?',
    );
    await sh(`echo 1 >${hub}`);
    t.is(await inFirst('text /dev/sda'), 'stick', 'the stick is plugged in again');

    await t.throwsAsync(driver.setPower(second, 'running'), { message: /EBUSY/ });
    t.is(await inFirst('register 0x293e 64'), '0x5EC2E700');
    await driver.destroy(first);
    const inSecond = await boot(driver, second);
    t.is(await inSecond('register 0x293e 64'), '0x00000000');
    const [start, end] = (await inSecond('sed -n 3p $(folder 0x0005)/resource')).split(' ').map(Number);
    t.true(start >= 4 * GiB);
    t.is(end + 1 - start, 4 * GiB);

    for (const device of await findDevices([nvme, stick])) await giveBack(device);
    const texts = () => sh('sleep 1; head -qc 5 /dev/nvme?n1 /dev/sd?').catch(() => false);
    t.is(await until('the host has its disks back', texts), 'gueststick');
  },
);
