/** What this machine offers to the data plane. */
import { existsSync } from 'node:fs';
import type { Uplink } from '../plan/host-view.ts';
import { run } from './command.ts';
import type { KernelLink } from './links.ts';

const bridgeNetfilter = '/proc/sys/net/bridge/bridge-nf-call-iptables';

/** Tries everything that the data plane needs in a namespace that ends with the trial. */
export const probeKernel = async (): Promise<
  { readonly supportsVlan: boolean } | { readonly refusal: string }
> => {
  if (process.getuid?.() !== 0) return { refusal: 'the agent does not run as root' };
  const trial = [
    'dnsmasq --version >/dev/null',
    ...(existsSync(bridgeNetfilter) ? [] : ['modprobe br_netfilter']),
    `echo 1 >${bridgeNetfilter}`,
    'nft add table bridge trial',
    'ip link add name trial type vxlan id 1 dstport 4789',
    'ip tuntap add dev tap mode tap',
    'if ip link add name trial.1 link trial type vlan id 1; then echo vlan; fi',
  ];
  return run(['unshare', '--net', 'sh', '-e'], trial).then(
    (output) => ({ supportsVlan: output.includes('vlan') }),
    (error: Error) => ({ refusal: error.message }),
  );
};

export interface HostInterfaces {
  readonly ownAddresses: readonly string[];
  readonly uplinks: ReadonlyMap<string, Uplink>;
  /** Why a provider interface cannot be used. */
  readonly problems: readonly string[];
}

export const readHostInterfaces = async (
  providers: Readonly<Record<string, string>>,
): Promise<HostInterfaces> => {
  const links: KernelLink[] = JSON.parse(await run(['ip', '-json', '-details', 'address']));
  const uplinks = new Map<string, Uplink>();
  const problems: string[] = [];
  for (const [physicalNetwork, hostInterface] of Object.entries(providers)) {
    const link = links.find(({ ifname }) => ifname === hostInterface);
    const isBridge = link?.linkinfo?.info_kind === 'bridge';
    const subject = `Interface ${hostInterface} of physical network ${physicalNetwork}`;
    if (!link) problems.push(`${subject} does not exist`);
    // A plain interface is taken over whole, which would cut the host off.
    else if (!isBridge && link.addr_info?.some(({ scope }) => scope === 'global'))
      problems.push(`${subject} has an address of the host; put it in a bridge and name the bridge`);
    else uplinks.set(physicalNetwork, { hostInterface, ifindex: link.ifindex, isBridge, mtu: link.mtu });
  }
  const ownAddresses = links.flatMap(({ addr_info = [] }) => addr_info.map(({ local }) => local));
  return { ownAddresses, uplinks, problems };
};
