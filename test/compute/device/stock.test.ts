/** What a host can offer, read from a copy of sysfs, and how a flavor asks for it. */
import { rmSync } from 'node:fs';
import test from 'ava';
import { checkExtraSpec } from '../../../agent/compute/api/extra-specs.ts';
import { listStock, planOffer } from '../../../agent/compute/device/stock.ts';
import { aliasKey, deviceNamesOf } from '../../../agent/compute/record/passed-devices.ts';
import { whyUnusable } from '../../../agent/hypervisor/passthrough/device.ts';
import { findDevices } from '../../../agent/hypervisor/passthrough/find-devices.ts';
import { passedPciArguments } from '../../../agent/hypervisor/qemu/passed-pci.ts';
import { fakeSysfs } from '../../fake/sysfs.ts';
import { prng } from '../../sim/prng.ts';

const { root, add, pci, usb } = fakeSysfs();
add('usr/share/misc', '', { 'pci.ids': '10de  NVIDIA\n# note\n\t2684  AD102\nC 03  Display\n\t00  VGA' });
pci('00:01.0', '060400', 1);
pci('00:01.0/01:00.0', '030000', 1, {
  reset: '',
  resource: '0xa0000000 0xa0ffffff 0x0\n0x6000000000 0x67ffffffff 0x0',
});
pci('00:01.0/01:00.1', '040300', 1, {});
pci('00:02.0', '030000', 2);
pci('00:02.1', '020000', 2);
pci('00:03.0', '030000');
pci('00:04.0', '030000', 4, {});
pci('00:05.0', '030000', 5, { sriov_numvfs: 2 });
pci('00:06.0', '060100', 6);
add(`${pci('00:07.0', '010802', 7)}/nvme/nvme0c0n1`, 'block');
add(`${pci('00:08.0', '010802', 8)}/nvme/nvme1c1n1`, 'block');
// Only this disk can be opened.
add('dev', '', { nvme1n1: '' });
const controller = pci('00:09.0', '0c0330', 9);
usb(controller, '1-1', '020201');
usb(controller, '1-2', '020600');
add(`${usb(pci('00:0a.0', '0c0330', 10), '2-1', 'ff0000')}/net/eth1`, 'class/net');
const [found, gpu] = [await findDevices(undefined, root), await findDevices(['0000:01:00.0'], root)];
rmSync(root, { recursive: true });
const stockWith = (...offers) => ({ found, offers, machines: [] });
const offerOf = (address, ...others) => planOffer(stockWith(...others), address, 'thing');

test('the list says what keeps each device from being offered', (t) => {
  const devices = listStock(stockWith());
  t.deepEqual(Object.fromEntries(devices.map(({ address, obstacle }) => [address, obstacle])), {
    '0000:01:00.0': null,
    '0000:01:00.1': null,
    '0000:00:02.0': '0000:00:02.1 in its IOMMU group is a network card',
    '0000:00:02.1': 'it is a network card',
    '0000:00:03.0': 'it has no IOMMU group: turn the IOMMU on in the firmware and the kernel',
    '0000:00:04.0': 'it cannot be reset between servers',
    '0000:00:05.0': 'it uses SR-IOV',
    '0000:00:06.0': "it is part of the host's chipset",
    '0000:00:07.0': "it has the host's disk nvme0n1",
    '0000:00:08.0': null,
    '0000:00:09.0': null,
    '0000:00:0a.0': "it has the host's interface eth1",
    '1-1': null,
    '1-2': 'it is a network card',
    '2-1': "it has the host's interface eth1",
  });
  t.deepEqual([devices[0].description, devices.at(-1).description], ['VGA: NVIDIA AD102', 'Dongle']);
  for (const { address, obstacle } of devices)
    if (obstacle) t.throws(() => offerOf(address), { message: `Cannot offer ${address}: ${obstacle}` });
});

test('no device is part of two offers', (t) => {
  const card = offerOf('0000:01:00.0');
  t.is(offerOf('0000:01:00.1', card), card);
  t.throws(() => planOffer(stockWith(card), '0000:01:00.1', 'audio'), { message: /offered as thing/ });
  t.throws(() => offerOf('1-1', offerOf('0000:00:09.0')), { message: /its controller .* is offered/ });
  t.throws(() => offerOf('0000:00:09.0', offerOf('1-1')), { message: /1-1 is plugged into it/ });
});

test('an offer needs a name that a flavor can ask for, and a device that exists', (t) => {
  for (const name of ['', 'a:1', 'a,b', 'a b', 'gpu\n', 'a'.repeat(65)])
    t.throws(() => planOffer(stockWith(), '1-1', name), { code: 'BAD_REQUEST' });
  t.notThrows(() => planOffer(stockWith(), '1-1', 'a'.repeat(64)));
  t.throws(() => offerOf('9-9'), { code: 'NOT_FOUND' });
});

test('an offer is unusable once its ids, its serial number or its group have changed', (t) => {
  const after = (address, changes) =>
    found.map((one) => (one.address === address ? { ...one, ...changes } : one));
  const card = offerOf('0000:01:00.0');
  t.is(whyUnusable(card, gpu), undefined);
  t.regex(whyUnusable(card, after('0000:01:00.1', { id: '8086:0001' })), /another device/);
  t.regex(whyUnusable(card, after('0000:00:08.0', { iommuGroup: 1 })), /08.0 has joined/);
  t.regex(whyUnusable(offerOf('1-1'), after('1-1', { serial: 'two' })), /another device/);
});

test('UEFI gets a window that holds a BAR of 32 GiB', (t) => {
  t.is(passedPciArguments(gpu, { firmware: 'uefi' }).at(-1), 'name=opt/ovmf/X-PciMmio64Mb,string=131072');
  t.false(passedPciArguments(gpu.slice(1), { firmware: 'uefi' }).includes('-fw_cfg'));
});

test('an alias gives each name as often as it asks, up to 15 devices, and anything else is refused', (t) => {
  const refuses = (text) => t.throws(() => checkExtraSpec(aliasKey, text, 1), { code: 'BAD_REQUEST' }, text);
  for (const text of ['gpu', 'gpu:0', 'gpu:-1', 'gpu:1.5', ':1', 'gpu:1,', 'gpu:1:1', 'gpu:99999999999'])
    refuses(text);
  const random = prng(1);
  for (let round = 0; round < 200; round++) {
    const asked = Array.from({ length: 1 + random.int(4) }, () => [
      random.pick(['gpu', 'A.1-b', 'constructor']),
      1 + random.int(8),
    ]);
    const text = asked.map((pair) => pair.join(':')).join(random.pick([',', ' , ']));
    const names = asked.flatMap(([name, count]) => Array(count).fill(name)).sort();
    if (names.length > 15) refuses(text);
    else t.deepEqual(deviceNamesOf({ extraSpecs: { [aliasKey]: text } }), names);
  }
});
