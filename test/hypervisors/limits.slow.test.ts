/** A real QEMU's CPU limits and balloon. */
import { randomUUID } from 'node:crypto';
import test from 'ava';
import { specOf } from '../conform/hypervisor.ts';
import { guestImage } from '../guest/guest.ts';
import { lacking, skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { checkLimitsHold, read } from './limits-checks.ts';
import { machinesDirectory, openDriver, runInGuest, withQemu } from './real-qemu.ts';

skipIf(test.serial, process.getuid() === 0 ? lacking('qemu-system-x86') : 'it needs root')(
  'CPU limits bind the vCPUs alone, after a start, a suspension and a migration',
  checkLimitsHold,
);

withQemu('balloon: the host gets back the memory that a guest frees', async (t) => {
  t.timeout(280_000);
  const [directory, id] = [machinesDirectory(t), randomUUID()];
  const driver = await openDriver(directory);
  const spec = { ...specOf(id, await guestImage(), 'guest'), memoryMiB: 512, hasBalloon: true };
  await driver.define(spec, new AbortController().signal);
  await driver.setPower(id, 'running');
  await until(
    'the prompt',
    async () => Buffer.from(await driver.readConsole(id, 1000)).includes(' # '),
    180_000,
  );
  const residentMiB = () =>
    /RssAnon:\s+(\d+)/.exec(read('/proc', read(directory, id, 'pid'), 'status'))[1] / 1024;
  await runInGuest(driver, id, 'mkdir /m; mount -t tmpfs m /m; dd if=/dev/zero of=/m/big bs=1M count=200');
  const fullMiB = residentMiB();
  await runInGuest(driver, id, 'rm /m/big');
  await t.notThrowsAsync(until('the process shrinks', () => residentMiB() < fullMiB - 150, 90_000));
});
