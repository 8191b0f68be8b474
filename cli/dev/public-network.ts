/** The external network `public` of a dev cluster that runs as root. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { connect } from '../client.ts';
import { openPublicBridge, type PublicBridge, writeJson } from './public-bridge.ts';
import type { Rehearsal, RehearsalHost } from './rehearsal.ts';

const name = 'public';

interface Network {
  readonly id: string;
  readonly subnets: readonly string[];
}

/** Undefined, with the reason said, where there can be no bridge. */
export const tryPublicBridge = (
  rehearsal: Rehearsal,
  say: (line: string) => void,
  nat?: boolean,
): PublicBridge | undefined => {
  try {
    if (process.getuid?.() === 0) return openPublicBridge(rehearsal, nat);
    say('Not root: servers get user-mode networking, without floating IPs or private networks.');
  } catch (error) {
    say(
      `Cannot create the bridge of the network "${name}": ${(error as Error).message.trim().split('\n').at(-1)}`,
    );
  }
  return undefined;
};

/** Names the bridge in the host's settings. Without NAT, guests' DNS queries stay on this machine too. */
export const connectHost = (host: RehearsalHost, bridge: PublicBridge): void => {
  const file = join(host.dataDir, 'config.json');
  let config: { network?: { providers?: { name: string }[]; dnsForwarders?: string[] } };
  try {
    config = JSON.parse(readFileSync(file, 'utf8').trim());
  } catch {
    // The agent says what is wrong with the file.
    return;
  }
  const { providers = [], dnsForwarders = [], ...rest } = config.network ?? {};
  const network = {
    ...rest,
    providers: providers.some((provider) => provider.name === name)
      ? providers
      : [...providers, { name, interface: bridge.name }],
    ...((dnsForwarders.length > 0 || !bridge.hasNat) && { dnsForwarders }),
  };
  if (!isDeepStrictEqual(network, config.network)) writeJson(file, { ...config, network });
};

/** Idempotent. */
export const createPublicNetwork = async (rehearsal: Rehearsal, { prefix }: PublicBridge): Promise<void> => {
  const client = await connect({ data: rehearsal.directory });
  const segment = { 'provider:network_type': 'flat', 'provider:physical_network': name };
  const { networks } = await client.json<{ networks: Network[] }>('network', 'GET', '/v2.0/networks', {
    query: segment,
  });
  const json = { network: { name, 'router:external': true, is_default: true, ...segment } };
  const network =
    networks[0] ??
    (await client.json<{ network: Network }>('network', 'POST', '/v2.0/networks', { json })).network;
  if (network.subnets.length > 0) return;
  const subnet = { name: `${name}-subnet`, network_id: network.id, ip_version: 4, cidr: `${prefix}.0/24` };
  await client.json('network', 'POST', '/v2.0/subnets', { json: { subnet } });
};
