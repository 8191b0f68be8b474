/** What the cluster runs out of first. */
import type { Host } from '../../../../proto/rest/cluster/host.ts';
import { usableStorage } from '../../../../proto/usable-storage.ts';
import { all, neutron } from '../api.ts';
import { isUp } from '../cluster/host.ts';
import { totalOf } from '../cluster/resources.ts';
import type { Network } from '../networks/network.ts';
import { poolUsage } from '../networks/pool-usage.ts';
import { bytes, count, gibibytes, mebibytes, nameOf } from '../ui/format.ts';
import { type Children, html } from '../ui/html.ts';
import { useLive } from '../ui/live.ts';
import { card, failure, link, usageBar } from '../ui/parts.ts';

const shownMax = 4;

interface Supply {
  readonly title: string;
  readonly path: readonly string[];
  readonly used: number;
  readonly total: number;
  format(value: number): string;
}

const addressesOn = async (network: Network, hosts: readonly Host[]): Promise<Supply> => {
  const { subnets, ports } = await all({
    subnets: neutron.list('GET /subnets', { query: { network_id: network.id, ip_version: 4 } }),
    ports: neutron.list('GET /ports', { query: { network_id: network.id } }),
  });
  const pools = subnets.map((subnet) => poolUsage(subnet, ports, hosts));
  return {
    title: `Addresses on ${nameOf(network)}`,
    path: ['networks', network.id],
    used: pools.reduce((sum, { used }) => sum + used, 0),
    total: pools.reduce((sum, { total }) => sum + total, 0),
    format: count,
  };
};

const loadAddresses = async (hosts: readonly Host[]): Promise<Supply[]> =>
  Promise.all(
    (await neutron.list('GET /networks', { query: { 'router:external': true } })).map((network) =>
      addressesOn(network, hosts),
    ),
  );

const allotments = [
  ['Memory for servers', 'memoryClaimedMiB', 'memoryTotalMiB', mebibytes],
  ['vCPUs', 'vcpusClaimed', 'vcpusTotal', count],
  ['Local disks', 'diskClaimedGiB', 'diskTotalGiB', gibibytes],
] as const;

const hostSupplies = (hosts: readonly Host[], replicas: number): Supply[] => {
  const { usedBytes, totalBytes } = usableStorage(hosts, replicas);
  const open = hosts.filter(
    (host) => isUp(host) && host.state !== 'draining' && !host.maintenance && !host.vitals?.computeRefusal,
  );
  return [
    { title: 'Storage', path: ['hosts'], used: usedBytes, total: totalBytes, format: bytes },
    ...allotments.map(([title, used, total, format]) => ({
      title,
      path: ['hosts'],
      used: totalOf(open, used),
      total: totalOf(open, total),
      format,
    })),
  ];
};

const supplyLine = ({ title, path, used, total, format }: Supply): Children => html`<div class="supply">
  ${link(title, ...path)}<small>${format(Math.max(0, total - used))} of ${format(total)} free</small>
  ${usageBar(title, used, total)}
</div>`;

export const RunningOut = ({
  hosts,
  replicas,
}: {
  readonly hosts: readonly Host[];
  readonly replicas: number;
}): Children => {
  const { value: addresses = [], error } = useLive(() => loadAddresses(hosts), { periodMs: 30_000 });
  const fullest = [...hostSupplies(hosts, replicas), ...addresses]
    .filter(({ total }) => total > 0)
    .sort((a, b) => b.used / b.total - a.used / a.total)
    .slice(0, shownMax);
  return card(
    'Closest to running out',
    html`<div class="stack tight">${failure(error)}${fullest.map(supplyLine)}</div>`,
  );
};
