/** Resets at an offer and at a start, on a copy of sysfs that a mount namespace puts in the real one's place. */
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import ava from 'ava';
import { fakeSysfs } from '../../fake/sysfs.ts';
import { skipIf } from '../../skip.ts';

const test = skipIf(ava, process.getuid() !== 0 && 'mounts need root');

const program = `
import { planOffer } from './agent/compute/device/stock.ts';
import { findDevices } from './agent/hypervisor/passthrough/find-devices.ts';
import { takeDevices, tryReset } from './agent/hypervisor/passthrough/take-devices.ts';
const found = await findDevices();
const offer = planOffer({ found, offers: [], machines: [] }, '0000:01:00.0', 'gpu');
const work = process.argv[1] === 'offer' ? tryReset(found) : takeDevices([offer]);
console.log(await work.then(() => 'done', (error) => error.message));`;

/** Each function has an IOMMU group of its own. One that `fails` cannot be written to. */
const cardWith = (t, functions, driver = 'vfio-pci') => {
  const { root, place, link, add, pci } = fakeSysfs();
  t.teardown(() => rmSync(root, { recursive: true }));
  add(`drivers/${driver}`, '', { unbind: '' });
  for (const [at, { method, fails }] of functions.entries()) {
    const folder = pci(
      `00:01.0/01:00.${at}`,
      '010802',
      at + 1,
      method ? { reset_method: method, reset: '' } : {},
    );
    link(`drivers/${driver}`, `${folder}/driver`);
    if (fails) rmSync(place(`${folder}/reset`));
    if (fails) symlinkSync('/dev/full', place(`${folder}/reset`));
  }
  const mounts = `mount --bind ${root}/sys/bus /sys/bus; mount -t tmpfs dev /dev
    mknod /dev/null c 1 3; mknod /dev/full c 1 7; mkdir /dev/vfio; touch /dev/vfio/1 /dev/vfio/2; exec "$@"`;
  const node = [process.execPath, '--input-type=module', '-e', program];
  return {
    outcomeOf: (step) =>
      String(execFileSync('unshare', ['--mount', 'sh', '-ec', mounts, 'sh', ...node, step])).trim(),
    written: (path) => existsSync(join(root, path)) && readFileSync(join(root, path), 'utf8').trim(),
  };
};

test('a failed reset refuses the offer and the start, unless the bus is reset in its place', (t) => {
  for (const { functions, outcome } of [
    { functions: [{ method: 'flr bus' }], outcome: /^done$/ },
    { functions: [{ method: 'bus', fails: true }], outcome: /Cannot reset 0000:01:00.0: No space/ },
    {
      functions: [{ method: 'flr bus' }, { method: 'pm', fails: true }],
      outcome: /Cannot reset 0000:01:00.1/,
    },
    { functions: [{ method: 'flr', fails: true }, {}], outcome: /Cannot reset 0000:01:00.0/ },
    { functions: [{ method: 'bus', fails: true }, { method: 'pm' }], outcome: /^done$/ },
  ]) {
    const { outcomeOf } = cardWith(t, functions);
    for (const step of ['offer', 'start'])
      t.regex(outcomeOf(step), outcome, `${step} of ${JSON.stringify(functions)}`);
  }
});

test("the trial takes a device from the host's driver, and gives it back even after a failure", (t) => {
  for (const fails of [false, true]) {
    const { outcomeOf, written } = cardWith(t, [{ method: 'flr bus', fails }], 'nvme');
    t.is(outcomeOf('offer') === 'done', !fails);
    t.is(written('drivers/nvme/unbind'), '0000:01:00.0');
    t.is(written('sys/bus/pci/drivers_probe'), '0000:01:00.0');
    t.false(written('sys/bus/pci/devices/0000:01:00.0/driver_override'));
  }
});
