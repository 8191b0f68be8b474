/** The commands for `ip -batch` with which the initramfs reaches each host the way that the running system does. Pure. */
import { type Link, type LinkFacts, type LinkPlan, planLink, type Step } from './early-links.ts';

export interface Hop {
  readonly dev?: string;
  readonly gateway?: string;
  /** An IPv6 gateway. */
  readonly via?: { readonly host: string };
}

/** As `ip -json route` prints it. */
export interface Route extends Hop {
  readonly dst: string;
  readonly type?: string;
  readonly protocol?: string;
  readonly prefsrc?: string;
  readonly metric?: number;
  readonly encap?: unknown;
  readonly nexthops?: readonly Hop[];
}

/** The kernel's answer for one host, after its rules and all its tables. */
export interface Lookup {
  readonly source: string;
  readonly route: Route;
}

export interface Neighbor {
  readonly dst: string;
  readonly dev: string;
  readonly lladdr?: string;
  readonly state?: readonly string[];
}

export interface NetworkFacts extends LinkFacts {
  /** Of the main table. */
  readonly routes: readonly Route[];
  /** By the address of the host. */
  readonly lookups: ReadonlyMap<string, Lookup | undefined>;
  readonly neighbors: readonly Neighbor[];
  /** As `bridge -json fdb` prints it. */
  readonly forwarding: readonly { readonly mac: string; readonly ifname: string; readonly master?: string }[];
}

export interface EarlyNetwork {
  /** It begins with a comment for each card, by which `unlock.sh` finds that card under any name. */
  readonly up: readonly string[];
  /** Leaves the links as the system's own network service expects them. */
  readonly down: readonly string[];
  readonly cards: LinkPlan['cards'];
  /** By the address of the host: its hops and sources, or why there is no way. */
  readonly ways: ReadonlyMap<string, Way | string>;
}

export interface Way {
  readonly hops: readonly Hop[];
  readonly sources: readonly string[];
}

const hopsOf = (route: Route): readonly Hop[] => route.nexthops ?? [route];
export const gatewayOf = ({ gateway, via }: Hop): string | undefined => gateway ?? via?.host;

const isLearned = ({ protocol = 'boot' }: Route): boolean =>
  !['boot', 'dhcp', 'kernel', 'ra', 'static'].includes(protocol);
const isPlain = ({ type = 'unicast', encap }: Route): boolean => type === 'unicast' && !encap;

const hopWords = ({ dev, gateway, via }: Hop): string => {
  if (gateway) return `via ${gateway} dev ${dev} onlink`;
  return via ? `via inet6 ${via.host} dev ${dev}` : `dev ${dev}`;
};

const routeWords = (route: Route, source: string | undefined): string =>
  [
    ...(source ? [`src ${source}`] : []),
    ...(route.nexthops?.map((hop) => `nexthop ${hopWords(hop)}`) ?? [hopWords(route)]),
  ].join(' ');

const addressesOn = ({ links }: LinkFacts, name: string | undefined): NonNullable<Link['addr_info']> =>
  links.find(({ ifname }) => ifname === name)?.addr_info?.filter(({ family }) => family === 'inet') ?? [];

/** Those by which its neighbors know the link. A floating address, which another host may have by then, is secondary or a /32. */
const linkAddresses = (facts: LinkFacts, name: string | undefined): string[] =>
  addressesOn(facts, name).flatMap(
    ({ local, address, prefixlen, secondary }) =>
      (!secondary && (address || prefixlen !== 32) && local) || [],
  );

/** A port that the initramfs leaves out of a bridge, such as a tunnel, if the next hop is behind it. */
const missingPort = (
  facts: NetworkFacts,
  host: string,
  hop: Hop,
  { names }: LinkPlan,
): string | undefined => {
  const next = gatewayOf(hop) ?? host;
  const mac = facts.neighbors.find(({ dst, dev }) => dst === next && dev === hop.dev)?.lladdr;
  const ports = facts.forwarding.filter((entry) => entry.mac === mac && names.includes(entry.master ?? ''));
  return ports.some(({ ifname }) => names.includes(ifname)) ? undefined : ports[0]?.ifname;
};

