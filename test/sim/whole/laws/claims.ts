import type { Cloud } from '../cloud.ts';
import { admin } from '../site.ts';
import { compute } from '../tenants.ts';

/** For how many servers the hosts hold capacity. Later microversions do not show it. */
export const claimCount = async ({ site }: Cloud): Promise<number | undefined> => {
  const headers = { 'openstack-api-version': 'compute 2.87' };
  const { json } = await site.call(admin, 'GET', `${compute}/os-hypervisors/statistics`, undefined, {
    headers,
  });
  return json?.hypervisor_statistics?.running_vms;
};
