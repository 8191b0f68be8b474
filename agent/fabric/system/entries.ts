/** Makes the addresses, routes, neighbors, rules and forwarding entries of a namespace match a plan. */

import { run } from '../../base/command.ts';
import { type EntryKind, type NamespacePlan, type NextHop, routeEntry } from '../plan/namespace-plan.ts';
import { asCidr, defaultRoute } from '../spec/addresses.ts';
import type { KernelLink } from '../spec/kernel-link.ts';
import type { Check } from './checks.ts';
import { inside, type Namespace, runBatch } from './command.ts';

/** The fields that are used of iproute2's JSON rows; each listing has some of them. */
interface Row extends KernelLink, NextHop {
  readonly dst: string;
  readonly table?: string;
  readonly nexthops?: readonly NextHop[];
  readonly metrics?: readonly { readonly mtu?: number }[];
  /** Only IPv6 routes have a preference. */
  readonly pref?: string;
  readonly lladdr: string;
  readonly iif?: string;
  readonly fwmark?: string;
  readonly src?: string;
  readonly mac: string;
  readonly port?: number;
}

interface EntryType {
  readonly program: string;
  readonly list: string;
  /** A row as plans write it; nothing for the kernel's own rows. */
  read(row: Row): string | string[];
  add(entry: string, plan: NamespacePlan): string | string[];
  readonly remove: string;
}

const rule = (program: string): EntryType => ({
  program,
  list: 'rule show',
  read({ iif, fwmark, src, table }) {
    if (fwmark) return `fwmark ${Number(fwmark)} table ${table}`;
    if (iif) return `iif ${iif} table ${table}`;
    return src === 'all' ? [] : `from ${src} table ${table}`;
  },
  // A mark picks some of the packets that another rule matches too.
  add: (entry) => `rule add ${entry} priority ${entry.startsWith('fwmark') ? 1 : 2}`,
  remove: 'rule delete',
});

/**
 * A floating IP may come from another host, so its neighbors need a gratuitous ARP. The kernel sends one for each
 * address of a link when the link's MAC address is set.
 */
export const announceProxy = (address: string, dev: string, macAddress: string | undefined): string[] => [
  `address add ${address}/32 dev ${dev}`,
  `link set dev ${dev} address ${macAddress}`,
  `address delete ${address}/32 dev ${dev}`,
];

const addProxy = (entry: string, plan: NamespacePlan): string[] => {
  const [address = '', , dev = ''] = entry.split(' ');
  return [
    `ntable change name arp_cache dev ${dev} proxy_delay 0`,
    ...announceProxy(address, dev, plan.links.find(({ name }) => name === dev)?.macAddress),
    `neighbor replace proxy ${entry}`,
  ];
};

/** An announcement also removes the link's permanent neighbors, which are applied afterwards. */
const addAddress = (entry: string, { links }: NamespacePlan): string[] => {
  const link = links.find(({ name, announces }) => announces && entry.endsWith(` dev ${name}`));
  return [
    `address replace ${entry}`,
    ...(link ? [`link set dev ${link.name} address ${link.macAddress}`] : []),
  ];
};

/** In the order in which they are applied: a change of address can remove routes and neighbors. */
const types: Record<EntryKind, EntryType> = {
  address: {
    program: 'ip',
    list: 'address show',
    read: ({ ifname, addr_info = [] }) =>
      ifname === 'lo' ? [] : addr_info.map(({ local, prefixlen }) => `${local}/${prefixlen} dev ${ifname}`),
    add: addAddress,
    remove: 'address delete',
  },
  route: {
    program: 'ip',
    list: 'route show table all proto static',
    read: (row) =>
      routeEntry(
        row.dst === 'default' ? defaultRoute[row.pref ? 6 : 4] : asCidr(row.dst),
        row.nexthops ?? [row],
        row.table,
        row.metrics?.[0]?.mtu,
      ),
    add: (entry) => `route replace ${entry}`,
    remove: 'route delete',
  },
  neighbor: {
    program: 'ip',
    list: 'neighbor show nud permanent',
    read: (row) => `${row.dst} lladdr ${row.lladdr} dev ${row.dev}`,
    add: (entry) => `neighbor replace ${entry} nud permanent`,
    remove: 'neighbor delete',
  },
  proxy: {
    program: 'ip',
    list: 'neighbor show proxy',
    read: (row) => `${row.dst} dev ${row.dev}`,
    add: addProxy,
    remove: 'neighbor delete proxy',
  },
  rule4: rule('ip -4'),
  rule6: rule('ip -6'),
  fdb: {
    program: 'bridge',
    list: 'fdb show',
    read({ mac, ifname, dst, port, flags }) {
      if (dst) return `${mac} dev ${ifname} self dst ${dst}${port ? ` port ${port}` : ''}`;
      return flags.includes('sticky') ? `${mac} dev ${ifname} master static sticky` : [];
    },
    add: (entry) => `fdb ${entry.includes(' self ') ? 'append' : 'replace'} ${entry}`,
    remove: 'fdb delete',
  },
};

const missingCommands = (plan: NamespacePlan, kind: EntryKind, listing: string): string[] => {
  const type = types[kind];
  const rows: Row[] = JSON.parse(listing);
  const [found, wanted] = [new Set(rows.flatMap(type.read)), new Set(plan.entries[kind])];
  return [
    ...[...found.difference(wanted)].map((entry) => `${type.remove} ${entry}`),
    ...[...wanted.difference(found)].flatMap((entry) => type.add(entry, plan)),
  ];
};

const listCommand = (kind: EntryKind): string => `${types[kind].program} -json ${types[kind].list}`;

/** Does nothing if the plan does not list the kind. Resolves with what failed. */
const applyKind = async (namespace: Namespace, plan: NamespacePlan, kind: EntryKind): Promise<string[]> => {
  if (!plan.entries[kind]) return [];
  const listing = await run(inside(namespace, listCommand(kind).split(' ')));
  return runBatch(inside(namespace, types[kind].program.split(' ')), missingCommands(plan, kind, listing));
};

export const entryChecks = (plan: NamespacePlan): Check[] =>
  (Object.keys(plan.entries) as EntryKind[]).map((kind) => ({
    command: listCommand(kind),
    isRight: (listing) => missingCommands(plan, kind, listing).length === 0,
  }));

/** All but the proxy entries. Resolves with what failed. */
export const applyEntries = async (namespace: Namespace, plan: NamespacePlan): Promise<string[]> => {
  const failures: string[] = [];
  for (const kind of Object.keys(types) as EntryKind[])
    if (kind !== 'proxy') failures.push(...(await applyKind(namespace, plan, kind)));
  return failures;
};

/** Announces new addresses, and those that this host has stopped sharing. Resolves with what failed. */
export const applyProxies = async (
  namespace: Namespace,
  before: NamespacePlan | undefined,
  plan: NamespacePlan,
): Promise<string[]> => {
  const shared = new Set(before?.entries.proxy).difference(new Set(before?.exclusiveProxies));
  const reclaimed = (plan.exclusiveProxies ?? []).flatMap((entry) =>
    shared.has(entry) ? addProxy(entry, plan) : [],
  );
  return [
    ...(await applyKind(namespace, plan, 'proxy')),
    ...(await runBatch(inside(namespace, ['ip']), reclaimed)),
  ];
};
