/** The three things that a host can run out of: what it uses now, and what its servers may use. */
import type { Host } from '../../../../proto/rest/cluster/host.ts';
import { usableStorage } from '../../../../proto/usable-storage.ts';
import type { UsageById } from '../live-usage.ts';
import { bytes, count, mebibytes, none, percent, plural } from '../ui/format.ts';
import { type Children, html } from '../ui/html.ts';
import { bar, tile, usageBar } from '../ui/parts.ts';
import { isUp } from './host.ts';

interface Reading {
  /** From 0 to 1. NaN if no host has measured it. */
  readonly share: number;
  readonly used: string;
  readonly allotted?: string;
}

export interface Resource {
  readonly title: string;
  /** Of these hosts together. */
  read(hosts: readonly Host[], usage: UsageById<'hosts'>): Reading;
}

type Vital =
  | 'vcpusClaimed'
  | 'vcpusTotal'
  | 'memoryClaimedMiB'
  | 'memoryTotalMiB'
  | 'diskClaimedGiB'
  | 'diskTotalGiB'
  | 'storageUsedBytes';

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

export const totalOf = (hosts: readonly Host[], vital: Vital): number =>
  sum(hosts.map(({ vitals }) => vitals?.[vital] ?? 0));

const cpu: Resource = {
  title: 'CPU',
  read(hosts, usage) {
    const percents = hosts.flatMap(({ hostId }) => usage.get(hostId)?.cpuPercent ?? []);
    const mean = sum(percents) / percents.length;
    return {
      share: mean / 100,
      used: `${percent(mean)} busy`,
      allotted: `${count(totalOf(hosts, 'vcpusClaimed'))} of ${plural(totalOf(hosts, 'vcpusTotal'), 'vCPU')} allotted`,
    };
  },
};

const memory: Resource = {
  title: 'Memory',
  read(hosts, usage) {
    const known = hosts.flatMap(({ hostId }) => usage.get(hostId) ?? []).filter((each) => each.memoryBytes);
    const usedBytes = sum(known.map((each) => each.memoryBytes ?? 0));
    return {
      share: usedBytes / sum(known.map((each) => each.memoryTotalBytes)),
      used: `${bytes(usedBytes)} used`,
      allotted: `${mebibytes(totalOf(hosts, 'memoryClaimedMiB'))} of ${mebibytes(totalOf(hosts, 'memoryTotalMiB'))} allotted`,
    };
  },
};

const storage: Resource = {
  title: 'Storage',
  read(hosts) {
    const [used, total] = [totalOf(hosts, 'storageUsedBytes'), sum(hosts.map((host) => host.capacityBytes))];
    return { share: used / (total || 1), used: `${bytes(used)} of ${bytes(total)}` };
  },
};

export const resources: readonly Resource[] = [cpu, memory, storage];

export const resourceMeter = ({ title, read }: Resource, host: Host, usage: UsageById<'hosts'>): Children => {
  const { share, used, allotted } = read([host], usage);
  return html`<div class="meter">
    ${share >= 0 && html`${usageBar(title, share, 1)}<small>${used}</small>`}${allotted && html`<small>${allotted}</small>`}
  </div>`;
};

const storageTile = (hosts: readonly Host[], replicas: number): Children => {
  const { usedBytes, totalBytes } = usableStorage(hosts, replicas);
  return tile(
    'Usable storage',
    html`${bytes(totalBytes)} <small>with ${plural(replicas, 'replica')}</small>`,
    [
      usageBar('Storage in use', usedBytes, totalBytes),
      html`<small>${bytes(usedBytes)} used, ${bytes(Math.max(0, totalBytes - usedBytes))} free</small>`,
    ],
  );
};

export const clusterTiles = (
  hosts: readonly Host[],
  replicas: number,
  usage: UsageById<'hosts'>,
): Children => {
  const up = hosts.filter(isUp);
  const resourceTile = ({ title, read }: Resource): Children => {
    const { share, used, allotted } = read(up, usage);
    return tile(title, share >= 0 ? used : none, [
      usageBar(title, share, 1),
      html`<small>${allotted}</small>`,
    ]);
  };
  return html`<div class="tiles">
    ${tile('Hosts up', html`${up.length} <small>of ${hosts.length}</small>`, bar('Hosts up', up.length / hosts.length, up.length < hosts.length ? 'warning' : 'good'))}
    ${[cpu, memory].map(resourceTile)}
    ${storageTile(hosts, replicas)}
  </div>`;
};
