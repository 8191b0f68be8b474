/** Metadata in OpenStack's form: https://docs.openstack.org/nova/latest/user/metadata.html */
import { volumesOf } from '../disk/volume-disks.ts';
import type { Documents, Instance } from './instance.ts';
import { networkDataOf } from './network-data.ts';

/** Later versions only add fields and files, so all of them get the newest documents. */
export const openStackVersions: readonly string[] = [
  '2012-08-10',
  '2013-04-04',
  '2013-10-17',
  '2015-10-15',
  '2016-06-30',
  '2016-10-06',
  '2017-02-22',
  '2018-08-27',
  '2020-10-14',
  'latest',
];

/** The tagged devices. A guest finds a NIC by its MAC address and a volume by its serial number. */
const devicesOf = ({ server, ports }: Pick<Instance, 'server' | 'ports'>): object[] => [
  ...ports.flatMap(({ id, macAddress }) => {
    const tag = server.nicTags?.[id];
    return tag
      ? { type: 'nic', bus: 'none', address: 'none', mac: macAddress, tags: [tag], vf_trusted: false }
      : [];
  }),
  ...volumesOf(server).flatMap(({ tag, volumeId }) =>
    tag ? { type: 'disk', bus: 'none', address: 'none', serial: volumeId, tags: [tag] } : [],
  ),
];

const metaDataOf = ({ server, ports, zone, seed }: Instance): object => ({
  uuid: server.id,
  name: server.name,
  hostname: server.hostName,
  launch_index: server.launchIndex,
  availability_zone: zone,
  project_id: server.projectId,
  ...(server.key && {
    public_keys: { [server.key.name]: server.key.publicKey },
    keys: [{ name: server.key.name, type: server.key.type ?? 'ssh', data: server.key.publicKey }],
  }),
  ...(Object.keys(server.metadata).length > 0 && { meta: server.metadata }),
  random_seed: Buffer.from(seed).toString('base64'),
  devices: devicesOf({ server, ports }),
  dedicated_cpus: [],
});

/** The files under `openstack/VERSION/`. `extra` is added to `meta_data.json`. */
export const openStackDocuments = (instance: Instance, extra: object = {}): Documents => ({
  'meta_data.json': JSON.stringify({ ...metaDataOf(instance), ...extra }),
  'network_data.json': JSON.stringify(networkDataOf(instance)),
  'vendor_data.json': '{}',
  'vendor_data2.json': '{}',
  ...(instance.boot.userData !== null && { user_data: Buffer.from(instance.boot.userData, 'base64') }),
});
