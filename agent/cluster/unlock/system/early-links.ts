/** The commands that make one of the running system's links again in the initramfs. Pure. */

/** As `ip -json -details address` prints it. */
export interface Link {
  readonly ifname: string;
  readonly link_type?: string;
  readonly address?: string;
  /** Only where it differs from `address`. */
  readonly permaddr?: string;
  readonly mtu?: number;
  readonly master?: string;
  readonly link?: string;
  readonly linkinfo?: {
    readonly info_kind?: string;
    readonly info_data?: LinkData;
    readonly info_slave_data?: { readonly perm_hwaddr?: string };
  };
  readonly addr_info?: readonly {
    readonly family?: string;
    readonly local?: string;
    /** The other end of a point-to-point address. */
    readonly address?: string;
    readonly prefixlen?: number;
    readonly secondary?: boolean;
  }[];
}

interface LinkData {
  readonly id?: number;
  readonly protocol?: string;
  readonly vlan_filtering?: number;
  readonly mode?: string;
  readonly miimon?: number;
  readonly arp_interval?: number;
  readonly arp_ip_target?: readonly string[];
  readonly arp_validate?: string | null;
  readonly ad_lacp_rate?: string;
  readonly fail_over_mac?: string;
  readonly primary?: string;
  readonly active_slave?: string;
}

/** As `bridge -json vlan` prints it. */
export interface PortVlans {
  readonly ifname: string;
  readonly vlans: readonly { readonly vlan: number; readonly flags?: readonly string[] }[];
}

export interface LinkFacts {
  readonly links: readonly Link[];
  /** Links that look like cards, but need a program of the running system: Wi-Fi, modems and SR-IOV's virtual functions. */
  readonly unusable: ReadonlySet<string>;
  readonly vlans: readonly PortVlans[];
}

/** Lines for `ip -batch`. */
export interface Step {
  readonly up: string;
  readonly down?: string;
}

export interface LinkPlan {
  readonly steps: readonly Step[];
  /** This link, and all below it. */
  readonly names: readonly string[];
  /** The permanent MAC address of each card. */
  readonly cards: readonly (readonly [name: string, mac: string])[];
}

const standardMtu = 1500;

const set = (name: string, words: string, undo?: string): Step => ({
  up: `link set dev ${name} ${words}`,
  ...(undo && { down: `link set dev ${name} ${undo}` }),
});

const permanentOf = ({ address = '', permaddr, linkinfo }: Link): string =>
  permaddr ?? linkinfo?.info_slave_data?.perm_hwaddr ?? address;

const isCard = (facts: LinkFacts, link: Link): boolean =>
  !link.linkinfo?.info_kind && link.link_type === 'ether' && !facts.unusable.has(link.ifname);

/** Other characters would mean something to `ip -batch` or the shell. */
const hasPlainName = ({ ifname }: Link): boolean => /^[\w.+-]+$/.test(ifname);

/** A larger MTU is not needed, because TCP agrees on the smaller one. */
const raise = ({ ifname: name, mtu = standardMtu }: Link): Step[] => [
  ...(mtu < standardMtu ? [set(name, `mtu ${mtu}`, `mtu ${standardMtu}`)] : []),
  set(name, 'up', 'down'),
];

const create = ({ ifname: name, address }: Link, type: string, parent = ''): Step[] => [
  { up: `link add ${parent}name ${name} type ${type}`, down: `link delete dev ${name}` },
  set(name, `address ${address}`),
];

const planCard = (link: Link): LinkPlan => {
  const [name, mac] = [link.ifname, permanentOf(link)];
  const changed = link.address === mac ? [] : [set(name, `address ${link.address}`, `address ${mac}`)];
  return { steps: [...changed, ...raise(link)], names: [name], cards: [[name, mac]] };
};

