import test from 'ava';
import { checkBuses, devicesOf, imageIdOf, mappingsOf } from '../../../agent/compute/create/block-devices.ts';
import { planVolumes } from '../../../agent/compute/create/boot-volumes.ts';
import { resolveExtraCdrom } from '../../../agent/compute/create/extra-cdrom.ts';
import { parseImageDevices } from '../../../agent/compute/create/image-devices.ts';
import { ownDisksOf } from '../../../agent/compute/create/own-disks.ts';
import { inheritedFields, mappingProperties } from '../../../agent/compute/server/snapshot-fields.ts';
import { aVolumeDisk, uuidOf } from '../api/stored-servers.ts';
import { aFlavor, aServer } from '../samples.ts';

const of = (source_type, uuid?, fields = {}) => ({ source_type, uuid, ...fields });
const blank = (fields = {}) => of('blank', undefined, fields);
const toVolume = { destination_type: 'volume', volume_size: 1 };
const read = (...devices) => mappingsOf('i', devices, []);
const refusal = (message) => ({ code: 'BAD_REQUEST', message });

test('a mapping that cannot take effect is refused with its reason', (t) => {
  for (const [reason, device] of [
    [/required fields/, {}],
    [/Invalid device UUID/, of('blank', 'x')],
    [/Missing device UUID/, of('volume')],
    [/volume cannot be mapped/, of('volume', 'v', { destination_type: 'local' })],
    [/snapshot cannot be mapped/, of('snapshot', 's', { destination_type: 'local' })],
    [/volume_type/, of('volume', 'v', { volume_type: 't' })],
    [/volume_type/, blank({ volume_type: 't' })],
    [/volume_size/, of('image', 'i', { destination_type: 'volume' })],
    [/volume_size/, blank({ destination_type: 'volume' })],
    [/device_type lun/, blank({ device_type: 'lun' })],
    [/guest_format xfs/, blank({ guest_format: 'xfs' })],
    [/image to local/, of('image', 'other')],
    [/image to local/, of('image', 'i', { boot_index: 1 })],
    [/cannot be booted/, blank({ boot_index: 1 })],
    [/Boot sequence/, of('volume', 'v', { boot_index: 2 })],
    [/disk_bus ide/, of('volume', 'v', { disk_bus: 'ide' })],
  ])
    t.throws(() => checkBuses(read(blank(), device), 'scsi'), refusal(reason));
  t.throws(() => mappingsOf('', [blank()], []), refusal(/Boot sequence/));
  t.throws(() => parseImageDevices('{'), refusal(/not JSON/));
  t.throws(() => parseImageDevices('[1]'), refusal(/block_device_mapping/));
});

test("mappings come in boot order, without the image's own disk, and become plans for volumes", (t) => {
  const devices = [
    { no_device: true },
    of('image', 'i'),
    blank({ ...toVolume, volume_type: 't', guest_format: 'xfs', disk_bus: 'scsi' }),
    of('snapshot', 's', { boot_index: 2 }),
    of('volume', 'v', { boot_index: '1', tag: 'db', delete_on_termination: 'True' }),
    of('image', undefined, { ...toVolume, image_id: 'j' }),
  ];
  t.deepEqual([imageIdOf('', devices), imageIdOf('http://x/k', devices), imageIdOf('', [])], ['i', 'k', '']);
  t.notThrows(() => checkBuses(read(...devices), 'scsi'));
  t.like(planVolumes(read(...devices)), [
    {
      volumeId: 'v',
      role: 'data',
      tag: 'db',
      deleteOnTermination: true,
      create: undefined,
      isOnBootBus: undefined,
    },
    { create: { source: { kind: 'snapshot', id: 's' }, sizeGib: undefined, type: undefined } },
    { create: { source: { kind: 'blank', id: undefined }, sizeGib: 1, type: 't' }, isOnBootBus: true },
    { role: 'data', create: { source: { kind: 'image', id: 'j' } } },
  ]);
  t.like(planVolumes(read(of('volume', 'v', { boot_index: 0, disk_bus: 'scsi' }))), [
    { role: 'root', isOnBootBus: undefined },
  ]);
});

test('the legacy form knows swap, ephemeral disks, snapshots and the names of a root disk', (t) => {
  const legacy = (device) => read(...devicesOf({ block_device_mapping: [device] }));
  for (const virtual_name of ['swap', 'ephemeral10'])
    t.like(legacy({ virtual_name }), [
      { source: 'blank', destination: 'local', isSwap: virtual_name === 'swap' },
    ]);
  for (const [device_name, bootIndex] of Object.entries({
    '/dev/xvda': 0,
    sda12: 0,
    hda: 0,
    vdb: null,
    vdaa: null,
    avda: null,
  }))
    t.like(legacy({ snapshot_id: 's', device_name }), [
      { source: 'snapshot', sourceId: 's', destination: 'volume', bootIndex },
    ]);
  t.deepEqual(legacy({ no_device: true }), []);
  for (const virtual_name of [undefined, 'swap0', 'noswap'])
    t.throws(() => legacy({ virtual_name }), refusal(/legacy format/));
  t.throws(
    () => devicesOf({ block_device_mapping: [{}], block_device_mapping_v2: [{}] }),
    refusal(/both forms/),
  );
});

