/** What Compute would refuse only after the disks were sent, which may take hours. It still has the last word. */
import { ShoalError } from '../error.ts';
import { mebibytesText } from '../size-text.ts';
import type { Client } from './client.ts';
import type { FlavorChoice } from './flavor.ts';
import { quoted } from './machine.ts';

/** Throws BAD_REQUEST. An admin's `ZONE:HOST` is left to Compute. */
export const checkZone = async (api: Client, zone: string | undefined): Promise<void> => {
  if (!zone || zone.includes(':')) return;
  const { availabilityZoneInfo } = await api.compute.call('GET /os-availability-zone');
  const names = availabilityZoneInfo.map(({ zoneName }) => zoneName);
  if (!names.includes(zone))
    throw new ShoalError(
      'BAD_REQUEST',
      `Cannot use the zone ${quoted(zone)}. The zones are: ${names.join(', ')}`,
    );
};

/** Throws FORBIDDEN, as Compute does. */
export const checkQuota = async (api: Client, { vcpus, ram }: FlavorChoice): Promise<void> => {
  const { absolute } = (await api.compute.call('GET /limits')).limits;
  const quotas = [
    ['instances', 1, absolute.totalInstancesUsed, absolute.maxTotalInstances],
    ['cores', vcpus, absolute.totalCoresUsed, absolute.maxTotalCores],
    ['ram', ram, absolute.totalRAMUsed, absolute.maxTotalRAMSize],
  ] as const;
  for (const [name, needed, used, limit] of quotas)
    if (limit >= 0 && used + needed > limit)
      throw new ShoalError(
        'FORBIDDEN',
        `Quota exceeded for ${name}: the server needs ${needed}, and the project uses ${used} of ${name === 'ram' ? mebibytesText(limit) : limit}`,
      );
};
