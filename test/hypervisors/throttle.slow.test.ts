/** A real guest under disk limits. Only lower bounds on its times are checked, which a busy machine cannot break. */
import { randomUUID } from 'node:crypto';
import { KiB, MiB } from '../../proto/units.ts';
import { consoleOf, specOf } from '../conform/hypervisor.ts';
import { guestImage } from '../guest/guest.ts';
import { until } from '../until.ts';
import { machinesDirectory, openDriver, runInGuest, withQemu } from './real-qemu.ts';

const { signal } = new AbortController();
const blank = (id) => ({ id, source: { kind: 'blank', sizeBytes: 16 * MiB } });

withQemu(
  'limits bind a guest after a start, a hot-plug, a growth, a new agent and a suspension',
  async (t) => {
    const id = randomUUID();
    const directory = machinesDirectory(t);
    let driver = await openDriver(directory);
    const spec = specOf(id, await guestImage(), 'limited');
    /** Seconds that the guest's requests took, by QEMU's count, for 20 of 64 KiB. */
    const timeOf = async (operation, device) => {
      const seconds = async () => (await driver.diagnose(id)).diskRequests[operation].seconds;
      const files =
        operation === 'read'
          ? `if=${device} of=/dev/null iflag=direct`
          : `if=/dev/zero of=${device} oflag=direct`;
      const before = await seconds();
      t.regex(await runInGuest(driver, id, `dd ${files} bs=64k count=20`), /20\+0 records out/);
      return (await seconds()) - before;
    };
    const binds = async (operation, device) =>
      t.true((await timeOf(operation, device)) > 1.5, `${operation} ${device}`);

    await driver.define({ ...spec, disks: [...spec.disks, blank('first')] }, signal);
    const limits = { first: { write_iops_sec: 10 }, second: { total_bytes_sec: 640 * KiB } };
    await driver.limitDisks(id, limits);
    await driver.setPower(id, 'running');
    await until('the boot', async () => (await consoleOf(driver, id)).includes('user-data exit'));
    await binds('write', '/dev/vdb');

    await driver.attach(id, blank('second'));
    const second = (await driver.definition(id)).diskNames.second;
    await until('the new disk', async () => (await runInGuest(driver, id, `ls ${second}`)) === second);
    await driver.growDisk(id, 'second', 32 * MiB);
    await binds('read', second);

    await driver.close();
    driver = await openDriver(directory);
    await driver.suspend(id, signal);
    await driver.restore(id, signal);
    await driver.setPower(id, 'running');
    await binds('write', second);

    const every = {
      read_iops_sec: 20,
      read_iops_sec_max: 20,
      write_bytes_sec: MiB,
      write_bytes_sec_max: 2 * MiB,
      size_iops_sec: 16 * KiB,
    };
    await driver.limitDisks(id, { first: every });
    await binds('read', '/dev/vdb');
    await driver.limitDisks(id, { first: { total_iops_sec: 1 }, second: { total_iops_sec: 1 } });
    await driver.limitDisks(id, {});
    t.true((await timeOf('write', second)) < 15, 'the limit is gone');
    const { stealSeconds, cpuSeconds } = await driver.diagnose(id);
    t.true(stealSeconds.length === cpuSeconds.length && stealSeconds.every((seconds) => seconds > 0));
  },
);
