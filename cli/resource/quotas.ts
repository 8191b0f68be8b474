/** The quotas of each service, and the calls that read and change them. */
import { hasCode } from '../../proto/error.ts';
import { resetImageLimits, setImageLimits } from '../../proto/rest/image-limits.ts';
import type { Method } from '../../proto/rest/route.ts';
import type { Client } from '../client.ts';
import { callCompute, callIdentity, callNetwork, callVolume, type Query, type Service } from './service.ts';

type Usage = Readonly<Record<string, { limit: number; in_use?: number; used?: number; usage?: number }>>;

export interface Quotas {
  readonly service: string;
  /** By the API's name of the resource: the option that sets it, and its meaning. */
  readonly resources: Readonly<Record<string, readonly [flags: string, meaning: string]>>;
  usage(api: Client, projectId: string): Promise<Usage | undefined>;
  /** -1 is unlimited. */
  set(api: Client, projectId: string, limits: Readonly<Record<string, number>>): Promise<unknown>;
  reset(api: Client, projectId: string): Promise<unknown>;
}

type Calls = Pick<Quotas, 'usage' | 'set' | 'reset'>;

const quotaSets = (call: Service, path: string, usagePath: string, key: string): Calls => ({
  usage: async (api, id) => (await call<Record<string, Usage>>(api, 'GET', `${path}/${id}${usagePath}`))[key],
  set: (api, id, limits) => call(api, 'PUT', `${path}/${id}`, { [key]: limits }),
  reset: (api, id) => call(api, 'DELETE', `${path}/${id}`),
});

const identityOf =
  (api: Client) =>
  <Answer>(
    method: Method,
    path: string,
    { json, query }: { json?: unknown; query?: Query },
  ): Promise<Answer> =>
    callIdentity(api, method, path, json, query);

const imageCalls: Calls = {
  usage: (api, id) =>
    api.json<{ usage: Usage }>('image', 'GET', '/v2/info/usage', { query: { project_id: id } }).then(
      ({ usage }) => usage,
      (error: unknown) => {
        // An older agent has no quotas on images.
        if (hasCode(error, 'NOT_FOUND')) return undefined;
        throw error;
      },
    ),
  set: (api, id, limits) => setImageLimits(identityOf(api), id, limits),
  reset: (api, id) => resetImageLimits(identityOf(api), id),
};

const setAccountQuota = (api: Client, id: string, bytes: number): Promise<unknown> =>
  api.fetch('object', 'POST', `/v1/AUTH_${id}`, {
    headers: bytes < 0 ? { 'X-Remove-Account-Quota-Bytes': 'x' } : { 'X-Account-Quota-Bytes': String(bytes) },
  });

const objectCalls: Calls = {
  async usage(api, id) {
    const { headers } = await api.fetch('object', 'HEAD', `/v1/AUTH_${id}`);
    const limit = Number(headers.get('x-account-quota-bytes') ?? -1);
    return { object_bytes: { limit, used: Number(headers.get('x-account-bytes-used')) } };
  },
  set: (api, id, { object_bytes = -1 }) => setAccountQuota(api, id, object_bytes),
  reset: (api, id) => setAccountQuota(api, id, -1),
};

export const allQuotas: readonly Quotas[] = [
  {
    service: 'compute',
    ...quotaSets(callCompute, '/os-quota-sets', '/detail', 'quota_set'),
    resources: {
      instances: ['--servers <count>', 'servers'],
      cores: ['--cores <count>', 'virtual CPUs of all servers'],
      ram: ['--ram <MiB>', 'memory of all servers'],
      key_pairs: ['--key-pairs <count>', 'key pairs of each user'],
      server_groups: ['--server-groups <count>', 'server groups'],
    },
  },
  {
    service: 'volume',
    ...quotaSets(callVolume, '/os-quota-sets', '?usage=true', 'quota_set'),
    resources: {
      volumes: ['--volumes <count>', 'volumes'],
      snapshots: ['--snapshots <count>', 'snapshots of volumes'],
      gigabytes: ['--gigabytes <GiB>', 'size of all volumes and snapshots'],
      backups: ['--backups <count>', 'backups of volumes'],
      backup_gigabytes: ['--backup-gigabytes <GiB>', 'size of all backups'],
    },
  },
  {
    service: 'network',
    ...quotaSets(callNetwork, '/quotas', '/details', 'quota'),
    resources: {
      network: ['--networks <count>', 'networks'],
      subnet: ['--subnets <count>', 'subnets'],
      port: ['--ports <count>', 'ports'],
      router: ['--routers <count>', 'routers'],
      floatingip: ['--floating-ips <count>', 'floating IPs'],
      security_group: ['--security-groups <count>', 'security groups'],
      security_group_rule: ['--security-group-rules <count>', 'rules of all security groups'],
      subnetpool: ['--subnet-pools <count>', 'subnet pools'],
    },
  },
  {
    service: 'image',
    ...imageCalls,
    resources: {
      image_count_total: ['--images <count>', 'images, with snapshots of servers'],
      image_size_total: ['--image-size <MiB>', 'size of all images in MiB'],
    },
  },
  {
    service: 'object',
    ...objectCalls,
    resources: { object_bytes: ['--object-bytes <size>', 'bytes of all objects, with backups of volumes'] },
  },
];
