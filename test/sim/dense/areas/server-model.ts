/** What a server's document must show, and how its ports and volumes come and go. */
import { compute as api } from '../../whole/tenants.ts';
import { newEntries } from '../action.ts';
import { any, differs, like } from '../compare.ts';
import { volumesOf } from '../disks.ts';
import { tagQueries } from '../reads.ts';
import { isBootable } from './images.ts';
import { hasSubnet, isFree, newPort } from './network-model.ts';
import { pointsAt } from './points.ts';
import { flavorOf, leadIn, portsOf } from './server-states.ts';
import { snapshotsOf } from './volume-model.ts';

const states = {
  ACTIVE: 'active',
  SHUTOFF: 'stopped',
  PAUSED: 'paused',
  SUSPENDED: 'suspended',
  RESCUE: 'rescued',
  VERIFY_RESIZE: 'resized',
  SHELVED_OFFLOADED: 'shelved_offloaded',
  ERROR: 'error',
};

const addressesOf = (server, model) => {
  const entries = portsOf(model, server).flatMap(({ id, network_id, fixed_ips }) =>
    [
      ...fixed_ips.map((ip) => ip.ip_address),
      ...model.where('floatingip', 'port_id', id).map((ip) => ip.floating_ip_address),
    ].map((address) => `${model.get('network', network_id)?.name} ${address}`),
  );
  const flat = (shown) =>
    Object.entries(shown).flatMap(([name, list]) => list.map(({ addr }) => `${name} ${addr}`));
  return (shown) => !differs('', entries, flat(shown));
};

const groupNamesOf = (server, model) => {
  const names = new Set(
    portsOf(model, server).flatMap((port) =>
      port.security_groups.map((id) => model.get('securityGroup', id)?.name),
    ),
  );
  return (shown = []) =>
    portsOf(model, server).length === 0 ||
    !differs('', [...names], [...new Set(shown.map(({ name }) => name))]);
};

export const server = {
  path: `${api}/servers`,
  all: '/detail?all_tenants=1',
  weight: 3,
  leadIn,
  filters: ['name', 'status'],
  queries: (doc) => ({
    ...tagQueries,
    [`locked=${doc.locked}`]: ({ locked }) => locked === doc.locked,
    ...(doc.image && { [`image=${doc.image.id}`]: ({ image }) => image.id === doc.image.id }),
    ...(doc.key_name && { [`key_name=${doc.key_name}`]: ({ key_name }) => key_name === doc.key_name }),
  }),
  isBusy: (doc) => doc['OS-EXT-STS:task_state'],
  ignored: [
    'hostId',
    'progress',
    'fault',
    'host_status',
    'OS-EXT-STS:task_state',
    'OS-SRV-USG:launched_at',
    'OS-EXT-SRV-ATTR:hypervisor_hostname',
    'OS-EXT-AZ:availability_zone',
  ],
  details: {
    hardware: async ({ id }, { read }) => (await read(`${api}/servers/${id}/shoal-hardware`))?.hardware,
    timeline: pointsAt('servers'),
  },
  derived: {
    'OS-EXT-STS:vm_state': ({ status }) => states[status],
    'OS-EXT-STS:power_state': ({ status }) => ({ ACTIVE: 1, PAUSED: 3, SHUTOFF: 4 })[status] ?? any,
    addresses: addressesOf,
    security_groups: groupNamesOf,
    'os-extended-volumes:volumes_attached': (doc, model) =>
      volumesOf(model, doc).map(({ id, $goesWithServer }) => ({
        id,
        delete_on_termination: Boolean($goesWithServer),
      })),
  },
};

export const attachedTo = ({ id }, $goesWithServer) => ({
  status: 'in-use',
  attachments: [like({ server_id: id })],
  $goesWithServer,
});
export const addPort = ({ model, tenant }, { id }, network, more?) =>
  model.add('port', { ...newPort(model, network, tenant.id), ...more, device_id: id, $goesWithServer: true });
export const plug = (port, { id }) =>
  Object.assign(port, { device_id: id, device_owner: (owner) => owner.startsWith('compute:') });
