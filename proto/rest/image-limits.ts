/** Glance's quotas are limits in Keystone. Setting one takes several calls, which the CLI and the panel share. */
import type { Method } from './route.ts';

/** The size is in MiB. */
export const imageLimitNames: readonly string[] = ['image_count_total', 'image_size_total'];

/** A JSON call below Keystone's `/v3`. */
type CallIdentity = <Answer>(
  method: Method,
  path: string,
  options: { readonly json?: unknown; readonly query?: Record<string, string> },
) => Promise<Answer>;

interface Limit {
  readonly id: string;
  readonly resource_name: string;
  readonly region_id: string | null;
}

const findLimits = async (call: CallIdentity, projectId: string) => {
  const { services } = await call<{ services: { id: string; name: string }[] }>('GET', '/services', {
    query: { type: 'image' },
  });
  // The built-in service comes before those that operators added.
  const service_id = services[0]?.id ?? '';
  const query = { service_id, project_id: projectId };
  const { limits } = await call<{ limits: Limit[] }>('GET', '/limits', { query });
  return { service_id, limits };
};

/** -1 is unlimited. A limit that is not registered yet is registered as unlimited for everyone else. */
export const setImageLimits = async (
  call: CallIdentity,
  projectId: string,
  wanted: Readonly<Record<string, number>>,
): Promise<void> => {
  const { service_id, limits } = await findLimits(call, projectId);
  const { registered_limits: registered } = await call<{ registered_limits: Limit[] }>(
    'GET',
    '/registered_limits',
    { query: { service_id } },
  );
  for (const [resource_name, resource_limit] of Object.entries(wanted)) {
    const regions = registered
      .filter((one) => one.resource_name === resource_name)
      .map((one) => one.region_id);
    if (regions.length === 0) {
      const json = { registered_limits: [{ service_id, resource_name, default_limit: -1 }] };
      await call('POST', '/registered_limits', { json });
      regions.push(null);
    }
    for (const region_id of regions) {
      const own = limits.find((one) => one.resource_name === resource_name && one.region_id === region_id);
      const limit = { service_id, region_id, resource_name, resource_limit, project_id: projectId };
      await (own
        ? call('PATCH', `/limits/${own.id}`, { json: { limit: { resource_limit } } })
        : call('POST', '/limits', { json: { limits: [limit] } }));
    }
  }
};

/** The registered defaults apply again. */
export const resetImageLimits = async (call: CallIdentity, projectId: string): Promise<void> => {
  for (const { id } of (await findLimits(call, projectId)).limits) await call('DELETE', `/limits/${id}`, {});
};