const wayTo = (facts: NetworkFacts, host: string, lookup: Lookup | undefined): Way | string => {
  if (!lookup || !isPlain(lookup.route)) return 'there is no plain route';
  const { route, source } = lookup;
  const hops = hopsOf(route);
  for (const hop of hops) {
    const plan = planLink(facts, hop.dev);
    const name = plan ? missingPort(facts, host, hop, plan) : hop.dev;
    if (name) return `the way leads through ${name}, which it cannot set up`;
  }
  // The other hosts would have no route back.
  if (isLearned(route) && !hops.some(({ dev }) => linkAddresses(facts, dev).includes(source)))
    return `the way needs a routing daemon (${route.protocol})`;
  const others =
    route.nexthops && !route.prefsrc ? hops.map(({ dev }) => addressesOn(facts, dev)[0]?.local) : [];
  return { hops, sources: [source, ...others.filter((other) => other !== undefined)] };
};

/** An address whose own link is left out goes on `lo`. */
const addressSteps = ({ links }: LinkFacts, names: ReadonlySet<string>, address: string): Step[] => {
  const onLinks = links
    .filter(({ ifname }) => names.has(ifname))
    .flatMap(({ ifname, addr_info: all = [] }) =>
      all
        .filter(({ local }) => local === address)
        .map(
          (own) => `${address}${own.address ? ` peer ${own.address}` : ''}/${own.prefixlen} dev ${ifname}`,
        ),
    );
  const add = (words: string): Step => ({ up: `address replace ${words}`, down: `address delete ${words}` });
  return onLinks.length > 0 ? onLinks.map(add) : [{ up: 'link set dev lo up' }, add(`${address}/32 dev lo`)];
};

/** Only the links that lead to a host or have a source address come up, because the initramfs has no firewall. */
export const planEarlyNetwork = (facts: NetworkFacts, address: string): EarlyNetwork => {
  const ways = new Map([...facts.lookups].map(([host, lookup]) => [host, wayTo(facts, host, lookup)]));
  const open = [...ways.values()].filter((way) => typeof way !== 'string');
  const sources = [address, ...open.flatMap((way) => way.sources)];
  // Answers may arrive on the link that has the address.
  const holders = facts.links
    .map(({ ifname }) => ifname)
    .filter((name) => addressesOn(facts, name).some(({ local = '' }) => sources.includes(local)));
  const used = [...open.flatMap(({ hops }) => hops.flatMap(({ dev }) => dev ?? [])), ...holders];
  const plans = [...new Set(used)].sort().flatMap((name) => planLink(facts, name) ?? []);
  const devices = new Set(plans.flatMap(({ names }) => names.slice(0, 1)));
  const addresses = new Set([...[...devices].flatMap((name) => linkAddresses(facts, name)), ...sources]);

  // For the answers of Tang, which a host may ask from another of its addresses.
  const general = facts.routes
    .filter((route) => isPlain(route) && !isLearned(route) && route.protocol !== 'kernel')
    .filter((route) => hopsOf(route).every(({ dev = '' }) => devices.has(dev)))
    .filter(({ dst }) => !ways.has(dst))
    .map((route) => `route append ${route.dst} metric ${route.metric ?? 0} ${routeWords(route, undefined)}`);
  const pinned = [...facts.lookups].flatMap(([host, lookup]) => {
    if (!lookup || typeof ways.get(host) === 'string') return [];
    const { route, source } = lookup;
    return `route replace ${host} ${routeWords(route, route.nexthops ? route.prefsrc : source)}`;
  });
  const fixed = facts.neighbors
    .filter(({ dev, lladdr, state }) => devices.has(dev) && lladdr && state?.includes('PERMANENT'))
    .map(({ dst, dev, lladdr }) => `neighbor replace ${dst} lladdr ${lladdr} dev ${dev}`)
    .sort();

  const all: Step[] = [
    ...plans.flatMap(({ steps }) => steps),
    ...[...addresses].flatMap((each) => addressSteps(facts, devices, each)),
    ...[...general, ...pinned, ...fixed].map((up) => ({ up })),
  ];
  const steps = [...new Map(all.map((step) => [step.up, step])).values()];
  const cards = [...new Map(plans.flatMap((plan) => plan.cards))];
  return {
    up: [...cards.map(([name, mac]) => `# card ${name} ${mac}`), ...steps.map(({ up }) => up)],
    down: steps.flatMap(({ down }) => down ?? []).reverse(),
    cards,
    ways,
  };
};
