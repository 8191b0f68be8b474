/** A project's quotas and usage, gathered from the APIs that have them. */
import { setImageLimits } from '../../../../proto/rest/image-limits.ts';
import { all, cinder, compute, glance, keystone, neutron, path, swift } from '../api.ts';
import { accountPath } from '../objects/bucket.ts';
import type { Field, Values } from '../ui/field.ts';
import { openForm } from '../ui/form.ts';
import { bytes, count, gibibytes, mebibytes } from '../ui/format.ts';
import { type Children, html } from '../ui/html.ts';
import { link, tile, usageBar } from '../ui/parts.ts';

interface Quota {
  readonly api: 'compute' | 'volume' | 'network' | 'image' | 'object';
  readonly name: string;
  readonly label: string;
  /** The page that lists what it counts. */
  readonly page: string;
  readonly unit?: 'MiB' | 'GiB' | 'bytes';
}

const quotas: readonly Quota[] = [
  { api: 'compute', name: 'instances', label: 'Servers', page: 'servers' },
  { api: 'compute', name: 'cores', label: 'vCPUs', page: 'servers' },
  { api: 'compute', name: 'ram', label: 'Memory', page: 'servers', unit: 'MiB' },
  { api: 'network', name: 'floatingip', label: 'Floating IPs', page: 'floating-ips' },
  { api: 'volume', name: 'volumes', label: 'Volumes', page: 'volumes' },
  { api: 'volume', name: 'gigabytes', label: 'Volume storage', page: 'volumes', unit: 'GiB' },
  { api: 'volume', name: 'snapshots', label: 'Volume snapshots', page: 'snapshots' },
  { api: 'image', name: 'image_count_total', label: 'Images', page: 'images' },
  { api: 'image', name: 'image_size_total', label: 'Image storage', page: 'images', unit: 'MiB' },
  { api: 'object', name: 'bytes', label: 'Object storage', page: 'objects', unit: 'bytes' },
  { api: 'network', name: 'network', label: 'Networks', page: 'networks' },
  { api: 'network', name: 'router', label: 'Routers', page: 'routers' },
  { api: 'network', name: 'port', label: 'Ports', page: 'networks' },
  { api: 'network', name: 'security_group', label: 'Security groups', page: 'security-groups' },
  { api: 'network', name: 'subnetpool', label: 'Subnet pools', page: 'networks' },
];

export interface Usage extends Quota {
  readonly used: number;
  /** -1 if there is none. */
  readonly limit: number;
}

type Details = Readonly<
  Record<
    string,
    { readonly limit: number; readonly in_use?: number; readonly used?: number; readonly usage?: number }
  >
>;

const objectDetails = async (projectId: string): Promise<Details> => {
  const { headers } = await swift.call('HEAD', accountPath(projectId));
  const limit = headers.get('x-account-quota-bytes') ?? headers.get('x-account-meta-quota-bytes') ?? -1;
  return { bytes: { used: Number(headers.get('x-account-bytes-used')), limit: Number(limit) } };
};

export const loadUsage = async (projectId: string): Promise<Usage[]> => {
  const details = await all({
    compute: compute.get<Details>(path`/os-quota-sets/${projectId}/detail`, 'quota_set'),
    volume: cinder.get<Details>(path`/os-quota-sets/${projectId}`, 'quota_set', { usage: true }),
    network: neutron.get<Details>(path`/quotas/${projectId}/details`, 'quota'),
    image: glance.get<Details>('/info/usage', 'usage', { project_id: projectId }),
    object: objectDetails(projectId),
  });
  return quotas.map((quota) => {
    const { limit = -1, usage = 0, in_use = usage, used = in_use } = details[quota.api][quota.name] ?? {};
    return { ...quota, used, limit };
  });
};

const formats = { MiB: mebibytes, GiB: gibibytes, bytes };

export const usageTiles = (usage: readonly Usage[], hasLinks: boolean): Children =>
  html`<div class="tiles">${usage.map(({ label, page, unit, used, limit }) => {
    const format = unit ? formats[unit] : count;
    return tile(
      hasLinks ? link(label, page) : label,
      html`${format(used)} <small>${limit < 0 ? 'no limit' : `of ${format(limit)}`}</small>`,
      usageBar(label, used, limit),
    );
  })}</div>`;

const callKeystone: Parameters<typeof setImageLimits>[0] = async (method, path, options) =>
  (await keystone.call(method, path, options)).json();

const save = async (projectId: string, usage: readonly Usage[], values: Values<string>): Promise<void> => {
  const limits = usage.map((each) => ({ ...each, wanted: Number(values[each.name] || -1) }));
  const byApi = Map.groupBy(
    limits.filter(({ limit, wanted }) => limit !== wanted),
    ({ api }) => api,
  );
  for (const [api, some] of byApi) {
    const changes = Object.fromEntries(some.map(({ name, wanted }) => [name, wanted]));
    if (api === 'network') await neutron.put(path`/quotas/${projectId}`, { quota: changes });
    else if (api === 'image') await setImageLimits(callKeystone, projectId, changes);
    else if (api === 'object')
      await swift.call('POST', accountPath(projectId), {
        headers: { 'x-account-quota-bytes': values.bytes ?? '' },
      });
    else
      await (api === 'compute' ? compute : cinder).put(path`/os-quota-sets/${projectId}`, {
        quota_set: changes,
      });
  }
};

export const openQuotaForm = async (projectId: string, projectName: string): Promise<void> => {
  const usage = await loadUsage(projectId);
  openForm(`Quotas of ${projectName}`, {
    intro: 'Leave a field empty for no limit.',
    isCompact: true,
    fields: usage.map(
      ({ name, label, unit, limit }): Field => ({
        name,
        label: unit ? `${label} in ${unit}` : label,
        type: 'number',
        value: limit < 0 ? '' : limit,
        isOptional: true,
        attributes: { placeholder: 'No limit' },
      }),
    ),
    submitLabel: 'Save',
    submit: (values) => save(projectId, usage, values),
  });
};
