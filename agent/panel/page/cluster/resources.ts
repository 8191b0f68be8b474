/** The three things that a host can run out of. */
import type { Host } from '../../../../proto/rest/cluster/host.ts';
import { bytes, count, mebibytes } from '../ui/format.ts';

export interface Resource {
  readonly title: string;
  used(host: Host): number;
  total(host: Host): number;
  format(value: number): string;
}

export const computeResources: readonly Resource[] = [
  {
    title: 'vCPUs',
    used: ({ vitals }) => vitals?.vcpusClaimed ?? 0,
    total: ({ vitals }) => vitals?.vcpusTotal ?? 0,
    format: count,
  },
  {
    title: 'Memory',
    used: ({ vitals }) => vitals?.memoryClaimedMiB ?? 0,
    total: ({ vitals }) => vitals?.memoryTotalMiB ?? 0,
    format: mebibytes,
  },
];

export const resources: readonly Resource[] = [
  ...computeResources,
  {
    title: 'Storage',
    used: ({ vitals }) => vitals?.storageUsedBytes ?? 0,
    total: ({ capacityBytes }) => capacityBytes,
    format: bytes,
  },
];
