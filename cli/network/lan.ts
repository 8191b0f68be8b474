/**
 * `shoal network connect-lan`: an external network on the LAN that the hosts are on. It only writes records, and each
 * host then joins by the interface that it has there. Running it again completes or extends what is there.
 */
import { readFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import ipaddr from 'ipaddr.js';
import { unmanagedEffect } from '../../proto/client/lan.ts';
import { neutron, type Pool } from '../../proto/client/network.ts';
import { ShoalError } from '../../proto/error.ts';
import type { Network } from '../../proto/rest/network/answers.ts';
import type { Client } from '../client.ts';
import { say } from '../output.ts';
import { waitUntil } from '../wait.ts';

export interface LanOptions {
  readonly name?: string;
  readonly subnet?: string;
  readonly gateway?: string;
  readonly dhcp?: 'shoal' | 'lan';
}

/** What this machine knows of its networks. */
export interface Surroundings {
  readonly cidrs: readonly string[];
  readonly defaultGateways: readonly string[];
}

interface Lan {
  readonly cidr: string;
  readonly gateway: string | undefined;
}

/** An agent that has just started has yet to publish its addresses. */
const hostsWaitSeconds = 10;

const { IPv4 } = ipaddr;
const refusal = (reason: string): ShoalError =>
  new ShoalError('BAD_REQUEST', `Cannot connect the LAN: ${reason}`);
const prefixOf = (cidr: string): string => `${IPv4.networkAddressFromCIDR(cidr)}/${IPv4.parseCIDR(cidr)[1]}`;
const bytesOf = (address: string): Buffer => Buffer.from(IPv4.parse(address).octets);
const isIn = (cidr: string, address: string): boolean =>
  IPv4.isValidFourPartDecimal(address) && IPv4.parse(address).match(IPv4.parseCIDR(cidr));
const isBefore = (a: Pool, b: Pool): boolean => Buffer.compare(bytesOf(a.end), bytesOf(b.start)) < 0;

const readSurroundings = (): Surroundings => {
  const routes = process.platform === 'linux' ? readFileSync('/proc/net/route', 'utf8') : '';
  return {
    cidrs: Object.values(networkInterfaces())
      .flatMap((addresses) => addresses ?? [])
      .flatMap(({ family, internal, cidr }) => (family === 'IPv4' && !internal && cidr) || []),
    // By rising metric, with the bytes of an address in reverse.
    defaultGateways: [...routes.matchAll(/^\S+\t0{8}\t(\w{8})\t/gm)].map(([, hex = '']) =>
      Buffer.from(hex, 'hex').reverse().join('.'),
    ),
  };
};

/** Without a range, the LAN is the one with this machine's default gateway, or its only one. */
const ownLan = ({ subnet, gateway }: LanOptions, { cidrs, defaultGateways }: Surroundings): Lan => {
  if (gateway !== undefined) throw refusal('--gateway needs a range of addresses');
  const routed = cidrs.find((cidr) => isIn(cidr, defaultGateways[0] ?? ''));
  const cidr = subnet ?? routed ?? (cidrs.length === 1 ? cidrs[0] : undefined);
  if (cidr === undefined) throw refusal('name it with --subnet, such as 192.0.2.0/24');
  return { cidr: prefixOf(cidr), gateway };
};

export const planLan = (pool: Pool | undefined, options: LanOptions, here: Surroundings): Lan => {
  const { subnet, gateway } = options;
  if (subnet !== undefined && !IPv4.isValidCIDRFourPartDecimal(subnet))
    throw refusal(`${subnet} is not an IPv4 prefix, such as 192.0.2.0/24`);
  if (!pool) return ownLan(options, here);
  const { start, end } = pool;
  if (![start, end].every((address) => IPv4.isValidFourPartDecimal(address)))
    throw refusal(`${start}-${end} is not a range of IPv4 addresses, such as 192.0.2.100-192.0.2.199`);
  const known = [...new Set((subnet === undefined ? here.cidrs : [subnet]).map(prefixOf))];
  const cidr = known.find((each) => isIn(each, start) && isIn(each, end));
  if (!cidr)
    throw refusal(
      subnet === undefined
        ? `${start}-${end} is in no network of this machine (${known.join(', ') || 'it has none'}). Correct the range, or give --subnet and --gateway`
        : `${start}-${end} is not in ${subnet}`,
    );
  if (gateway !== undefined && !isIn(cidr, gateway))
    throw refusal(`the gateway ${gateway} is not in ${cidr}`);
  return { cidr, gateway: gateway ?? here.defaultGateways.find((each) => isIn(cidr, each)) };
};

const createNetwork = async (
  api: Client,
  cidr: string,
  { name = 'public', dhcp }: LanOptions,
  hasRange: boolean,
): Promise<Network> => {
  const all = await neutron.network.query(api);
  const physical = all.filter((network) => network['provider:network_type'] === 'flat');
  const twin = (await neutron.subnet.query(api, { cidr })).find(({ network_id }) =>
    physical.some(({ id }) => id === network_id),
  );
  if (twin) throw refusal(`network ${twin.network_id} has ${cidr} already, through network.providers`);
  if (all.some((network) => network.name === name && network['router:external']))
    throw refusal(`an external network "${name}" exists already. Give another --name`);
  const fields = {
    name,
    'router:external': true,
    is_default: hasRange && !all.some(({ is_default }) => is_default),
    ...(dhcp === 'lan' && { 'shoal:unmanaged': true }),
    'provider:network_type': 'flat',
    'provider:physical_network': cidr,
  };
  let made!: Network;
  await waitUntil(hostsWaitSeconds, async () => {
    try {
      made = await neutron.network.create(api, fields);
      return undefined;
    } catch (error) {
      if (!/no host can carry/.test((error as Error).message)) throw error;
      return `no host whose agent runs as root has an address in ${cidr}`;
    }
  });
  return made;
};

const addRange = async (
  api: Client,
  network: Network,
  { cidr, gateway }: Lan,
  pool: Pool,
  options: LanOptions,
): Promise<void> => {
  const [known] = await neutron.subnet.query(api, { network_id: network.id, cidr });
  // It replaces the ranges that it overlaps, so that a range can be widened or narrowed.
  const others = known?.allocation_pools.filter((each) => isBefore(each, pool) || isBefore(pool, each)) ?? [];
  const allocation_pools = [...others, pool];
  const subnet = await (known
    ? neutron.subnet.update(api, known.id, { allocation_pools, gateway_ip: options.gateway })
    : neutron.subnet.create(api, {
        name: `${network.name.slice(0, 250)}-v4`,
        network_id: network.id,
        ip_version: 4,
        cidr,
        gateway_ip: gateway ?? null,
        allocation_pools,
      }));
  const ranges = subnet.allocation_pools.map(({ start, end }) => `${start}-${end}`).join(', ');
  say(`Network "${network.name}" hands out ${ranges}, on every host that has an address in ${cidr}.`);
  say(
    subnet.gateway_ip
      ? `Its gateway is ${subnet.gateway_ip}. Next: shoal launch debian-13`
      : 'It has no gateway, so servers reach only the LAN. To set one, run this again with --gateway.',
  );
};

export const connectLan = async (
  api: Client,
  pool: Pool | undefined,
  options: LanOptions,
): Promise<Network> => {
  if (!api.isAdmin) throw new ShoalError('FORBIDDEN', 'Cannot connect the LAN: only an admin may');
  const { dhcp } = options;
  const lan = planLan(pool, options, readSurroundings());
  const [found] = await neutron.network.query(api, { 'provider:physical_network': lan.cidr });
  if (!pool && dhcp !== 'lan' && !found?.subnets.length)
    throw refusal('shoal needs a range of addresses to hand out');
  const network = found ?? (await createNetwork(api, lan.cidr, options, pool !== undefined));
  if (pool)
    await addRange(api, network, lan, pool, options).catch(async (error: unknown) => {
      if (!found) await neutron.network.remove(api, network).catch(() => {});
      throw error;
    });
  if (dhcp === undefined) {
    if (network['shoal:unmanaged'])
      say(
        `Network "${network.name}" still leaves servers' addresses to the LAN. ${unmanagedEffect} To change that, add --dhcp shoal.`,
      );
    return network;
  }
  const changed = found
    ? await neutron.network.update(api, found.id, { 'shoal:unmanaged': dhcp === 'lan' })
    : network;
  say(
    dhcp === 'lan'
      ? `Network "${network.name}" leaves the addresses in ${lan.cidr} to the LAN's DHCP server, or to the guests. ${unmanagedEffect}`
      : `New servers on network "${network.name}" get their addresses from shoal.`,
  );
  if (found) say('Existing servers stay as they are until their interface is detached and attached again.');
  return changed;
};