test("a requested device replaces the image's of the same name, and a root disk its root disk", (t) => {
  const listed = [
    of('snapshot', 'a', { boot_index: 0, device_name: 'sda' }),
    of('snapshot', 'b', { device_name: '/dev/vdb' }),
    of('snapshot', 'c'),
  ];
  const idsWith = (device) =>
    mappingsOf('i', [device], listed)
      .map(({ sourceId }) => sourceId)
      .join('');
  for (const [ids, device] of [
    ['abcx', of('image', 'x', toVolume)],
    ['ac', { no_device: true, device_name: 'vdb' }],
    ['xbc', of('volume', 'x', { boot_index: 0, device_name: 'vda' })],
    ['xbc', of('image', 'x', { ...toVolume, boot_index: 0 })],
    ['abc', of('image', 'i', { boot_index: 0 })],
  ])
    t.is(idsWith(device), ids);
  t.throws(() => idsWith(of('volume', 'x', { ...toVolume, boot_index: 0 })), refusal(/Boot sequence/));
});

test("mappings divide a flavor's ephemeral space and swap, and cannot exceed them", (t) => {
  const flavor = { ...aFlavor, ephemeralGiB: 3, swapMiB: 8 };
  const disksOf = (...devices) => ownDisksOf(flavor, { kind: 'image' }, read(...devices), 'local', 'os');
  const [sized, swap] = [undefined, 'swap'].map(
    (guest_format) => (volume_size?) => blank({ guest_format, volume_size }),
  );
  t.deepEqual(
    disksOf(sized(1), sized(2), { ...swap(), tag: 's' }).map(
      (disk) => `${disk.role} ${disk.origin.kind} ${disk.sizeBytes / 2 ** 20} ${disk.tag}`,
    ),
    [
      'root image 1024 os',
      'ephemeral blank 1024 undefined',
      'ephemeral blank 2048 undefined',
      'swap blank 8 s',
    ],
  );
  t.throws(() => disksOf(sized(2), sized(2)), refusal(/ephemeral disks are larger/));
  t.throws(() => disksOf(swap(9)), refusal(/swap disks are larger/));
  t.throws(() => disksOf(swap(1), swap(1)), refusal(/More than one swap/));
});

test('a second CD is one local ISO image of up to 10 GiB, without other options', async (t) => {
  const getImage = async (id) => ({
    id,
    status: 'active',
    diskFormat: id === 'raw' ? id : 'iso',
    properties: {},
    minDiskGiB: 5,
    data: { bytes: 10 * 2 ** 30 + Number(id === 'big') },
  });
  const resolve = (...all) =>
    resolveExtraCdrom(
      all.map((fields) => of('image', 'cd', { device_type: 'cdrom', ...fields })),
      aFlavor,
      getImage,
    );
  t.is(await resolve({ no_device: true }, { uuid: undefined, image_id: 'other' }), 'other');
  await t.throwsAsync(resolve({}, {}), refusal(/one cdrom/));
  for (const field of [
    'source_type',
    'destination_type',
    'boot_index',
    'disk_bus',
    'tag',
    'volume_type',
    'guest_format',
  ])
    await t.throwsAsync(resolve({ [field]: '0' }), refusal(new RegExp(field)));
  for (const [uuid, reason] of Object.entries({ '': /its uuid/, raw: /not an ISO/, big: /too small/ }))
    await t.throwsAsync(resolve({ uuid }), refusal(reason));
});

test('the snapshot of a volume-backed server lists each disk, and blanks a property that it has dropped', (t) => {
  const swap = { role: 'swap', storage: 'local', state: 'attached', sizeBytes: 2 ** 23 };
  const disks = [
    aVolumeDisk('r', { role: 'root', device: '/dev/sda' }),
    swap,
    aVolumeDisk('a', { tag: 'db' }),
    aVolumeDisk('b', { isOnBootBus: true }),
  ];
  const server = aServer({
    image: { id: '' },
    disks,
    hardware: { diskBus: 'scsi' },
    chosenProperties: { hw_tpm_version: '' },
  });
  const listOf = (one) =>
    parseImageDevices(mappingProperties(one, new Map([['a', uuidOf(1)]])).block_device_mapping);
  t.like(listOf(server), [
    { boot_index: 0, disk_bus: 'scsi', device_type: 'disk' },
    {
      guest_format: 'swap',
      volume_size: 8,
      device_name: '/dev/sdb',
      delete_on_termination: true,
      disk_bus: 'scsi',
    },
    {
      snapshot_id: uuidOf(1),
      tag: 'db',
      disk_bus: 'virtio',
      volume_size: 1,
      boot_index: undefined,
      guest_format: undefined,
    },
    { disk_bus: 'scsi' },
  ]);
  t.is(listOf({ ...server, hardware: undefined })[0].disk_bus, 'virtio');
  t.is(mappingProperties(server, new Map()).bdm_v2, 'True');
  const facts = { properties: { hw_tpm_version: '2.0' }, minRamMiB: 7, minDiskGiB: 5 };
  t.deepEqual(inheritedFields(server, facts), {
    properties: { base_image_ref: '', hw_tpm_version: '', hw_disk_bus: 'scsi' },
    min_ram: 7,
    min_disk: 5,
  });
  t.deepEqual(inheritedFields({ ...server, image: { id: 'i' }, driver: 'lxc' }, facts).properties, {
    base_image_ref: 'i',
    hw_disk_bus: 'scsi',
    hypervisor_type: 'lxc',
  });
});
