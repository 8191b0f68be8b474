/** How the CLI and the panel launch a server that its user can reach, and delete it again. */
import type { Flavor } from '../rest/compute/flavor.ts';
import type { Address, Server } from '../rest/compute/server-answer.ts';
import type { Image } from '../rest/image-answers.ts';
import type { FloatingIp, Network } from '../rest/network/answers.ts';
import { GiB } from '../units.ts';
import { importedPortsOf } from './import-marks.ts';
import {
  allocateFloatingIp,
  associationWith,
  attachNetwork,
  defaultExternalNetwork,
  gatewayOf,
  neutron,
  portOfServer,
  routerInterfaces,
} from './network.ts';
import type { ProjectServices as Api, Body } from './port.ts';

export interface Created {
  readonly kind: string;
  readonly name: string;
  readonly id?: string;
}

/** Called with each thing that was created along the way. */
export type Report = (created: Created) => void;

export const sshGroupName = 'shoal-ssh';
/** The metadata item that names the floating IP that came with a server, and is released with it. */
const ownFloatingIpKey = 'shoal:floating-ip';
/** Distributions' cloud images do not boot with less. */
const ramMiBMin = 512;
/** For an installer, and for a packed image, whose size is known only after its first use. */
const unknownDiskGiB = 10;

const ignoring = (status: number) => (thrown: { readonly status?: number }) => {
  if (thrown.status !== status) throw thrown;
};

export type ImageSizes = Pick<Image, 'virtual_size' | 'disk_format' | 'min_disk' | 'min_ram'>;

/** What an image is likely to need, in MiB and GiB. A root volume has no image, and needs no disk. */
export const needsOf = (image: ImageSizes | undefined): Pick<Flavor, 'ram' | 'disk'> => {
  if (!image) return { ram: ramMiBMin, disk: 0 };
  const { virtual_size, disk_format, min_disk, min_ram } = image;
  const sizeGiB =
    virtual_size === null || disk_format === 'iso' ? unknownDiskGiB : Math.ceil(virtual_size / GiB);
  return { ram: Math.max(min_ram, ramMiBMin), disk: Math.max(min_disk, 1, sizeGiB) };
};

/** The smallest that is large enough. One with extra specs may need special hosts, so it comes last. */
export const smallestFlavor = (
  flavors: readonly Flavor[],
  image: ImageSizes | undefined,
): Flavor | undefined => {
  const { ram, disk } = needsOf(image);
  const specsOf = (flavor: Flavor): number => Object.keys(flavor.extra_specs ?? {}).length;
  return flavors
    .filter((flavor) => flavor.disk >= disk && flavor.ram >= ram)
    .sort((a, b) => specsOf(a) - specsOf(b) || a.ram - b.ram || a.vcpus - b.vcpus || a.disk - b.disk)[0];
};

/**
 * The project's auto-allocated network. The API routes it only if an external network is the default, so this routes
 * it to `externalId`, or else to the only one.
 */
export const ensureDefaultNetwork = async (
  api: Api,
  report: Report,
  externalId?: string,
): Promise<Network> => {
  const before = await Promise.all([neutron.network.list(api), neutron.router.list(api)]);
  const known = new Set(before.flat().map(({ id }) => id));
  const topology = await api.network.call('GET /auto-allocated-topology/:id', { id: api.projectId });
  const network = await neutron.network.show(api, topology.auto_allocated_topology.id);
  if (!known.has(network.id)) report({ kind: 'network', name: network.name, id: network.id });
  const isRouted = (await gatewayOf(api, network.id)) !== undefined;
  const network_id = isRouted ? undefined : (externalId ?? (await defaultExternalNetwork(api))?.id);
  if (network_id) {
    const fields = { external_gateway_info: { network_id } };
    const [attached] = await routerInterfaces(api, { network_id: network.id, project_id: api.projectId });
    const router = await (attached
      ? neutron.router.update(api, attached.device_id, fields)
      : neutron.router.create(api, { name: 'shoal-router', ...fields }));
    await attachNetwork(api, router.id, network);
  }
  for (const { id, name } of await neutron.router.list(api))
    if (!known.has(id)) report({ kind: 'router', name, id });
  return network;
};

/** Returns the group's id. Rules that the user has narrowed since are left alone. */
export const ensureSshGroup = async (api: Api, report: Report): Promise<string> => {
  const fields = { name: sshGroupName, description: 'Allows SSH from anywhere.' };
  const [known] = await neutron.security_group.list(api, { name: sshGroupName });
  const { id, security_group_rules } = known ?? (await neutron.security_group.create(api, fields));
  if (!known) report({ kind: 'security group', name: sshGroupName, id });
  if (security_group_rules.some(({ direction }) => direction === 'ingress')) return id;
  const ssh = { protocol: 'tcp', port_range_min: 22, port_range_max: 22 };
  // Another launch may just have added the same rule.
  await neutron.security_group_rule
    .create(api, { ...ssh, security_group_id: id, direction: 'ingress' })
    .catch(ignoring(409));
  return id;
};

