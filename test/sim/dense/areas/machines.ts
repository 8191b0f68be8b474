/** What the hypervisors were told: each server has one machine, on the host that it shows, with just its memory, disks and ports. */
import { GiB, MiB } from '../../../../proto/units.ts';
import { powerOn } from '../../../fake/hypervisor.ts';
import { any, differs } from '../compare.ts';
import { diskAt, ownDisksOf, volumesOf } from '../disks.ts';
import { attribute, hostField, portsOf } from './server-states.ts';

const isOff = (power) => [undefined, 'stopped', 'off'].includes(power);
const powers = {
  ACTIVE: 'running',
  RESCUE: 'running',
  PAUSED: 'paused',
  SHUTOFF: isOff,
  SUSPENDED: isOff,
  ERROR: any,
};

export const isLocal = ({ site }, { id }): boolean =>
  site.boxes.some(({ machines }) =>
    machines.get(id)?.definition?.disks.some(({ source }) => source.kind !== 'nbd'),
  );

const iopsOf = (model, { size, volume_type_id }) => {
  const { specs = {} } = model.get('qos', model.get('volumeType', volume_type_id)?.qos_specs_id) ?? {};
  return specs.total_iops_sec_per_gb ? specs.total_iops_sec_per_gb * size : specs.total_iops_sec;
};

function* devicesMatch(model, server, definition) {
  const { flavor, hardware, id } = server;
  const volumes = volumesOf(model, server);
  const ownSizes = [server.image && flavor.disk * GiB, flavor.ephemeral * GiB, flavor.swap * MiB].filter(
    Boolean,
  );
  const shares = Number(flavor.extra_specs['quota:cpu_shares']);
  const limitOf = (disk) =>
    String(Object.values(definition.diskLimits?.[disk?.id] ?? {}).flatMap((each) => each?.rate ?? each)[0]);
  yield differs(
    `the machine of server ${id}`,
    {
      vcpus: flavor.vcpus,
      memoryMiB: flavor.ram,
      cpuLimits: shares ? { shares } : undefined,
      nics: portsOf(model, server).map((port) => ({
        id: port.id,
        macAddress: port.mac_address,
        link: { networkId: port.network_id },
      })),
      diskCount: volumes.length + ownSizes.length + (server.status === 'RESCUE' ? 1 : 0),
      // A rescue has the hardware of its image.
      ...(server.status !== 'RESCUE' && {
        firmware: hardware.firmware,
        tpm: hardware.tpm,
        sizes: ownSizes.join(),
        chipset: hardware.machine_type,
        nicModel: hardware.nic_model,
      }),
    },
    {
      firmware: 'bios',
      tpm: false,
      sizes: ownDisksOf(definition)
        .map(({ source }) => source.sizeBytes)
        .join(),
      chipset: 'pc',
      nicModel: 'virtio',
      ...definition.hardware,
      ...definition,
      diskCount: definition.disks.length,
    },
  );
  if (server.image && server.status !== 'RESCUE') {
    const [root] = definition.disks;
    const storage = root.source.kind === 'nbd' ? 'replicated' : 'local';
    const { 'shoal:root_disk': shown = storage } = flavor.extra_specs;
    yield differs(`the storage that server ${id} shows`, storage, shown);
    yield differs(
      `the root disk of server ${id}`,
      [flavor.disk * GiB, String(flavor.extra_specs['quota:disk_total_iops_sec'])],
      [root.source.sizeBytes, limitOf(root)],
    );
  }
  for (const volume of volumes) {
    const disk = diskAt(definition, volume.attachments[0].$device);
    yield differs(
      `the disk of volume ${volume.id}`,
      {
        sizeBytes: volume.size * GiB,
        isReadOnly: volume.metadata.readonly === 'True',
        iops: String(iopsOf(model, volume)),
      },
      { ...disk?.source, iops: limitOf(disk) },
    );
  }
}

export function* machinesMatch(model, { cloud }) {
  const boxes = cloud.site.boxes.filter(({ isOn }) => isOn);
  for (const server of model.all('server')) {
    const { id, status, $before, $boots } = server;
    const wanted = status === 'VERIFY_RESIZE' ? powers[$before?.status] : (powers[status] ?? isOff);
    for (const box of boxes) {
      const isHome = box.name === server[hostField];
      const power = powerOn(box.machines, id, box.uptimeMs());
      yield differs(`the power of the ${status} server ${id} on ${box.name}`, isHome ? wanted : isOff, power);
      yield !isHome && !$before && box.machines.has(id) && `${box.name} keeps a machine of server ${id}`;
      if (isHome && !isOff(power) && status !== 'ERROR')
        yield* devicesMatch(model, server, box.machines.get(id).definition);
    }
    const count = cloud.boots.get(id) ?? 0;
    yield (typeof $boots === 'number' ? count !== $boots : count <= $boots?.above) &&
      `server ${id} has booted ${count} times, and not ${JSON.stringify($boots)}`;
    const host = model.where('service', 'host', server[hostField])[0];
    yield host?.$keeps &&
      !host.$keeps.includes(id) &&
      `server ${id} has come to the disabled host ${host.host}`;
    for (const port of status === 'ACTIVE' ? portsOf(model, server) : [])
      yield differs(
        `the binding of port ${port.id}`,
        {
          'binding:host_id': server[hostField],
          dns_name: server[attribute('hostname')],
          ...(port.admin_state_up && { status: 'ACTIVE' }),
        },
        port,
      );
  }
  for (const box of boxes)
    for (const id of box.machines.keys())
      yield !model.get('server', id) && `${box.name} has a machine of no server, ${id}`;
  for (const { id, policy, rules } of model.all('serverGroup')) {
    const hosts = model.where('server', '$group', id).flatMap((server) => server[hostField] ?? []);
    const perHost = Object.values(Object.groupBy(hosts, String)).map(({ length }) => length);
    const isBroken = {
      affinity: perHost.length > 1,
      'anti-affinity': Math.max(...perHost) > (rules.max_server_per_host ?? 1),
    }[policy];
    yield isBroken && `the members of the ${policy} group ${id} are on ${hosts}`;
  }
}

/** Once all laws hold, the present counts are the ones to keep. */
export const noteBoots = ({ model, cloud }): void => {
  for (const server of model.all('server')) server.$boots = cloud.boots.get(server.id) ?? 0;
};