export const unplug = (model, port) =>
  port.$goesWithServer ? model.drop(port) : Object.assign(port, { device_id: '', device_owner: '' });
export const detach = (volume) =>
  Object.assign(volume, { status: 'available', attachments: [], $goesWithServer: false });

export const create = (turn) => {
  const { model, random, tenant, isPreparing } = turn;
  const isPlain = (share) => isPreparing || random.chance(share);
  const [flavor, image] = [
    isPlain(0.5)
      ? model.get('flavor', isPlain(0.6) && turn.favourite?.id !== 'local' ? 'small' : 'local')
      : turn.use('flavor'),
    turn.use('image', isBootable),
  ];
  const port = !isPlain(0.7) && turn.pick('port', isFree);
  const network = !port && turn.use('network', hasSubnet);
  const group = network?.port_security_enabled && turn.flag() && turn.pick('securityGroup');
  const peers = !isPlain(0.7) && turn.pick('serverGroup');
  const root = !isPlain(0.75) &&
    turn.hasRoom('volume') && {
      source_type: 'image',
      destination_type: 'volume',
      uuid: image.id,
      boot_index: 0,
      volume_size: 1,
      delete_on_termination: turn.flag(),
    };
  const data = !isPlain(0.7) && turn.pick('volume');
  const mappings = [
    ...(root ? [root] : []),
    ...(data ? [{ source_type: 'volume', destination_type: 'volume', uuid: data.id, boot_index: -1 }] : []),
  ];
  const shown = {
    name: turn.name(),
    ...turn.some({ description: turn.name(), metadata: newEntries(turn), tags: ['red'] }),
    ...(!isPlain(0.7) && { key_name: turn.pick('keyPair').id }),
  };
  const isFull = peers?.policy === 'anti-affinity' && peers.members.length >= turn.cloud.site.boxes.length;
  const script = !isPlain(0.8) && turn.name();
  const fields = {
    ...shown,
    flavorRef: flavor.id,
    ...(mappings.length > 0 && { block_device_mapping_v2: mappings }),
    ...(!root && { imageRef: image.id }),
    networks: [port ? { port: port.id } : { uuid: network.id }],
    ...(group && { security_groups: [{ name: group.id }] }),
    ...(script && { config_drive: true, user_data: btoa(`#!/bin/sh\necho ${script}\n`) }),
  };
  return (
    !isFull && {
      body: { server: fields, ...(peers && { 'os:scheduler_hints': { group: peers.id } }) },
      refused:
        (data && data.status !== 'available') ||
        image.status !== 'active' ||
        (!root && image.min_disk > flavor.disk) ||
        image.min_ram > flavor.ram,
      shows: {
        ...shown,
        status: 'ACTIVE',
        tenant_id: tenant.id,
        flavor: flavorOf(flavor),
        image: root ? '' : { id: image.id },
        locked: false,
        $boots: { above: 0 },
        $data: image.$data,
        $group: peers?.id,
      },
      effect(made) {
        if (port) plug(port, made);
        else addPort(turn, made, network, group && { security_groups: [group.id] });
        if (data) Object.assign(data, attachedTo(made, false), { $isRootOf: undefined });
        if (root)
          model.add('volume', {
            ...attachedTo(made, root.delete_on_termination),
            size: 1,
            bootable: 'true',
            $data: image.$data,
            $isRootOf: made.id,
          });
      },
      async after({ server: { id } }) {
        const { json } = await tenant.call('POST', `${api}/servers/${id}/action`, {
          'os-getConsoleOutput': {},
        });
        turn.judge(
          script && !json.output.includes(`user-data: ${script}`) && 'the guest has not got its user data',
        );
      },
    }
  );
};

export const dropServer = (model, doc) => {
  for (const port of portsOf(model, doc)) unplug(model, port);
  for (const volume of volumesOf(model, doc))
    if (volume.$goesWithServer && snapshotsOf(model, volume).length === 0) model.drop(volume);
    else detach(volume);
  model.drop(doc);
};
