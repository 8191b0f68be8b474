/**
 * The new host's side of a join, run without an agent. It tries one address after another until a host of the cluster
 * proves the invite's secret and admits it. The host key is created first, so an interrupted join can be repeated.
 */

import { asShoalError, type ErrorCode, errorTable, hasCode, ShoalError } from '../../../proto/error.ts';
import { newestFormat } from '../../../proto/format.ts';
import type { ClusterId, HostId } from '../../../proto/ids.ts';
import { type ClusterFacts, JoinChallenge, JoinWelcome, Refusal } from '../../../proto/message/peer.ts';
import { toBase64Url } from '../../base/bytes.ts';
import { deadline } from '../../base/deadline.ts';
import { type Files, systemFiles } from '../../base/files.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { backingOff, retry } from '../../runtime/retry.ts';
import { openAddressBook } from '../address-book.ts';
import { checker } from '../check.ts';
import {
  checkHostName,
  prepareDirectory,
  readClusterFile,
  readWelcome,
  writeClusterFile,
  writeWelcome,
} from '../cluster-file.ts';
import { type HostKey, openHostKey } from '../host-key.ts';
import { joinAttemptsMax, joinTimeoutMs } from '../limits.ts';
import { baseOf, foldSteps, writeRoster } from '../roster/roster-file.ts';
import { type Invite, joinProof, parseInvite, proofIsRight } from './invite.ts';
import { type JoinDialer, openJoinDialer } from './join-dialer.ts';
import type { SearchSettings } from './join-search.ts';

/** Pauses between rounds. They are random, so hosts that boot together spread out. */
const retryPauses = { baseMs: 1_500, capMs: 10_000 };

export interface JoinSettings extends SearchSettings {
  readonly directory: string;
  readonly hostName: string;
  /** Retry until the cluster admits or refuses this host. Default: give up after `joinAttemptsMax` rounds. */
  readonly wait?: boolean;
  onRetry?(reason: ShoalError): void;
}

const checkChallenge = checker('join challenge', JoinChallenge);
const checkWelcome = checker('join welcome', JoinWelcome);
const checkRefusal = checker('refusal', Refusal);

const orRefusal = <T>(check: (value: unknown) => T, value: unknown): T => {
  if (typeof value !== 'object' || value === null || !('refused' in value)) return check(value);
  const { code, message } = checkRefusal(value).refused;
  throw new ShoalError(Object.hasOwn(errorTable, code) ? (code as ErrorCode) : 'INTERNAL', message);
};

interface Joining {
  readonly runtime: Runtime;
  readonly key: HostKey;
  readonly files: Files;
  readonly dialer: JoinDialer;
  readonly invite: Invite;
  readonly name: string;
}

/** One try at one host. Throws what it refused with, UNREACHABLE, or FORBIDDEN when it is not of the cluster. */
const joinAt = async (joining: Joining, address: string): Promise<JoinWelcome> => {
  const { invite, key, name, dialer, runtime } = joining;
  await using call = await dialer.dial(address, invite.body.clusterId);
  const { host, channel } = call;
  using limit = deadline('join', joinTimeoutMs, undefined, runtime.timers.after);
  const newcomerNonce = toBase64Url(runtime.chance.bytes(32));
  channel.send({
    body: invite.body,
    signature: invite.signature,
    name,
    nonce: newcomerNonce,
    format: newestFormat,
  });
  const challenge = orRefusal(checkChallenge, await channel.receive(limit.signal));
  const parties = { newcomer: key.hostId, host, newcomerNonce, hostNonce: challenge.nonce };
  if (!proofIsRight(joinProof(invite.secret, 'cluster', parties), challenge.proof))
    throw new ShoalError(
      'FORBIDDEN',
      `Cannot join at ${address}: host ${host} does not know the invite's secret`,
    );
  channel.send({ proof: toBase64Url(joinProof(invite.secret, 'newcomer', parties)) });
  const welcome = orRefusal(checkWelcome, await channel.receive(limit.signal));
  channel.close();
  if (welcome.cluster.clusterId !== invite.body.clusterId)
    throw new ShoalError('FORBIDDEN', `Cannot join at ${address}: it belongs to another cluster`);
  return welcome;
};

