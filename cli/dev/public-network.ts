/** The external network `public` of a dev cluster that runs as root. */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { neutron } from '../../proto/client/network.ts';
import { connect } from '../client.ts';
import { movePublicBridge, openPublicBridge, type PublicBridge, writeJson } from './public-bridge.ts';
import type { Rehearsal, RehearsalHost } from './rehearsal.ts';

const name = 'public';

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

/** Idempotent. Resolves with its range. A restored network keeps that, and the bridge follows it if it can. */
export const createPublicNetwork = async (rehearsal: Rehearsal, bridge: PublicBridge): Promise<string> => {
  const cidr = `${bridge.prefix}.0/24`;
  const client = await connect({ data: rehearsal.directory });
  const segment = { 'provider:network_type': 'flat', 'provider:physical_network': name };
  const [known] = await neutron.network.query(client, segment);
  const fields = { name, 'router:external': true, is_default: true, ...segment };
  const network = known ?? (await neutron.network.create(client, fields));
  if (network.subnets.length > 0) {
    const ranges = (await neutron.subnet.query(client, { network_id: network.id })).map(
      (subnet) => subnet.cidr,
    );
    const [first = cidr] = ranges;
    if (ranges.includes(cidr)) return cidr;
    return movePublicBridge(rehearsal, bridge, first)
      ? first
      : `${first}, which this machine cannot route to it`;
  }
  await neutron.subnet.create(client, {
    name: `${name}-subnet`,
    network_id: network.id,
    ip_version: 4,
    cidr,
  });
  return cidr;
};
