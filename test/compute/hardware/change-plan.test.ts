import test from 'ava';
import {
  differenceOf,
  hardwareNotes,
  needsStop,
  planHardware,
  viewHardware,
  withHardware,
} from '../../../agent/compute/hardware/hardware-change.ts';
import { aVolumeDisk } from '../api/stored-servers.ts';
import { aFlavor, aServer } from '../samples.ts';

const uefi = { firmware: 'uefi' };
const secure = { ...uefi, chipset: 'q35', secureBoot: true };

test('what a client has read is no change, and only a disc in an existing drive needs no stop', (t) => {
  const view = viewHardware(aServer());
  t.deepEqual(view, {
    disk_bus: 'virtio',
    nic_model: 'virtio',
    firmware: 'bios',
    machine_type: 'pc',
    secure_boot: false,
    tpm: false,
    boot_order: ['disk'],
  });
  t.deepEqual(differenceOf(aServer(), { ...view, update_certificates: false, tpm: true }), { tpm: true });
  const stops = (hardware) =>
    [{ cdrom: 'x' }, { cdrom2: null }, { tpm: true }].map((change) => needsStop({ hardware }, change));
  t.deepEqual(stops({ cdromId: null }), [false, true, true]);
  t.deepEqual(stops({ extraCdromId: 'c' }), [true, false, true]);
});

test('a change back to the defaults is kept as properties, which overrule the image', (t) => {
  const server = aServer({ hardware: { ...secure, tpm: true, diskBus: 'sata', nicModel: 'e1000' } });
  const { boot_order: _, ...defaults } = viewHardware(aServer());
  t.deepEqual(planHardware(server, defaults), {
    kind: 'hardware',
    hardware: {},
    bootBusVolumeIds: [],
    chosenProperties: {
      hw_disk_bus: 'virtio',
      hw_vif_model: 'virtio',
      hw_firmware_type: 'bios',
      hw_machine_type: 'pc',
      os_secure_boot: 'disabled',
      hw_tpm_version: '',
    },
  });
});

test('a change is refused with what stands in its way', (t) => {
  const flavor = { ...aFlavor, extraSpecs: { 'os:secure_boot': 'required' } };
  for (const [message, change, hardware, more] of [
    [/decide firmware/, { firmware: 'bios' }, uefi, { flavor }],
    [/decide secure_boot/, { secure_boot: false }, uefi, { flavor }],
    [/together/, { machine_type: 'pc' }, secure],
    [/together/, { secure_boot: true }],
    [/no IDE/, { disk_bus: 'ide' }, secure],
    [/no certificates/, { update_certificates: true }],
    [/boots a kernel/, { boot_order: ['disk'] }, { kernelId: 'k' }],
    [/from cdrom. Use disk, cdrom2\./, { boot_order: ['cdrom'], cdrom2: 'c' }],
  ])
    t.throws(() => planHardware(aServer({ hardware, ...more }), change), { code: 'BAD_REQUEST', message });
  const hardware = { kernelId: 'k', bootOrder: ['root'] };
  t.deepEqual(planHardware(aServer({ hardware }), { disk_bus: 'ide' }).hardware, {
    ...hardware,
    diskBus: 'ide',
  });
});

test("only the data volumes on the root disk's bus move with it", (t) => {
  const disks = [
    aVolumeDisk('r', { role: 'root' }),
    aVolumeDisk('a', { isOnBootBus: true }),
    aVolumeDisk('b'),
  ];
  const server = aServer({ hardware: { diskBus: 'sata' }, disks });
  const after = (disk_bus) => withHardware(server, planHardware(server, { disk_bus })).disks;
  t.deepEqual(after('scsi'), disks);
  t.deepEqual(after('virtio'), disks.with(1, aVolumeDisk('a')));
});

test('each change has the notes that concern it, and no others', (t) => {
  const tpm = { tpm: true };
  for (const [expected, change, hardware, disks] of [
    [[], tpm, uefi],
    [[], { nic_model: 'virtio' }, { nicModel: 'e1000', ...tpm }],
    [['MTU'], { nic_model: 'e1000' }, {}, [aVolumeDisk('a')]],
    [['for UEFI'], uefi],
    [['driver', 'on sata too'], { disk_bus: 'sata' }, {}, [aVolumeDisk('a')]],
    [['driver', 'Read-only'], { disk_bus: 'sata' }, {}, [aVolumeDisk('a', { isReadOnly: true })]],
    [['type is q35', 'recovery key'], { machine_type: 'q35' }, tpm],
    [['for BIOS', 'UEFI variables'], { firmware: 'bios' }, uefi],
    [['UEFI variables', 'recovery key'], { secure_boot: false }, { ...secure, ...tpm }],
    [["TPM's content", 'recovery key'], { tpm: false }, tpm],
    [['recovery key'], { update_certificates: true }, { ...secure, ...tpm }],
  ]) {
    const server = aServer({ hardware, disks });
    const notes = hardwareNotes(server, planHardware(server, change));
    t.deepEqual(
      notes.map((note) => expected.find((words) => note.includes(words)) ?? note),
      expected,
    );
  }
});
