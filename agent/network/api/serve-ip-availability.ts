/** How many addresses each network and subnet has, and how many are in use. For administrators. */

import { availabilityFilters } from '../../../proto/rest/network/queries.ts';
import { networkRoutes as routes } from '../../../proto/rest/network.ts';
import { mapLimit } from '../../base/map-limit.ts';
import { countClaimed } from '../address/allocator.ts';
import { parseCidr, parseIp } from '../address/ip.ts';
import { invalidInput } from '../errors.ts';
import { networks, subnetsOf } from '../model/collections.ts';
import type { NetworkRecord, SubnetRecord } from '../records.ts';
import type { Reader } from '../store/port.ts';
import type { Serve } from './context.ts';
import { listPage, pickFields } from './list-dialect.ts';

const parallelReads = 32;
const sum = (counts: readonly bigint[]): bigint => counts.reduce((a, b) => a + b, 0n);

/** Written with all its digits: an IPv6 subnet has more addresses than a double can count. */
const exact = (count: bigint): number => JSON.rawJSON(String(count)) as unknown as number;

/** As in Neutron, a subnet without allocation pools counts its whole range. */
const sizeOf = ({ cidr, allocationPools }: SubnetRecord): bigint => {
  const { first, last } = parseCidr(cidr);
  return allocationPools.length === 0
    ? last - first + 1n
    : sum(allocationPools.map(({ start, end }) => parseIp(end).first - parseIp(start).first + 1n));
};

const availabilityOf = async (reader: Reader, network: NetworkRecord, subnets: readonly SubnetRecord[]) => {
  const counted = await mapLimit(subnets, parallelReads, async (subnet) => ({
    subnet_id: subnet.id,
    subnet_name: subnet.name,
    cidr: subnet.cidr,
    ip_version: subnet.ipVersion,
    total_ips: exact(sizeOf(subnet)),
    used_ips: await countClaimed(reader, subnet.id),
  }));
  return {
    network_id: network.id,
    network_name: network.name,
    project_id: network.projectId,
    tenant_id: network.projectId,
    total_ips: exact(sum(subnets.map(sizeOf))),
    used_ips: counted.reduce((used, subnet) => used + subnet.used_ips, 0),
    subnet_ip_availability: counted,
  };
};
type Shown = Awaited<ReturnType<typeof availabilityOf>>;

export const serveIpAvailability = (serve: Serve): void => {
  serve(routes.showIpAvailability, async ({ store, id, query }) => {
    const reader = store.reader();
    const network = await networks.require(reader, id);
    const shown = await availabilityOf(reader, network, await subnetsOf(reader, network));
    return { body: { network_ip_availability: pickFields(shown, query) as Shown } };
  });
  serve(routes.listIpAvailabilities, async (call) => {
    const reader = call.store.reader();
    const versions = call.query.getAll('ip_version');
    const wrong = versions.find((version) => version !== '4' && version !== '6');
    if (wrong !== undefined) throw invalidInput(`ip_version is 4 or 6, got '${wrong}'`);
    const rows = await mapLimit(await networks.all(reader), parallelReads, async (network) => {
      const subnets = (await subnetsOf(reader, network)).filter(
        ({ ipVersion }) => versions.length === 0 || versions.includes(String(ipVersion)),
      );
      const ip_version = subnets.map(({ ipVersion }) => ipVersion);
      return { ...(await availabilityOf(reader, network, subnets)), id: network.id, ip_version };
    });
    const { items, links } = listPage(rows, Object.keys(availabilityFilters), call);
    const shown = items.map(({ id: _id, ip_version: _versions, ...fields }) => fields);
    return { body: { network_ip_availabilities: shown, network_ip_availabilities_links: links } as never };
  });
};
