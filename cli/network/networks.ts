/** Networks and their subnets, for the commands that name one. */
import { ShoalError } from '../../proto/error.ts';
import type { Client } from '../client.ts';
import { idColumn, type Kind, nameColumn } from '../resource/kind.ts';
import { neutronCollection, type Owned } from './neutron.ts';

export interface Subnet extends Owned {
  readonly name: string;
  readonly network_id: string;
  readonly cidr: string;
}

export interface Network extends Owned {
  readonly name: string;
  readonly shared: boolean;
  readonly 'router:external': boolean;
  readonly is_default: boolean;
  readonly subnets: readonly string[];
  /** Added here: the ranges of the subnets that the user may see. */
  readonly cidrs?: readonly string[];
}

export const subnets = neutronCollection<Subnet>('subnet');
const rows = neutronCollection<Network>('network');

const withCidrs = async (api: Client, found: readonly Network[]): Promise<Network[]> => {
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
  async list(api) {
    const isUsable = (row: Network): boolean =>
      row.project_id === api.projectId || row.shared || row['router:external'];
    return withCidrs(api, (await rows.query(api)).filter(isUsable));
  },
  listAllProjects: async (api) => withCidrs(api, await rows.query(api)),
  show: async (api, id) => (await withCidrs(api, [await rows.show(api, id)]))[0] as Network,
} satisfies Kind<Network>;

/** The default external network, or the only one. Undefined if there is none; throws if the user must choose. */
export const defaultExternalNetwork = async (api: Client): Promise<Network | undefined> => {
  const external = await rows.query(api, { 'router:external': 'true' });
  const chosen = external.find(({ is_default }) => is_default);
  if (chosen || external.length < 2) return chosen ?? external[0];
  const names = external.map(({ id, name }) => name || id).join(', ');
  throw new ShoalError(
    'CONFLICT',
    `Cannot choose an external network, because none is the default. Name one of: ${names}`,
  );
};

/** The first 10.N.0.0/24 that overlaps nothing that the project can use, so that one router can join all its networks. */
export const freeCidr = async (api: Client): Promise<string> => {
  const { default: ipaddr } = await import('ipaddr.js');
  const taken = (await networks.list(api))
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
  const mode = cidr.endsWith('/64') ? 'slaac' : 'dhcpv6-stateful';
  return subnets.create(api, {
    name: `${network.name.slice(0, 250)}-v${isV6 ? 6 : 4}`,
    network_id: network.id,
    cidr,
    dns_nameservers: dns?.filter((address) => address.includes(':') === isV6),
    ...(isV6 ? { ip_version: 6, ipv6_ra_mode: mode, ipv6_address_mode: mode } : { ip_version: 4 }),
  });
};
