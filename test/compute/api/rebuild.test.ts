import test from 'ava';
import { aFlavor } from '../samples.ts';
import { beyond, nowMs, onVolume, uuidOf, withActions } from './stored-servers.ts';

test('a rebuild replaces what it names, and keeps the key and the user data unless they are null', async (t) => {
  const { cloud, host, user, admin, act, refuses, imageWith } = await withActions(t);
  const imageRef = await imageWith({}, { name: 'new' });
  const old = {
    id: uuidOf(1),
    key: { name: 'old' },
    guestPassword: 'x',
    hasConfigDrive: false,
    hasUserData: false,
  };
  const rebuild = (fields, client?) =>
    act({ rebuild: { imageRef: `http://x/${imageRef}`, ...fields } }, old, client);
  const { keypair } = await user(1).ok('POST', '/os-keypairs', { keypair: { name: 'k' } });
  const first = await rebuild(
    { key_name: 'k', user_data: 'aGk=', adminPass: 'pw', metadata: { a: 'b' }, 'OS-DCF:diskConfig': 'AUTO' },
    admin(),
  );
  t.like(first.server, {
    key: { name: 'k', publicKey: keypair.public_key, type: 'ssh' },
    image: { id: imageRef, name: 'new' },
    metadata: { a: 'b' },
    diskConfig: 'AUTO',
    guestPassword: '',
    hasUserData: true,
    hasConfigDrive: false,
    rebuiltAtMs: nowMs,
    hardware: undefined,
  });
  t.like(first.body.server, { key_name: 'k', adminPass: 'pw', 'OS-EXT-SRV-ATTR:user_data': undefined });
  t.is(first.headers.get('location'), `${host.url}/compute/v2.1/servers/${old.id}`);
  const viewAt = async (minor) => (await rebuild({}, user(minor))).body.server;
  t.deepEqual(beyond(await viewAt(54), await viewAt(53)), { key_name: 'old' });
  t.deepEqual(beyond(await viewAt(57), await viewAt(56)), { user_data: 'aGk=' });
  t.like(await act({ rebuild: { imageRef, user_data: null } }, { ...old, vmState: 'paused' }), {
    status: 409,
    boot: { userData: 'aGk=' },
  });
  t.like(await rebuild({ key_name: null, user_data: null }), {
    server: { key: null },
    boot: { userData: null },
    body: { server: { key_name: null } },
  });
  await admin().ok('PUT', '/os-quota-sets/p1', { quota_set: { metadata_items: 1 } });
  const foreign = await imageWith({}, { createdAtMs: nowMs });
  const secure = { flavor: { ...aFlavor, extraSpecs: { 'os:secure_boot': 'required' } } };
  const ofSnapshot = (fields?) =>
    imageWith(
      {
        block_device_mapping: JSON.stringify([
          { boot_index: 0, source_type: 'snapshot', snapshot_id: uuidOf(2) },
        ]),
      },
      { data: { bytes: 0 }, visibility: 'public', ...fields },
    );
  for (const [pattern, fields, changes] of [
    [/^403/, { metadata: { a: '', b: '' } }],
    [/^400/, { metadata: { 'shoal:priority': 'x' } }],
    [/400 Keypair/, { key_name: 'x' }],
    [/400 Userdata/, { user_data: '%' }],
    [/400 .*was deleted/, { imageRef: foreign }, { image: { id: foreign } }],
    [/400 Secure Boot needs/, { imageRef: cloud.image.id }, secure],
    [
      /400 .*memory is too small.* needs 129 MiB/,
      { imageRef: await ofSnapshot({ minRamMiB: 129 }) },
      onVolume,
    ],
    [/400 Snapshot/, { imageRef: await ofSnapshot() }, onVolume],
    [
      /400 .*disk is too small/,
      { imageRef: await imageWith({}, { minDiskGiB: 2, visibility: 'public' }) },
      onVolume,
    ],
  ])
    await refuses(pattern, { rebuild: { imageRef, ...fields } }, changes);
  await refuses(/400 .*was deleted/, { rescue: null }, { image: { id: foreign } });
});

test("CDs and chosen hardware stay with the server's own image, and yield to another's", async (t) => {
  const { act, imageWith } = await withActions(t);
  const [own, other] = [await imageWith({ hw_disk_bus: 'scsi' }), await imageWith({ hw_disk_bus: 'scsi' })];
  const iso = await imageWith({}, { diskFormat: 'iso' });
  const kept = { nicModel: 'e1000', bootOrder: ['cdrom'] };
  const hardware = { ...kept, diskBus: 'sata', cdromId: 'a', extraCdromId: 'b' };
  const server = {
    image: { id: own },
    hardware,
    chosenProperties: { hw_disk_bus: 'sata', hw_vif_model: 'e1000' },
  };
  const rebuilt = async (imageRef) => (await act({ rebuild: { imageRef } }, server)).server;
  t.deepEqual((await rebuilt(own)).hardware, hardware);
  t.deepEqual((await rebuilt(iso)).hardware, { ...hardware, cdromId: iso });
  t.deepEqual((await rebuilt(other)).hardware, { ...kept, diskBus: 'scsi' });
  t.deepEqual((await rebuilt(other)).chosenProperties, { hw_vif_model: 'e1000' });
  for (const [rescue_image_ref, diskBus] of [
    [undefined, 'sata'],
    [own, 'sata'],
    [other, 'scsi'],
  ]) {
    const rescued = await act({ rescue: { rescue_image_ref } }, server);
    t.like(rescued, {
      status: 200,
      server: { rescueHardware: { diskBus } },
      boot: { adminPassword: '', rescuePassword: rescued.body.adminPass },
    });
    t.regex(rescued.body.adminPass, /^\w{12}$/);
  }
  t.is(
    (await act({ rescue: { rescue_image_ref: await imageWith({ os_secure_boot: 'required' }) } })).status,
    400,
  );
});

test('a root volume is rebuilt from an available snapshot that fits, and before 2.93 only keeps its image', async (t) => {
  const { host, user, act, refuses, imageWith, setLevel } = await withActions(t);
  const block_device_mapping = JSON.stringify([{ boot_index: 0, source_type: 'snapshot', snapshot_id: 's' }]);
  const imageRef = await imageWith({ block_device_mapping }, { data: { bytes: 0 } });
  const rebuild = { rebuild: { imageRef } };
  const snapshot = { status: 'available', ref: { diskId: 'd' }, sizeGib: 1 };
  host.volumes.attachments.isHeld = async () => true;
  host.volumes.get = async () => ({ imageMetadata: { image_id: imageRef } });
  for (const changes of [{ status: 'error' }, { ref: null }, { sizeGib: 2 }]) {
    host.volumes.getSnapshot = async () => ({ ...snapshot, ...changes });
    await refuses(/400 .*(must be available|does not fit)/, rebuild, onVolume);
  }
  t.like(await act(rebuild, onVolume, user(92)), { status: 202, server: { job: undefined } });
  host.volumes.getSnapshot = async () => snapshot;
  const hardware = { cdromId: 'cd' };
  t.like((await act(rebuild, { ...onVolume, hardware })).server, {
    hardware,
    image: { id: '' },
    job: { kind: 'reimage', snapshot: snapshot.ref },
  });
  t.is((await act({ rescue: { rescue_image_ref: await imageWith({}) } }, onVolume, user(87))).status, 200);
  setLevel(4);
  await refuses(/409 Cannot rebuild a server from/, rebuild, onVolume);
});
