/** Servers in zones, with hardware from their images, in lists, and what they leave behind. */
import { liveRows } from '../../whole/laws/tidy.ts';
import { network } from '../../whole/tenants.ts';
import { hostOf } from '../../whole/workload/servers.ts';
import { ephemeralField, hostField } from '../areas/server-states.ts';
import { differs, idsOf } from '../compare.ts';
import { blank } from '../disks.ts';
import { eventually } from '../observer.ts';
import type { Episode } from './scene.ts';
import { openWorkshop } from './workshop.ts';

const at = (version: number) => ({ 'openstack-api-version': `compute 2.${version}` });
const inOrder = (wanted) => (found) => idsOf(found).join() === idsOf(wanted).join();
const iso = `${'\0'.repeat(32_768)}\x01CD001\x01`.padEnd(36_864, '\0');
const shelved = { status: 'SHELVED_OFFLOADED' };

export const serverZones: Episode = async (scene) => {
  const { nova, operator, boot, act, addVolume, remove } = openWorkshop(scene);
  const { host } = scene.turn.random.pick(scene.turn.model.where('service', 'status', 'enabled'));
  const aggregates = [];
  for (const name of ['east', 'west'])
    aggregates.push(
      (await operator.ok('POST os-aggregates', { aggregate: { name, availability_zone: name } })).json
        .aggregate,
    );
  const [east, west] = aggregates.map(({ id }) => `os-aggregates/${id}`);
  await operator.no(`PUT ${west}`, { aggregate: { name: 'east' } });
  await operator.ok(`POST ${east}/action`, { add_host: { host } });
  for (const path of [east, west]) await operator.no(`POST ${path}/action`, { add_host: { host } });
  await operator.ok(`POST ${east}/action`, { set_metadata: { metadata: { disks: 'fast' } } });
  await operator.has(`GET os-services?host=${host}`, { services: [{ zone: 'east' }] });
  const inZone = { [hostField]: host, 'OS-EXT-AZ:availability_zone': 'east' };
  const server = await boot({ availability_zone: 'east' }, inZone);
  await operator.no(`POST servers/${server.id}/action`, { migrate: null });
  await act(server, { shelve: null }, shelved);
  await act(server, { unshelve: null }, { status: 'ACTIVE', ...inZone });
  const { id } = await addVolume({ availability_zone: 'east' }, { availability_zone: 'east' });
  await addVolume({ source_volid: id }, { availability_zone: 'east' });
  const flavor = await operator.make('flavors', { name: scene.name(), ram: 128, vcpus: 1, disk: 1 });
  for (const [disks, shows] of Object.entries({ fast: inZone, slow: { status: 'ERROR' } })) {
    await operator.ok(`POST ${flavor.$url}/os-extra_specs`, {
      extra_specs: { 'aggregate_instance_extra_specs:disks': disks },
    });
    await remove(await boot({ flavorRef: flavor.id }, shows));
  }
  await nova.no(`POST ${east}/action`, { remove_host: { host } });
  await remove(server);
  await operator.ok(`POST ${east}/action`, { remove_host: { host } });
  for (const path of [east, west, flavor.$url]) await operator.ok(`DELETE ${path}`);
};

/** What one server does to another: a full group keeps it off a host, and a rotation of backups spares its images. */
export const serverNeighbours: Episode = async (scene) => {
  const { nova, glance, plain, boot, act, until } = openWorkshop(scene);
  const first = await boot();
  const group = { name: 'apart', policy: 'anti-affinity' };
  const { id } = (await nova.ok('POST os-server-groups', { server_group: group })).json.server_group;
  const join = async (status: string) => {
    const hints = { group: id, same_host: [first.id] };
    const { json } = await nova.ok('POST servers', { server: plain, 'os:scheduler_hints': hints });
    return until('server', json.server.id, { status });
  };
  const second = await join('ACTIVE');
  await join('ERROR');
  const backups = [];
  for (const server of [first, second, first]) {
    const { image_id } = await act(server, {
      createBackup: { name: 'x', backup_type: 'daily', rotation: 1 },
    });
    await glance.has(`GET images/${image_id}`, { status: 'active' });
    backups.unshift({ id: image_id });
  }
  await glance.has('GET images?name=x', { images: backups.slice(0, 2) });
};

