/** Puts the peer layer together: one call starts it, `stop` ends it. */
import type { ClusterId, HostId } from '../../proto/ids.ts';
import type { ClusterFacts, HostAddresses } from '../../proto/message/peer.ts';
import type { Files } from '../base/files.ts';
import type { Runtime } from '../runtime/ports.ts';
import { openAddressBook } from './address-book.ts';
import { type HelloNode, startHello } from './discovery/hello.ts';
import { addSeed } from './discovery/seeds.ts';
import { type HostKey, openHostKey } from './host-key.ts';
import { type Invites, openInvites } from './join/invites.ts';
import { openTransport, type Transport, type TransportSettings } from './open-transport.ts';
import { type OwnRoster, openRoster, type Roster } from './roster/roster.ts';
import { careForRoster } from './roster/roster-care.ts';
import { type RosterChanges, rosterChanges } from './roster/roster-changes.ts';
import type { VoterChoice } from './roster/roster-seats.ts';
import { rosterVotes } from './roster/roster-vote.ts';

export interface PeerSettings extends TransportSettings {
  readonly directory: string;
  /** Multiaddrs that end in `/p2p/HOSTID`, tried besides the addresses known from before. */
  readonly seeds?: readonly string[];
  /** Is it sure that its roster file tells all that it voted? Default yes. */
  readonly mayVote?: () => boolean;
  /** The host takes no vote on the roster before `followVoterChoice`. Default false. */
  readonly awaitsVoterChoice?: boolean;
}

export interface Peer extends Transport {
  readonly key: HostKey;
  readonly self: HostId;
  readonly cluster: ClusterFacts;
  readonly roster: Roster &
    RosterChanges &
    Pick<OwnRoster, 'isOver' | 'setNeeded' | 'state' | 'tale' | 'voters'>;
  readonly invites: Invites;
  /** Membership opens later, and knows the hosts' zones. */
  followVoterChoice(choice: VoterChoice): void;
  /** Exchanges addresses with the host. Throws like `Rpc.request`. */
  greet(host: HostId): Promise<void>;
  /** Where another host was last found. */
  addressesOf(hostId: HostId): HostAddresses | undefined;
  /** From a member card. Absent parts stay as they were. */
  setAddresses(
    hostId: HostId,
    addresses: { readonly peer?: readonly string[]; readonly bulk?: string },
  ): void;
}

const nobodyYet: VoterChoice = { isInUse: () => true, isUp: () => false, choose: () => [] };

/** Throws DAMAGED (key, roster) and the system's own error when an address cannot be bound. */
export const openPeer = async (
  world: { readonly runtime: Runtime; readonly files?: Files; readonly openTransport?: typeof openTransport },
  settings: PeerSettings,
): Promise<Peer> => {
  const { cluster, directory, mayVote } = settings;
  const { files } = world;
  const runtime = { ...world.runtime, log: world.runtime.log.with({ part: 'peer' }) };
  const clusterId = cluster.clusterId as ClusterId;
  const key = await openHostKey(directory, files);
  const self = key.hostId;
  const roster = await openRoster({ runtime, self }, { directory, files, clusterId, mayVote });
  const book = await openAddressBook({ log: runtime.log, files }, { directory });

  await using parts = new AsyncDisposableStack();
  parts.defer(() => roster.stop());
  const invites = openInvites({
    runtime,
    key,
    self,
    cluster,
    roster,
    book,
    addresses: () => transport.addresses(),
    admit: (hostId, name, expiresAtMs) => changes.add(hostId, name, expiresAtMs),
  });
  const greeter = Promise.withResolvers<HelloNode>();
  const greet = async (host: HostId): Promise<void> => (await greeter.promise).greet(host);
  const transport: Transport = await (world.openTransport ?? openTransport)(
    { runtime, key, roster, book, greet, answerJoin: invites.answer },
    settings,
  );
  parts.defer(transport.stop);
  const { rpc, gossip, connections, addresses } = transport;
  const isGone = (host: HostId): Promise<boolean> => connections.isGone(host);
  const hello = startHello({ runtime, rpc, gossip, roster, book, connections, addresses, isGone });
  parts.defer(() => hello.stop());
  greeter.resolve(hello);
  const votes = rosterVotes({ runtime, rpc, key, roster, differs: hello.compare, isGone });
  let choice = settings.awaitsVoterChoice ? nobodyYet : undefined;
  parts.defer(careForRoster({ runtime, self, roster, votes, isGone, choice: () => choice }));
  const changes = rosterChanges({ roster, votes });
  parts.defer(() => book.flush());
  for (const seed of settings.seeds ?? []) addSeed(book, seed);
  const running = parts.move();

  runtime.log.info('peer open', { host: self, addresses: addresses(), rostered: roster.list().length });
  return {
    ...transport,
    key,
    self,
    cluster,
    roster: { ...roster, ...changes },
    invites,
    followVoterChoice(given) {
      choice = given;
    },
    greet,
    addressesOf: book.get,
    setAddresses: (hostId, given) =>
      book.set(hostId, { bulk: given.bulk, ...(given.peer ? { peer: [...given.peer] } : {}) }),
    stop: () => running.disposeAsync(),
  };
};