const store = async (joining: Joining, directory: string, welcome: JoinWelcome): Promise<ClusterFacts> => {
  const { runtime, key, files } = joining;
  const { cluster } = welcome;
  const base = baseOf(welcome.roster);
  const { steps } = welcome.roster;
  const { members } = foldSteps(cluster.clusterId as ClusterId, base, steps);
  if (!members.has(key.hostId))
    throw new ShoalError('FORBIDDEN', 'Cannot join: the cluster sent a roster that does not list this host');
  await writeRoster(directory, { host: key.hostId, base, steps, vote: null }, files);
  const book = await openAddressBook({ log: runtime.log, files }, { directory });
  for (const [hostId, addresses] of Object.entries(welcome.addresses)) book.set(hostId as HostId, addresses);
  await book.flush();
  await writeWelcome(directory, welcome.welcome, files);
  await writeClusterFile(directory, cluster, files);
  return cluster;
};

/** Any other host of the cluster would refuse too. */
const isRefusal = (thrown: unknown): boolean => hasCode(thrown, 'INVITE_REFUSED', 'CONFLICT');

/** Tries once each address that can be found. */
const joinAnywhere = async (joining: Joining, settings: SearchSettings): Promise<JoinWelcome> => {
  const { runtime, invite } = joining;
  const tried = new Set<string>();
  let answer: ShoalError | undefined;
  for await (const address of joining.dialer.search(runtime, invite.body, settings)) {
    if (tried.has(address)) continue;
    tried.add(address);
    try {
      return await joinAt(joining, address);
    } catch (thrown) {
      runtime.log.warn('join failed', { address, error: thrown });
      if (isRefusal(thrown)) throw thrown;
      if (!hasCode(thrown, 'UNREACHABLE')) answer = asShoalError(thrown);
    }
  }
  const places = [...new Set([...tried].map((address) => address.split('/p2p/')[0]))].join(', ');
  throw (
    answer ??
    new ShoalError(
      'UNREACHABLE',
      `Cannot reach cluster ${invite.body.clusterName} at ${places || 'any address'}. If its hosts have moved, give --seed.`,
    )
  );
};

const joinWithRetries = (joining: Joining, settings: JoinSettings): Promise<JoinWelcome> =>
  retry(
    joining.runtime,
    {
      shouldRetry: (error, failures) =>
        error instanceof ShoalError && !isRefusal(error) && (settings.wait || failures < joinAttemptsMax),
      pauseMs: backingOff(joining.runtime, retryPauses.baseMs, retryPauses.capMs),
      onRetry: (error) => settings.onRetry?.(asShoalError(error)),
    },
    () => joinAnywhere(joining, settings),
  );

/**
 * Throws BAD_REQUEST (token or name), CONFLICT (directory or name in use), INVITE_REFUSED (used up, revoked or
 * expired), UNREACHABLE (no host answers). Repeating a join that succeeded changes nothing.
 */
export const joinCluster = async (
  world: {
    readonly runtime: Runtime;
    readonly files?: Files | undefined;
    readonly openJoinDialer?: typeof openJoinDialer | undefined;
  },
  token: string,
  settings: JoinSettings,
): Promise<{ readonly cluster: ClusterFacts; readonly hostId: HostId; readonly welcome: unknown }> => {
  const { runtime, files = systemFiles } = world;
  const { directory } = settings;
  const invite = parseInvite(token);
  const { body } = invite;
  const name = checkHostName(settings.hostName);
  const present = await readClusterFile(directory, files).catch((error: unknown) =>
    hasCode(error, 'DAMAGED') ? undefined : Promise.reject(error),
  );
  const key = present?.clusterId === body.clusterId ? await openHostKey(directory, files) : undefined;
  if (present && key) {
    return { cluster: present, hostId: key.hostId, welcome: await readWelcome(directory, files) };
  }
  await prepareDirectory(directory, files);
  const ownKey = await openHostKey(directory, files);
  await using dialer = await (world.openJoinDialer ?? openJoinDialer)(ownKey);
  const joining: Joining = { runtime, files, key: ownKey, dialer, invite, name };
  const welcome = await joinWithRetries(joining, settings);
  const cluster = await store(joining, directory, welcome);
  runtime.log.info('joined', { cluster: cluster.name, clusterId: cluster.clusterId, host: ownKey.hostId });
  return { cluster, hostId: ownKey.hostId, welcome: welcome.welcome };
};