export const serverHardware: Episode = async (scene) => {
  const { turn } = scene;
  const { nova, glance, cinder, plain, boot, act, addImage, until } = openWorkshop(scene);
  const properties = {
    hw_firmware_type: 'uefi',
    hw_disk_bus: 'scsi',
    hw_vif_model: 'e1000',
    os_distro: 'debian',
  };
  const imageRef = await addImage({ ...properties, img_config_drive: 'mandatory', min_ram: 200 });
  const [large, cd] = [await addImage({ min_disk: 2 }), await addImage({ disk_format: 'iso' }, iso)];
  await nova.refuses('servers', plain, { imageRef }, { imageRef: large });
  await cinder.refuses('volumes', { size: 1, imageRef: large });
  const neutron = scene.api(network, scene.me);
  const { id: uuid } = await neutron.make('networks', {});
  await neutron.make('subnets', { network_id: uuid, ip_version: 4, cidr: '10.9.0.0/24' });
  const addresses = ['10.9.0.9', '10.9.0.7'];
  const networks = addresses.map((fixed_ip) => ({ uuid, fixed_ip }));
  const server = await boot({ imageRef, flavorRef: 'large', networks }, { config_drive: 'True' });
  const [path, machine] = [
    `servers/${server.id}`,
    () => hostOf(turn.cloud, server.id).machines.get(server.id),
  ];
  const hasAddresses = (list) =>
    list.map(({ fixed_ips }) => fixed_ips[0].ip_address).join() === addresses.join();
  await nova.has(`GET ${path}/os-interface`, { interfaceAttachments: hasAddresses });
  await nova.has(`GET ${path}/shoal-hardware`, {
    hardware: { firmware: 'uefi', disk_bus: 'scsi', nic_model: 'e1000' },
  });
  await nova.no(`POST ${path}/action`, { resize: { flavorRef: 'small' } });
  await nova.no(`POST ${path}/action`, { rebuild: { imageRef: large } });
  machine().firmware = Buffer.from('boot entries');
  await act(server, { 'os-stop': null }, { status: 'SHUTOFF' });
  await nova.no(`PUT ${path}/shoal-hardware`, { hardware: { cdrom2: large } });
  await nova.no(`PUT ${path}/shoal-hardware`, { hardware: { machine_type: 'q35', disk_bus: 'ide' } });
  const hardware = { cdrom2: cd, boot_order: ['cdrom2', 'disk'], nic_model: 'virtio' };
  await nova.ok(`PUT ${path}/shoal-hardware`, { hardware });
  await nova.has(`GET ${path}/shoal-hardware`, { hardware: { ...hardware, firmware: 'uefi' } });
  await until('server', server.id, {});
  await act(server, { shelve: null }, shelved);
  await act(server, { unshelve: null }, { status: 'ACTIVE' });
  const { definition, firmware } = machine();
  const wanted = { extraCdromId: cd, diskBus: 'scsi', variables: 'boot entries' };
  turn.judge(
    differs('the unshelved machine', wanted, {
      ...definition.hardware,
      variables: Buffer.from(firmware ?? '').toString(),
    }),
  );
  const { image_id } = await act(server, { createImage: { name: 'x' } });
  const inherited = { ...properties, hw_vif_model: 'virtio', min_ram: 200, base_image_ref: imageRef };
  await glance.has(`GET images/${image_id}`, { status: 'active', ...inherited });
  await act(server, { rebuild: { imageRef: turn.cloud.imageId } }, { status: 'ACTIVE' });
  await nova.has(`GET ${path}/shoal-hardware`, { hardware: { firmware: 'bios', disk_bus: 'virtio' } });
};

