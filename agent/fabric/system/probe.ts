/** What this machine offers to the data plane. */

import { existsSync, readFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { type CheckResult, hostFinding } from '../../../proto/finding.ts';
import { run } from '../../base/command.ts';
import type { Uplink, VlanFilter } from '../plan/host-view.ts';
import type { KernelLink } from '../spec/kernel-link.ts';
import type { PortVlans } from './bridge-ports.ts';
import { lanLinks } from './host-addresses.ts';

const bridgeSysctls = '/proc/sys/net/bridge';

/**
 * Loading br_netfilter sends the frames of all bridges through the firewall's forward chain, which may drop them. Only
 * the switch's own namespace wants that. If the module is there already, the host's settings are somebody's choice.
 */
export const loadBridgeNetfilter = async (sysctls = bridgeSysctls): Promise<void> => {
  if (existsSync(sysctls)) return;
  const undo = ['iptables', 'ip6tables', 'arptables'].map(
    (name) => `echo 0 >${sysctls}/bridge-nf-call-${name}`,
  );
  await run(['sh', '-e'], ['modprobe br_netfilter', ...undo]);
};

/** Tries everything that the data plane needs in a namespace that ends with the trial. */
export const probeKernel = async (): Promise<
  { readonly supportsVlan: boolean } | { readonly refusal: string; readonly needsRoot?: true }
> => {
  if (process.getuid?.() !== 0) return { refusal: 'the agent does not run as root', needsRoot: true };
  const trial = [
    'dnsmasq --version >/dev/null',
    `echo 1 >${bridgeSysctls}/bridge-nf-call-iptables`,
    'nft add table bridge trial',
    'ip link add name trial type vxlan id 1 dstport 4789',
    'ip tuntap add dev tap mode tap',
    'bridge fdb show >/dev/null',
    'if ip link add name trial.1 link trial type vlan id 1; then echo vlan; fi',
  ];
  return loadBridgeNetfilter()
    .then(() => run(['unshare', '--net', 'sh', '-e'], trial))
    .then(
      (output) => ({ supportsVlan: output.includes('vlan') }),
      (error: Error) => ({ refusal: error.message }),
    );
};

export interface HostInterfaces {
  readonly ownAddresses: readonly string[];
  /** The link that has the tunnel's address. */
  readonly tunnelLink: { readonly name: string; readonly mtu: number } | undefined;
  readonly uplinks: ReadonlyMap<string, Uplink>;
  /** Why a provider interface cannot be used. */
  readonly problems: readonly CheckResult[];
}

/** As `kernel.ts` names them. */
const isAgentPort = (name: string): boolean => /^s[\da-f]{7}up\d+$/.test(name);

/** The operator's ports, if the link is a bridge. */
const portsOf = ({ ifname: name, linkinfo }: KernelLink, links: readonly KernelLink[]): KernelLink[] =>
  links.filter(
    ({ master, ifname }) => linkinfo?.info_kind === 'bridge' && master === name && !isAgentPort(ifname),
  );

/** A LAN is the VLAN in which the host has its address, and that is the PVID of the bridge itself. */
export const vlanFilterIn = (
  all: readonly PortVlans[],
  bridge: KernelLink,
  ports: readonly KernelLink[],
  isLan: boolean,
): VlanFilter => {
  const vlansOf = (link: KernelLink): PortVlans['vlans'] =>
    all.find(({ ifname }) => ifname === link.ifname)?.vlans ?? [];
  // The bridge itself counts only if it has no ports, as where the host routes the provider network.
  const vlans = (ports.length > 0 ? ports : [bridge]).flatMap(vlansOf);
  const untagged = (isLan ? vlansOf(bridge) : vlans).flatMap(({ vlan, flags }) =>
    flags?.includes('PVID') ? vlan : [],
  );
  const defaultVlan = bridge.linkinfo?.info_data?.vlan_default_pvid;
  return {
    untaggedVlan: untagged.find((vlan) => vlan === defaultVlan) ?? untagged[0],
    carried: vlans.map(({ vlan, vlanEnd = vlan }) => [vlan, vlanEnd]),
  };
};

const uplinkOf = async (link: KernelLink, links: readonly KernelLink[], isLan = false): Promise<Uplink> => {
  const { ifname: hostInterface, ifindex } = link;
  const isBridge = link.linkinfo?.info_kind === 'bridge';
  const ports = portsOf(link, links);
  // A bridge takes the MTU of its smallest port, so ours would keep it from following the others upwards.
  const mtu = Math.max(link.mtu, ports.length > 0 ? Math.min(...ports.map((port) => port.mtu)) : 0);
  const uplink = { hostInterface, ifindex, isBridge, mtu };
  const { vlan_filtering, vlan_protocol } = link.linkinfo?.info_data ?? {};
  // To a bridge that filters 802.1ad tags, our frames are untagged.
  if (!vlan_filtering || vlan_protocol !== '802.1Q') return uplink;
  const all: PortVlans[] = JSON.parse(await run(['bridge', '-json', '-compressvlans', 'vlan', 'show']));
  return { ...uplink, vlanFilter: vlanFilterIn(all, link, ports, isLan) };
};

/** Our own port keeps the carrier of a bridge up, so there the other ports count. Throws if there is no such link. */
export const hasCarrier = async (name: string): Promise<boolean> => {
  const links: KernelLink[] = JSON.parse(await run(['ip', '-json', '-details', 'link']));
  const link = links.find(({ ifname }) => ifname === name);
  if (!link) throw new Error(`Interface ${name} does not exist`);
  const ports = portsOf(link, links);
  return (ports.length > 0 ? ports : [link]).some(({ flags }) => flags.includes('LOWER_UP'));
};

/** Changes with the names and addresses of the host's interfaces. Unlike `readHostInterfaces` it starts no process. */
export const interfaceSummary = (): string =>
  JSON.stringify([readFileSync('/proc/net/dev', 'utf8').match(/^[^:|]+:/gm), networkInterfaces()]);

export const readHostInterfaces = async (
  providers: Readonly<Record<string, string>>,
  tunnelAddress: string,
): Promise<HostInterfaces> => {
  const links: KernelLink[] = JSON.parse(await run(['ip', '-json', '-details', 'address']));
  const uplinks = new Map<string, Uplink>();
  const problems: CheckResult[] = [];
  for (const [physicalNetwork, hostInterface] of Object.entries(providers)) {
    const link = links.find(({ ifname }) => ifname === hostInterface);
    const isBridge = link?.linkinfo?.info_kind === 'bridge';
    const subject = `Interface ${hostInterface} of physical network ${physicalNetwork}`;
    if (!link) problems.push(hostFinding('PROVIDER_INTERFACE_MISSING', `${subject} does not exist`));
    // A plain interface is taken over whole, which would cut the host off.
    else if (!isBridge && link.addr_info?.some(({ scope }) => scope === 'global'))
      problems.push(
        hostFinding(
          'PROVIDER_INTERFACE_IN_USE',
          `${subject} has an address of the host. Name a bridge, or use "shoal network connect-lan" in its place`,
        ),
      );
    else uplinks.set(physicalNetwork, await uplinkOf(link, links));
  }
  for (const [prefix, link] of lanLinks(links, tunnelAddress)) {
    const uplink = await uplinkOf(link, links, true);
    uplinks.set(prefix, { ...uplink, ...(!uplink.isBridge && link.address && { hostMac: link.address }) });
  }
  const addressesOf = ({ addr_info = [] }: KernelLink): string[] => addr_info.map(({ local }) => local);
  const own = links.find((link) => addressesOf(link).includes(tunnelAddress));
  const tunnelLink = own && { name: own.ifname, mtu: own.mtu };
  return { ownAddresses: links.flatMap(addressesOf), tunnelLink, uplinks, problems };
};
