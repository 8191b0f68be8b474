/** `shoal join`: joins the cluster, then writes this host's configuration. */

import { createReadStream } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import { isDeepStrictEqual } from 'node:util';
import { hasCode, ShoalError } from '../../proto/error.ts';
import type { ClusterId } from '../../proto/ids.ts';
import { decodeText } from '../../proto/text-file.ts';
import { isLoopback } from '../cluster/settings/address.ts';
import { removedText } from '../cluster/wording.ts';
import { openAddressBook, parseHostPort } from '../peer/address-book.ts';
import { hostsThatRefuse } from '../peer/bulk/ask-admission.ts';
import { openHostKey } from '../peer/host-key.ts';
import { parseInvite } from '../peer/join/invite.ts';
import { joinCluster } from '../peer/join/join.ts';
import { parseJoinSeed } from '../peer/join/join-search.ts';
import { inviteCharsMax } from '../peer/limits.ts';
import { readRoster } from '../peer/roster/roster-file.ts';
import type { Runtime } from '../runtime/ports.ts';
import { type ClusterHost, createCertificate, describeHost, type SetUpWorld } from './host.ts';
import {
  checkAddressPair,
  type HostConfig,
  type HostOptions,
  hasConfig,
  planConfig,
  readConfig,
  writeConfig,
} from './host-config.ts';
import { addressTowards, defaultAddress, requireStorageAddress } from './own-address.ts';
import { profiles } from './profiles.ts';

export interface JoinOptions extends HostOptions {
  readonly seeds: readonly string[];
  readonly bootstrap: readonly string[];
  /** Unattended: retry until the cluster answers, and add a suffix to the machine's name if that is taken. */
  readonly wait: boolean;
  onRetry(reason: ShoalError): void;
  warn?(line: string): void;
}

/** `-` is standard input. Reads no more than a token can be long. Throws BAD_REQUEST. */
export const readTokenFile = async (path: string): Promise<string> => {
  try {
    return decodeText(
      await buffer(createReadStream(path, { end: 2 * inviteCharsMax + 1, ...(path === '-' && { fd: 0 }) })),
      { isLenient: true },
    );
  } catch (cause) {
    throw new ShoalError('BAD_REQUEST', `Cannot read the token file ${path}: ${(cause as Error).message}`, {
      cause,
    });
  }
};

/** A repeated join asks no host, so it would report success. Throws CONFLICT. Damaged files are left to the join. */
export const refuseIfRemoved = async ({ log }: Runtime, directory: string): Promise<void> => {
  const refusing = await hostsThatRefuse(log, directory).catch((error: unknown) =>
    hasCode(error, 'DAMAGED') ? [] : Promise.reject(error),
  );
  if (refusing.length > 0)
    throw new ShoalError('CONFLICT', `Cannot join with ${directory}. ${removedText(refusing)}`);
};

/** The address from which this host reaches the cluster. The address book starts with the host that admitted it. */
const detectAddress = async (
  { log }: Runtime,
  directory: string,
  storageAddress?: string,
): Promise<string> => {
  const book = await openAddressBook({ log }, { directory });
  for (const [, { bulk = '' }] of book.entries()) {
    const other = parseHostPort(bulk);
    const address = other && (await addressTowards(other.host));
    if (address && address !== storageAddress) return address;
  }
  return defaultAddress(storageAddress);
};

/** A repeated join changes only what its options name. */
const updatedConfig = (
  config: HostConfig,
  planned: Omit<HostConfig, 'hostId'>,
  options: HostOptions,
): HostConfig => ({
  ...config,
  ...(options.hostName && { name: planned.name }),
  ...(options.zone && { zone: planned.zone }),
  ...(options.address && { address: planned.address }),
  ...(planned.storageAddress && { storageAddress: planned.storageAddress }),
  ...(options.port && { port: planned.port }),
  ...(options.capacity && { capacityBytes: planned.capacityBytes }),
  ...(planned.chunkDirectories && { chunkDirectories: planned.chunkDirectories }),
  ...(planned.mdns !== undefined && { mdns: planned.mdns }),
});

/** Safe to repeat, also after an interruption. Throws INVITE_REFUSED, UNREACHABLE, CONFLICT, BAD_REQUEST. */
export const joinHost = async (
  world: SetUpWorld,
  token: string,
  options: JoinOptions,
): Promise<ClusterHost> => {
  const { data: directory, bootstrap, wait, onRetry } = options;
  const files = world.machine?.files;
  const joining = { ...world, files, openJoinDialer: world.machine?.peers.openJoinDialer };
  const planned = planConfig(options);
  await requireStorageAddress(planned);
  const seeds = options.seeds.map(parseJoinSeed);
  for (const node of bootstrap)
    if (!parseHostPort(node))
      throw new ShoalError(
        'BAD_REQUEST',
        `Cannot use --bootstrap ${JSON.stringify(node)}: expected HOST:PORT`,
      );

  const stored = hasConfig(directory, files) ? readConfig(directory, files) : undefined;
  if (stored) checkAddressPair(updatedConfig(stored, planned, options));
  const mdns = planned.mdns ?? stored?.mdns ?? profiles[planned.profile].mdns;
  const settings = { directory, seeds, bootstrap, wait, onRetry, mdns };
  const { cluster, hostId } = await joinCluster(joining, token, {
    ...settings,
    hostName: planned.name,
  }).catch(async (thrown: unknown) => {
    if (!wait || options.hostName !== undefined || !hasCode(thrown, 'CONFLICT')) throw thrown;
    // Machines installed from one image often share their name.
    const suffix = (await openHostKey(directory, files)).hostId.slice(-6).toLowerCase();
    return joinCluster(joining, token, { ...settings, hostName: `${planned.name.slice(0, 56)}-${suffix}` });
  });

  const { state } = await readRoster(directory, cluster.clusterId as ClusterId, files);
  const { name: hostName, firstName } = state.members.get(hostId) ?? {};
  const newConfig = async (): Promise<HostConfig> => {
    const address =
      options.address ?? (await detectAddress(world.runtime, directory, options.storageAddress));
    return { ...planConfig({ ...options, hostName, address }), hostId };
  };
  // A script that repeats its join does not undo a rename.
  const renamed = firstName && hostName ? { name: hostName } : {};
  const config = stored
    ? { ...updatedConfig(stored, planned, options), ...renamed, hostId }
    : await newConfig();
  const namesake = [...state.members].find(([id, { name }]) => id !== hostId && name === config.name);
  if (stored && config.name !== stored.name && namesake)
    throw new ShoalError(
      'CONFLICT',
      `Cannot join as ${JSON.stringify(config.name)}: host ${namesake[0]} has that name. Give another --host-name`,
    );
  if (options.hostName && ![config.name, firstName].includes(planned.name))
    options.warn?.(`This host keeps the name ${config.name}. Change it with "shoal host rename".`);
  await createCertificate(world, directory, cluster, config);
  const written = { ...config, ...(bootstrap.length > 0 && { bootstrap: [...bootstrap] }) };
  await writeConfig(directory, written, files);
  if (stored && !isDeepStrictEqual(stored, written))
    options.warn?.(
      'This host was a member already. If its agent runs, restart it to apply the changed options.',
    );
  const peers = parseInvite(token).body.addresses.flatMap(({ peer }) => peer);
  if (isLoopback(config.address) && !peers.some((peer) => peer.startsWith('/ip4/127.')))
    options.warn?.(
      `Other machines cannot reach ${config.address}. Repeat this command with another --address.`,
    );
  return describeHost(config);
};
