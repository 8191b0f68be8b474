/** Networks and their subnets, for the commands that name one. */

import { isTrusted, neutron, rangeFields, usableNetworks } from '../../proto/client/network.ts';
import { ShoalError } from '../../proto/error.ts';
import type { Network, Subnet } from '../../proto/rest/network/answers.ts';
import type { Client } from '../client.ts';
import { idColumn, type Kind, nameColumn } from '../resource/kind.ts';

/** With the ranges of the subnets that the user may see. */
type Row = Network & { readonly cidrs?: readonly string[] };

const { network: rows, subnet: subnets } = neutron;

const withCidrs = async (api: Client, found: readonly Network[]): Promise<Row[]> => {
  const all = await subnets.query(api, { network_id: found.length === 1 ? found[0]?.id : undefined });
  const byNetwork = Map.groupBy(all, ({ network_id }) => network_id);
  return found.map((row) => ({ ...row, cidrs: (byNetwork.get(row.id) ?? []).map(({ cidr }) => cidr) }));
};

const accessOf = (row: Network): string =>
  [row['router:external'] && 'external', row.shared && 'shared'].filter(Boolean).join(', ') || 'private';

export const networks = {
  ...rows,
  noun: 'network',
  columns: [
    idColumn,
    nameColumn,
    { title: 'ACCESS', value: accessOf },
    { title: 'SUBNETS', value: (row) => row.cidrs?.join(', ') },
  ],
  isPreferred: (row) => isTrusted(row),
  list: async (api) => withCidrs(api, await usableNetworks(api)),
  listAllProjects: async (api) => withCidrs(api, await rows.query(api)),
  show: async (api, id) => (await withCidrs(api, [await rows.show(api, id)]))[0] as Row,
} satisfies Kind<Row>;

/** The first 10.N.0.0/24 that overlaps nothing that the project can use, so that one router can join all its networks. */
export const freeCidr = async (api: Client): Promise<string> => {
  const { default: ipaddr } = await import('ipaddr.js');
  const taken = (await networks.list(api))
    .filter((row) => isTrusted(row, 'access_as_shared'))
    .flatMap(({ cidrs = [] }) => cidrs.filter((cidr) => !cidr.includes(':')))
    .map((cidr) => ipaddr.IPv4.parseCIDR(cidr));
  for (let n = 1; n < 256; n += 1) {
    const start = new ipaddr.IPv4([10, n, 0, 0]);
    if (!taken.some(([address, bits]) => start.match(address, Math.min(bits, 24)))) return `${start}/24`;
  }
  throw new ShoalError('CONFLICT', 'Cannot find a free range in 10.0.0.0/8. Give one with --subnet');
};

export const addSubnet = (
  api: Client,
  network: Network,
  cidr: string,
  dns?: readonly string[],
): Promise<Subnet> => {
  const isV6 = cidr.includes(':');
  return subnets.create(api, {
    name: `${network.name.slice(0, 250)}-v${isV6 ? 6 : 4}`,
    network_id: network.id,
    project_id: api.isAdmin ? network.project_id : undefined,
    ...rangeFields(cidr),
    dns_nameservers: dns?.filter((address) => address.includes(':') === isV6),
  });
};
