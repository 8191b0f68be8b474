/** Metadata in OpenStack's form: https://docs.openstack.org/nova/latest/user/metadata.html */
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

const metaDataOf = ({ server, zone, seed }: Instance): object => ({
  uuid: server.id,
  name: server.name,
  hostname: server.hostName,
  launch_index: server.launchIndex,
  availability_zone: zone,
  project_id: server.projectId,
  ...(server.key && {
    public_keys: { [server.key.name]: server.key.publicKey },
    keys: [{ name: server.key.name, type: 'ssh', data: server.key.publicKey }],
  }),
  ...(Object.keys(server.metadata).length > 0 && { meta: server.metadata }),
  random_seed: Buffer.from(seed).toString('base64'),
  devices: [],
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
