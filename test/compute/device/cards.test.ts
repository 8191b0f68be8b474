/** Devices as real machines show them in sysfs, which is less tidy than for emulated ones. */
import { execFileSync } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import test from 'ava';
import { listStock, planOffer } from '../../../agent/compute/device/stock.ts';
import { addressesOf, whyUnusable } from '../../../agent/hypervisor/passthrough/device.ts';
import { findDevices } from '../../../agent/hypervisor/passthrough/find-devices.ts';
import { offerForPci, passedPciArguments } from '../../../agent/hypervisor/qemu/passed-pci.ts';
import { GiB, MiB } from '../../../proto/units.ts';
import { fakeSysfs } from '../../fake/sysfs.ts';
import { until } from '../../until.ts';

const { root, link, pci, usb } = fakeSysfs();
const resets = (method, files = {}) => ({ reset: '', reset_method: method, ...files });
const card = (bus, ...functions) =>
  functions.map(([code, files], at) => pci(`00:${bus}.0/${bus}:00.${at}`, code, `${bus}${at}`, files));

card('01', ['030000', resets('bus')], ['040300', resets('pm')], ['0c0330', resets('pm')], ['0c8000', {}]);
card(
  '02',
  ['030000', resets('flr bus', { 'iommu/intel-iommu/cap': 'd2008c40660462' })],
  ['040300', resets('pm')],
);
// A Ryzen: graphics, audio, the security processor and a USB controller.
card(
  '03',
  ['030000', resets('bus')],
  ['040300', resets('pm')],
  ['108000', resets('pm')],
  ['0c0330', resets('pm')],
);
card('04', ['030200', {}]);
card('05', ['068000', resets('flr bus')]);
card('06', ['030000', resets('flr bus', { boot_vga: 1 })]);
link('drivers/amdgpu', `${card('07', ['030000', resets('flr bus')])[0]}/driver`);
card('08', ['010400', resets('flr bus')], ['020000', resets('flr')]);
const controller = pci('00:14.0', '0c0330', 14);
pci('00:14.2', '050000', 15);
usb(controller, '1-1', 'fe0102');
usb(controller, '1-2', 'ffffff', { idVendor: '1a6e', idProduct: '089a', serial: '' });
const found = await findDevices(undefined, root);
test.after.always(() => rmSync(root, { recursive: true }));

const full = (address) => (address.includes(':') ? `0000:${address}` : address);
const at = (address) => found.find((device) => device.address === full(address));
const offerOf = (address, ...offers) => planOffer({ found, offers, machines: [] }, full(address), 'thing');
const stored = (address) => ({
  name: 'thing',
  functions: [{ address: full(address), id: at(address).id, serial: at(address).serial }],
});

test('an offer takes all functions of a card, but not the neighbors in a chipset or a CPU', (t) => {
  for (const [address, count] of Object.entries({
    '01:00.0': 4,
    '01:00.1': 4,
    '02:00.0': 2,
    '03:00.3': 1,
    '05:00.0': 1,
    '00:14.0': 1,
  }))
    t.is(offerOf(address).functions.length, count, address);
});

test('an offer stays usable when only its own devices are read', async (t) => {
  for (const offer of [offerOf('01:00.0'), offerOf('03:00.3'), offerOf('1-2'), stored('02:00.0')])
    t.is(whyUnusable(offer, await findDevices(addressesOf([offer]), root)), undefined);
});

test('what would fail in a server is refused with its reason', (t) => {
  for (const [address, message] of Object.entries({
    '03:00.0': /it cannot be reset/,
    '04:00.0': /it cannot be reset/,
    '06:00.0': /boot display/,
    '07:00.0': /driver amdgpu/,
    '08:00.0': /08:00.1 of the same card is a network card/,
    '1-1': /DFU mode/,
  }))
    t.throws(() => offerOf(address), { code: 'CONFLICT', message });
});

test('an offer of 0.11.0 that worked goes on, and one that never started says what it lacks', (t) => {
  for (const address of ['02:00.0', '06:00.0', '07:00.0', '08:00.0', '1-1']) {
    const offer = stored(address);
    t.is(whyUnusable(offer, found), undefined);
    t.is(offerOf(address, offer), offer);
  }
  t.throws(() => offerOf('02:00.1', stored('02:00.0')), { message: /Withdraw that first/ });
  t.regex(whyUnusable(stored('01:00.0'), found), /cannot be reset without 0000:01:00.1/);
});

test('a Coral TPU is the same device once it has its firmware', (t) => {
  t.is(whyUnusable(offerOf('1-2'), [{ ...at('1-2'), id: '18d1:9302' }]), undefined);
  t.regex(whyUnusable(offerOf('1-2'), [{ ...at('1-2'), id: '18d1:4ee7' }]), /another device/);
});

test('a guest gets no more address bits than the IOMMU maps', (t) => {
  t.is(offerForPci({ addressBits: 46 }, [at('01:00.0'), at('02:00.0')]).addressBits, 39);
  t.is(offerForPci({ addressBits: 46 }, [at('01:00.0')]).addressBits, 46);
});

test('the window for large BARs ends within the address bits, or the start is refused', (t) => {
  const windowGiB = ({ cards, bits, features = ['pdpe1gb'], firmware = 'uefi' }) => {
    const functions = Array.from({ length: cards }, (_, bus) => ({
      address: `0000:0${bus}:00.0`,
      pci: { barBytes: 128 * GiB + 48 * MiB },
    }));
    const space = { offer: { addressBits: bits, features }, memoryMiB: 65_536 };
    return passedPciArguments(functions, { firmware }, space).at(-1).split('string=')[1] / 1024;
  };
  t.is(windowGiB({ cards: 1, bits: 46 }), 512);
  t.is(windowGiB({ cards: 1, bits: 39 }), 256);
  t.is(windowGiB({ cards: 8, bits: 46 }), 4096);
  for (const tooMany of [
    { cards: 2, bits: 39 },
    { cards: 8, bits: 46, features: [] },
    { cards: 4, bits: 39, firmware: null },
  ])
    t.throws(() => windowGiB(tooMany), {
      code: 'CONFLICT',
      message: /do not fit into the (39|40) address bits/,
    });
});

test('whichever file hangs, its device is named, the others are listed, and it returns once it answers', async (t) => {
  const sysfs = fakeSysfs();
  t.teardown(() => rmSync(sysfs.root, { recursive: true }));
  const healthy = sysfs.pci('00:01.0', '0c0330', 1);
  const pciFiles = ['vendor', 'device', 'class', 'resource', 'boot_vga', 'reset_method', 'sriov_numvfs'];
  const paths = [
    ...pciFiles.map((name, bus) => `${sysfs.pci(`00:1${bus}.0`, '030000', 10 + bus)}/${name}`),
    ...['idVendor', 'dev', 'serial', 'product'].map(
      (name, port) => `${sysfs.usb(healthy, `1-${port}`, 'ff0000')}/../${name}`,
    ),
  ].map(sysfs.place);
  for (const path of paths) rmSync(path, { force: true });
  execFileSync('mkfifo', paths);
  const obstacles = async () =>
    listStock({ found: await findDevices(undefined, sysfs.root), offers: [], machines: [] }).map(
      ({ obstacle }) => obstacle,
    );
  t.deepEqual(await obstacles(), [
    null,
    ...paths.map((path) => `it does not answer: reading its file ${path.split('/').at(-1)} hangs`),
  ]);
  for (const path of paths) {
    rmSync(path);
    writeFileSync(path, '0x00\n');
  }
  await until('the devices answer', async () => !(await obstacles()).some((text) => text?.includes('hangs')));
});