export interface ServerSpec
  extends Omit<Body<'compute', 'POST /servers'>['server'], 'networks' | 'security_groups'> {
  /** To boot from, instead of `imageRef`. */
  readonly volumeId?: string | undefined;
  /** An ISO image for a CD drive that does not boot. */
  readonly cdromId?: string | undefined;
  /** Of an empty second disk: a volume that is deleted with the server. */
  readonly dataDiskGiB?: number | undefined;
  /** Default: the project's network. */
  readonly networkIds?: readonly string[] | undefined;
  /** Its address on the first of those. Default: a free one. */
  readonly fixedIp?: string | undefined;
  /** Names or ids. Default: the group `default`. */
  readonly groups?: readonly string[] | undefined;
}

const metadataFor = (ip: FloatingIp): Record<string, string> => ({
  [ownFloatingIpKey]: ip.floating_ip_address,
});

const releasing =
  (api: Api, ip: FloatingIp | undefined) =>
  async (thrown: unknown): Promise<never> => {
    if (ip) await neutron.floatingip.remove(api, ip).catch(() => {});
    throw thrown;
  };

/** Returns the server's id. `reserved` is a floating IP for `connectFloatingIp`, which a failure releases. */
export const createServer = async (api: Api, spec: ServerSpec, reserved?: FloatingIp): Promise<string> => {
  const { volumeId: uuid, cdromId, dataDiskGiB, networkIds, fixedIp, groups, ...fields } = spec;
  const root = { uuid, source_type: 'volume', destination_type: 'volume', boot_index: 0 } as const;
  const cdrom = {
    uuid: cdromId,
    source_type: 'image',
    destination_type: 'local',
    device_type: 'cdrom',
  } as const;
  const data = {
    source_type: 'blank',
    destination_type: 'volume',
    volume_size: dataDiskGiB,
    delete_on_termination: true,
  } as const;
  const devices = [
    ...[root, cdrom].filter((device) => device.uuid !== undefined),
    ...(dataDiskGiB ? [data] : []),
  ];
  const server = {
    ...fields,
    block_device_mapping_v2: devices.length > 0 ? devices : undefined,
    networks: networkIds?.map((id, at) => ({ uuid: id, ...(at === 0 && fixedIp && { fixed_ip: fixedIp }) })),
    security_groups: groups?.map((name) => ({ name })),
    ...(reserved && { metadata: { ...fields.metadata, ...metadataFor(reserved) } }),
  };
  // Every release serves the oldest microversion.
  const created = await api.compute
    .at(undefined)
    .call('POST /servers', { body: { server } })
    .catch(releasing(api, reserved));
  return created.server?.id ?? '';
};

/** For the address that the server was created with. It need not run yet. A failure releases the address. */
export const connectFloatingIp = (api: Api, serverId: string, reserved: FloatingIp): Promise<unknown> =>
  portOfServer(api, serverId)
    .then((target) => neutron.floatingip.update(api, reserved.id, associationWith(target)))
    .catch(releasing(api, reserved));

/** For a running server, and safe to repeat. Without `networkId`, the address comes from the external network of its router. */
export const addFloatingIp = async (
  api: Api,
  report: Report,
  serverId: string,
  networkId?: string,
): Promise<void> => {
  const target = await portOfServer(api, serverId);
  const [earlier] = await neutron.floatingip.query(api, { port_id: target.port.id });
  const ip = earlier ?? (await allocateFloatingIp(api, networkId, target));
  await api.compute
    .at(undefined)
    .call('POST /servers/:serverId/metadata', {
      serverId,
      body: { metadata: metadataFor(ip) },
      isRepeatable: true,
    })
    .catch(releasing(api, ip));
  report({ kind: 'floating IP', name: ip.floating_ip_address, id: ip.id });
};

export const addressesOf = (server: Server, type?: Address['OS-EXT-IPS:type']): string[] =>
  Object.values(server.addresses)
    .flat()
    .filter((address) => type === undefined || address['OS-EXT-IPS:type'] === type)
    .map(({ addr }) => addr);

/** Another external network may have the same address, so only the port tells which floating IP is the server's. */
const ownFloatingIpOf = async (api: Api, server: Server): Promise<FloatingIp | undefined> => {
  const address = server.metadata[ownFloatingIpKey];
  if (address === undefined || !addressesOf(server, 'floating').includes(address)) return undefined;
  const [ips, ports] = await Promise.all([
    neutron.floatingip.query(api, { floating_ip_address: address }),
    neutron.port.query(api, { device_id: server.id }),
  ]);
  return ips.find(({ port_id }) => ports.some(({ id }) => id === port_id));
};

/**
 * Also deletes the ports of its import, and releases the floating IP of its launch. An address that the user added, or has
 * since taken off, is kept.
 */
export const deleteServer = async (api: Api, server: Server): Promise<void> => {
  const [ownPorts, ownIp] = await Promise.all([importedPortsOf(api, server), ownFloatingIpOf(api, server)]);
  await api.compute.at(undefined).call('DELETE /servers/:serverId', { serverId: server.id });
  for (const port of ownPorts) await neutron.port.remove(api, port).catch(ignoring(404));
  if (ownIp) await neutron.floatingip.remove(api, ownIp).catch(ignoring(404));
};
