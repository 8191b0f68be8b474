/** What the driver says about a real Linux guest's devices, against what that guest sees. */
import { randomUUID } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { defaultUserNic } from '../../agent/hypervisor/devices.ts';
import { idsByName } from '../../agent/hypervisor/disk-names.ts';
import { blankDisk, consoleOf, specOf } from '../conform/hypervisor.ts';
import { guestImage } from '../guest/guest.ts';
import { until } from '../until.ts';
import { machinesDirectory, openDriver, runInGuest, withQemu } from './real-qemu.ts';

const { signal } = new AbortController();
const volume = (id) => ({ ...blankDisk(id), serial: id });
const listDisks = [
  'cd /sys/block; for d in vd*; do read s < $d/serial; echo $s=/dev/$d; done',
  'for d in sd*; do [ -e $d ] && echo $(tail -c +5 $d/device/vpd_pg80)=/dev/$d; done',
].join('; ');

const withGuest = async (t, changes, volumes = []) => {
  const [id, directory] = [randomUUID(), machinesDirectory(t)];
  const driver = await openDriver(directory);
  const base = specOf(id, await guestImage(), 'guest');
  const spec = { ...base, memoryMiB: 256, disks: [...base.disks, ...volumes.map(volume)], ...changes };
  const inGuest = (command) => runInGuest(driver, id, command);
  const boots = async () => (await consoleOf(driver, id)).split(/built-in commands\.\s+\/ # /).length;
  const boot = async (cause) => {
    const before = await boots();
    await cause();
    await until('the boot', async () => (await boots()) > before);
  };
  const names = async () => (await driver.definition(id)).diskNames;
  const start = async (more = {}) => {
    await driver.define({ ...spec, ...more }, signal);
    await boot(() => driver.setPower(id, 'running'));
  };
  await start();
  return {
    id,
    driver,
    inGuest,
    file: join(directory, id, 'machine.json'),
    /** Resolves with the names, once the guest and the driver agree on them. */
    async agreed() {
      const seen = async () =>
        Object.fromEntries((await inGuest(listDisks)).split('\n').map((line) => line.split('=')));
      await until('the same names', async () => isDeepStrictEqual(await seen(), await names()), 30_000).catch(
        () => {},
      );
      t.deepEqual(await seen(), await names());
      return names();
    },
    reboot: () => boot(async () => (await driver.openConsole(id, 'serial')).end('reboot -f\n')),
    async restart(more = {}) {
      const { disks, nics, diskNames } = await driver.definition(id);
      await driver.setPower(id, 'stopped');
      await start({ disks, nics, diskOrder: idsByName(diskNames), configDrive: 'keep', ...more });
    },
  };
};

for (const [type, hardware] of Object.entries({ pc: undefined, q35: { chipset: 'q35' } }))
  withQemu(`${type}: a guest takes 26 disks and 16 NICs while it runs, and boots with them`, async (t) => {
    const { id, driver, inGuest, agreed, restart } = await withGuest(t, { hardware, hasAgentChannel: true });
    const nicCount = async () => Number(await inGuest('ls -d /sys/class/net/eth* | wc -l'));
    for (let n = 1; n < 26; n++) await driver.attach(id, volume(`v${n}`));
    for (let n = 11; n < 26; n++)
      await driver.attach(id, { ...defaultUserNic(`52:54:00:01:03:${n}`, 'x'), id: `nic${n}` });
    await until('all NICs', async () => (await nicCount()) === 16);
    const names = await agreed();
    t.like(names, { root: '/dev/vda', 'config-2': '/dev/vdb', v1: '/dev/vdc', v25: '/dev/vdaa' });
    t.is(await inGuest('echo last > /dev/vdaa; sync; head -n1 /dev/vdaa'), 'last');
    await restart();
    t.deepEqual([await agreed(), await nicCount()], [names, 16]);
    await driver.detach(id, 'v25');
    t.is(Object.keys(await agreed()).length, 26);
  });

withQemu('disk names: a gap is filled by the next disk, or closed by a reboot from inside', async (t) => {
  const { id, driver, agreed, reboot } = await withGuest(t, { hardware: { diskBus: 'scsi' } }, ['first']);
  for (const name of ['a', 'b', 'c']) await driver.attach(id, volume(name));
  t.like(await agreed(), { root: '/dev/sda', first: '/dev/vda', 'config-2': '/dev/vdb', a: '/dev/vdc' });
  for (const name of ['a', 'b']) await driver.detach(id, name);
  await driver.attach(id, volume('d'));
  t.like(await agreed(), { d: '/dev/vdc', c: '/dev/vde' });
  await reboot();
  await driver.attach(id, volume('e'));
  t.like(await agreed(), { d: '/dev/vdc', c: '/dev/vdd', e: '/dev/vde' });
});

withQemu(
  'disk names: a guest of an earlier release keeps them, also through suspension and a restart',
  async (t) => {
    const { id, driver, inGuest, agreed, reboot, restart, file } = await withGuest(t, {
      isForOldHosts: true,
    });
    const forgetNames = () =>
      writeFileSync(
        file,
        JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), diskNames: undefined }),
      );
    await driver.attach(id, volume('a'));
    await reboot();
    for (const name of ['b', 'c']) await driver.attach(id, volume(name));
    await agreed();
    await driver.detach(id, 'b');
    t.is((await driver.definition(id)).format, 2);
    forgetNames();
    t.like(await agreed(), { a: '/dev/vdb', 'config-2': '/dev/vdc', c: '/dev/vde' });
    await driver.suspend(id, signal);
    forgetNames();
    await driver.restore(id, signal);
    await driver.setPower(id, 'running');
    await driver.attach(id, volume('d'));
    const nicAddress = () => inGuest('readlink -f /sys/class/net/eth0/device/..');
    const before = [await agreed(), await nicAddress()];
    await restart({ isForOldHosts: false });
    t.deepEqual([await agreed(), await nicAddress()], before);
  },
);