const bondOptions = (data: LinkData): string =>
  [
    `mode ${data.mode}`,
    data.arp_interval && data.arp_ip_target
      ? `arp_interval ${data.arp_interval} arp_ip_target ${data.arp_ip_target.join(',')} arp_validate ${data.arp_validate ?? 'none'}`
      : `miimon ${data.miimon || 100}`,
    data.mode === '802.3ad' && data.ad_lacp_rate && `lacp_rate ${data.ad_lacp_rate}`,
    data.mode === 'active-backup' && data.fail_over_mac && `fail_over_mac ${data.fail_over_mac}`,
  ]
    .filter(Boolean)
    .join(' ');

const planBond = (facts: LinkFacts, link: Link, data: LinkData): LinkPlan | undefined => {
  const name = link.ifname;
  // The first becomes the active one.
  const ports = facts.links
    .filter((port) => port.master === name && isCard(facts, port) && hasPlainName(port))
    .sort((a, b) => Number(b.ifname === data.active_slave) - Number(a.ifname === data.active_slave));
  if (ports.length === 0) return undefined;
  const names = ports.map(({ ifname }) => ifname);
  return {
    steps: [
      ...create(link, 'bond'),
      // Loading the module makes a bond0 of another mode.
      set(name, `type bond ${bondOptions(data)}`),
      ...names.map((port) => set(port, `master ${name}`, 'down')),
      ...names.flatMap((port) => (port === data.primary ? set(name, `type bond primary ${port}`) : [])),
      ...raise(link),
    ],
    names: [name, ...names],
    cards: ports.map((port) => [port.ifname, permanentOf(port)]),
  };
};

const onTopOf = (lower: readonly LinkPlan[], link: Link, steps: readonly Step[]): LinkPlan => ({
  steps: [...lower.flatMap((plan) => plan.steps), ...steps, ...raise(link)],
  names: [link.ifname, ...lower.flatMap(({ names }) => names)],
  cards: lower.flatMap(({ cards }) => cards),
});

/** The initramfs filters no VLANs. So a port must tag the frames just as they enter the bridge. */
const changesTags = (
  { vlans }: LinkFacts,
  bridge: string,
  port: string,
  tag: number | undefined,
): boolean => {
  const vlansOf = (name: string): PortVlans['vlans'] =>
    vlans.find(({ ifname }) => ifname === name)?.vlans ?? [];
  const id = tag ?? vlansOf(bridge).find(({ flags }) => flags?.includes('PVID'))?.vlan;
  const carried = vlansOf(port).find(({ vlan }) => vlan === id);
  return !!carried && (carried.flags?.includes('Egress Untagged') ?? false) !== (tag === undefined);
};

/** Any port may lead to a peer. They are isolated from each other, so there is no loop without STP, and no way around a filter. */
const planBridge = (facts: LinkFacts, link: Link, data: LinkData, tag?: number): LinkPlan | undefined => {
  const name = link.ifname;
  const lower = facts.links.flatMap((port) => (port.master === name && planLink(facts, port.ifname)) || []);
  const ports = lower.flatMap(({ names }) => names.slice(0, 1));
  if (ports.length === 0) return undefined;
  if (data.vlan_filtering && ports.some((port) => changesTags(facts, name, port, tag))) return undefined;
  return onTopOf(lower, link, [
    ...create(link, 'bridge'),
    ...ports.flatMap((port) => [set(port, `master ${name}`), set(port, 'type bridge_slave isolated on')]),
  ]);
};

/** Undefined for a link that leads to no wired card. `tag` is that of the VLAN above it. */
export const planLink = (facts: LinkFacts, name: string | undefined, tag?: number): LinkPlan | undefined => {
  const link = facts.links.find(({ ifname }) => ifname === name);
  if (!link || !hasPlainName(link)) return undefined;
  if (isCard(facts, link)) return planCard(link);
  const { info_kind: kind, info_data: data = {} } = link.linkinfo ?? {};
  if (kind === 'bond') return planBond(facts, link, data);
  if (kind === 'bridge') return planBridge(facts, link, data, tag);
  const lower = kind === 'vlan' && planLink(facts, link.link, data.id);
  if (!lower) return undefined;
  const type = `vlan protocol ${data.protocol ?? '802.1Q'} id ${data.id}`;
  return onTopOf([lower], link, create(link, type, `link ${link.link} `));
};
