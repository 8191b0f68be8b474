/** What a project is also held to, beside the quotas that `shoal quota set` has options for. */
import { type Quota, quotaCalls } from '../../proto/client/quotas.ts';
import { customDisksHeader } from '../../proto/custom-size.ts';
import { hasCode } from '../../proto/error.ts';
import type { Client } from '../client.ts';

interface QuotaRow {
  readonly service: string;
  readonly resource: string;
  readonly meaning: string;
  readonly limit: number;
  readonly in_use: number;
}

const rowOf = (service: string, resource: string, meaning: string, { limit, used }: Quota): QuotaRow => ({
  service,
  resource,
  meaning,
  limit,
  in_use: used,
});

const diskRows = async (api: Client, projectId: string): Promise<QuotaRow[]> => {
  const [volume, { headers, body }] = await Promise.all([
    quotaCalls.volume.read(api, projectId),
    api.compute.send('GET /os-quota-sets/:projectId/detail', { projectId }),
  ]);
  await body?.cancel();
  // An older host does not send it.
  const used = headers.get(customDisksHeader);
  const custom = { limit: volume.gigabytes?.limit ?? -1, used: Number(used) };
  const meaning = 'root disks of custom sizes in GiB, held to --gigabytes on their own';
  const perType = Object.entries(volume).flatMap(([name, quota]) => {
    const [, what, type] = /^(volumes|snapshots|gigabytes)_(.+)$/.exec(name) ?? [];
    return type && quota.limit >= 0 ? rowOf('volume', name, `${what} of the type ${type}`, quota) : [];
  });
  const largest = volume.per_volume_gigabytes;
  return [
    ...(used === null ? [] : [rowOf('compute', 'custom_disk_gigabytes', meaning, custom)]),
    ...perType,
    ...(largest && largest.limit >= 0
      ? [rowOf('volume', 'per_volume_gigabytes', 'size of one volume', largest)]
      : []),
  ];
};

const balancerRows = async ({ loadBalancer }: Client, id: string): Promise<QuotaRow[]> => {
  const query = { project_id: id };
  const [{ quota }, listeners, pools] = await Promise.all([
    loadBalancer.call('GET /quotas/:id', { id }),
    loadBalancer.list('GET /listeners', { query }),
    loadBalancer.list('GET /pools', { query }),
  ]);
  const counts = [
    ['listener', 'listeners', listeners.length],
    ['pool', 'pools', pools.length],
    ['member', 'members', pools.flatMap(({ members }) => members).length],
    ['healthmonitor', 'health monitors', pools.filter(({ healthmonitor_id }) => healthmonitor_id).length],
  ] as const;
  return counts.map(([name, what, used]) =>
    rowOf('loadBalancer', name, `${what} of all load balancers`, { limit: quota[name], used }),
  );
};

/** Swift's quotas on the number of objects and for one storage policy, where they are set. */
const objectRows = async ({ object }: Client, projectId: string): Promise<QuotaRow[]> => {
  const { headers } = await object.send('HEAD /:account', { account: `AUTH_${projectId}` });
  return [...headers].flatMap(([name, limit]) => {
    const [, unit, policy] = /^x-account-quota-(bytes|count)(?:-policy-(.+))?$/.exec(name) ?? [];
    if (!unit || (unit === 'bytes' && !policy)) return [];
    const prefix = policy ? `x-account-storage-policy-${policy}` : 'x-account';
    const used = Number(headers.get(`${prefix}-${unit === 'bytes' ? 'bytes-used' : 'object-count'}`));
    const meaning = `${unit === 'bytes' ? 'bytes of finished objects' : 'objects'}${policy ? ` of the policy ${policy}` : ''}`;
    return rowOf('object', `object_${unit}${policy ? `_${policy}` : ''}`, meaning, {
      limit: Number(limit),
      used,
    });
  });
};

export const otherQuotas = async (api: Client, projectId: string): Promise<QuotaRow[]> => [
  ...(await diskRows(api, projectId)),
  ...(await objectRows(api, projectId)),
  // As in `quotaCalls`, an older host or credential has no load balancers.
  ...(await balancerRows(api, projectId).catch((thrown: unknown) => {
    if (!hasCode(thrown, 'NOT_FOUND', 'NOT_AUTHENTICATED')) throw thrown;
    return [];
  })),
];