export const serverLists: Episode = async (scene) => {
  const { turn, me } = scene;
  const { nova, operator, boot, act, remove } = openWorkshop(scene);
  const { keypair } = (await nova.ok('POST os-keypairs', { keypair: { name: 'made' } }, at(91))).json;
  await nova.has('GET os-keypairs/made', {
    keypair: { public_key: keypair.public_key, private_key: undefined },
  });
  const first = await boot(
    { name: 'My first.server', key_name: 'made' },
    { 'OS-EXT-SRV-ATTR:hostname': 'my-first-server' },
  );
  await turn.cloud.sleep(2_000);
  const personality = [{ path: '/etc/motd', contents: btoa('injected text') }];
  const second = await boot({ name: 'second', flavorRef: 'large', personality }, {}, at(56));
  const { drive } = hostOf(turn.cloud, second.id).machines.get(second.id);
  turn.judge(!drive.includes('injected text') && 'the config drive lacks an injected file');
  const lists = {
    '': [second, first],
    'sort_key=created_at&sort_dir=asc': [first, second],
    [`changes-since=${second.created}`]: [second],
    [`changes-before=${first.updated}`]: [first],
    'name=first': [first],
    'key_name=made': [first],
    'flavor=large': [second],
  };
  for (const [query, wanted] of Object.entries(lists))
    await nova.has(`GET servers?${query}`, { servers: inOrder(wanted) });
  for (const query of ['status=DELETED', 'sort_key=host', 'limit=-1', `marker=${me.id}`])
    await nova.no(`GET servers?${query}`);
  const host = first[hostField];
  await operator.has(`GET servers?all_tenants=1&project_id=${me.project}&host=${host}&name=first`, {
    servers: inOrder([first]),
  });
  const hasIt = ([{ servers }]) => servers.some(({ uuid }) => uuid === first.id);
  await operator.has(`GET os-hypervisors?hypervisor_hostname_pattern=${host}&with_servers=true`, {
    hypervisors: hasIt,
  });
  await operator.has(`GET servers/${second.id}/diagnostics`, {
    state: 'running',
    memory_details: { maximum: 256 },
  });
  await nova.has(
    `GET servers/${second.id}`,
    { server: { flavor: { id: 'large' }, tags: undefined } },
    at(25),
  );
  const { output } = await act(first, { 'os-getConsoleOutput': { length: 1 } });
  turn.judge(differs('the last line of the console', 'shoal-guest: ready 1.00s my-first-server', output));
  await act(first, { pause: null }, { status: 'PAUSED' });
  const hasActions = (list) => list.map(({ action }) => action).join() === 'pause,create';
  await nova.has(`GET servers/${first.id}/os-instance-actions`, { instanceActions: hasActions });
  await remove(first);
  await operator.has(`GET servers?all_tenants=1&project_id=${me.project}&deleted=true`, {
    servers: inOrder([first]),
  });
  await nova.has('GET servers?deleted=true', { servers: inOrder([second]) });
  const server_usages = [
    { instance_id: first.id, state: 'terminated' },
    { instance_id: second.id, ended_at: null },
  ];
  await nova.has(`GET os-simple-tenant-usage/${me.project}?start=2000-01-01T00:00:00`, {
    tenant_usage: { server_usages },
  });
  // A user's own limit counts only that user's servers.
  const colleague = await scene.addUser(me.project);
  await operator.ok(`PUT os-quota-sets/${me.project}?user_id=${colleague.id}`, {
    quota_set: { instances: 0 },
  });
  await nova.has(`GET os-quota-sets/${me.project}/detail?user_id=${colleague.id}`, {
    quota_set: { instances: { limit: 0, in_use: 0 } },
  });
  await boot();
};

/** No disk, and no record of a server or volume, outlasts what it belonged to. */
export const leftovers: Episode = async (scene) => {
  const { turn } = scene;
  const { nova, cinder, operator, boot, act, addVolume, attach, until, visit, remove } = openWorkshop(scene);
  const count = () =>
    Object.entries(liveRows(turn.cloud.site)).filter(([table]) =>
      /^wide:(disk|server(-boot|-by-host|-index)?)$/.test(table),
    );
  const before = Object.fromEntries(count());
  const imageRef = turn.cloud.imageId;
  const flavors = [];
  for (const more of [{ disk: 1 }, { disk: 2, swap: 8 }]) {
    flavors.push(
      await operator.make('flavors', {
        name: scene.name(),
        ram: 128,
        vcpus: 1,
        [ephemeralField]: 1,
        ...more,
      }),
    );
    await operator.ok(`POST ${flavors.at(-1).$url}/os-extra_specs`, {
      extra_specs: { 'shoal:root_disk': 'replicated' },
    });
  }
  const [server, disk] = [await boot({ flavorRef: flavors[0].id }), await addVolume()];
  await cinder.ok(`POST volumes/${disk.id}/action`, { 'os-reimage': { image_id: imageRef } });
  await until('volume', disk.id, { status: 'available', bootable: 'true' });
  const clone = await addVolume({ source_volid: disk.id });
  const { snapshot } = (await cinder.ok('POST snapshots', { snapshot: { volume_id: clone.id } })).json;
  await attach(server, { ...disk, $data: undefined });
  await act(server, { rescue: {} }, { status: 'RESCUE' });
  await act(server, { unrescue: null }, { status: 'ACTIVE' });
  for (const preserve_ephemeral of [true, false]) {
    await visit(server);
    await act(server, { rebuild: { imageRef, preserve_ephemeral } }, { status: 'ACTIVE' });
    await visit(Object.assign(server, { $data: { later: '' } }, !preserve_ephemeral && { $scratch: blank }));
  }
  await act(server, { resize: { flavorRef: flavors[1].id } }, { status: 'VERIFY_RESIZE' });
  await act(server, { [turn.flag() ? 'confirmResize' : 'revertResize']: null }, { status: 'ACTIVE' });
  await visit(server);
  if (turn.flag()) await act(server, { shelve: null }, shelved);
  await remove(server, { ...snapshot, $kind: 'snapshot' }, disk, clone);
  await nova.has('GET images?name=x-shelved', { images: [] }, at(35));
  for (const { $url } of flavors) await operator.ok(`DELETE ${$url}`);
  await eventually(turn, () => {
    const grown = count().filter(([table, rows]) => rows > (before[table] ?? 0));
    return grown.length > 0 && `rows are left: ${grown}, after ${JSON.stringify(before)}`;
  });
};
