/** What carries a host's messages to the others: libp2p, the bulk port and discovery. The simulator brings its own. */
import type { Connection } from '@libp2p/interface';
import type { ClusterId, HostId } from '../../proto/ids.ts';
import type { ClusterFacts, HostAddresses } from '../../proto/message/peer.ts';
import type { Runtime } from '../runtime/ports.ts';
import { type AddressBook, bareAddress } from './address-book.ts';
import { type BulkNode, type StorageListener, startBulk } from './bulk/bulk.ts';
import type { StorageRoutes } from './bulk/storage-routes.ts';
import type { DhtSettings } from './discovery/dht.ts';
import { type Discovery, startDiscovery } from './discovery/discovery.ts';
import { startMdns } from './discovery/mdns.ts';
import { addAnnounced } from './discovery/seeds.ts';
import type { HostKey } from './host-key.ts';
import { type AnswerJoin, listenForJoins } from './join/join-listener.ts';
import { type ConnectionLimits, connectionLimits } from './limits.ts';
import type { Bulk, Gossip, Rpc } from './port.ts';
import type { OwnRoster } from './roster/roster.ts';
import { startRpc } from './rpc/rpc.ts';
import { type Connections, watchConnections } from './transport/connections.ts';
import { startGossip } from './transport/gossip.ts';
import { hostIdOfPeer } from './transport/guard.ts';
import { startLibp2p } from './transport/libp2p.ts';

export interface TransportParts {
  readonly runtime: Runtime;
  readonly key: HostKey;
  readonly roster: OwnRoster;
  readonly book: AddressBook;
  /** Exchanges addresses with the host. Throws like `Rpc.request`. */
  greet(host: HostId): Promise<void>;
  readonly answerJoin: AnswerJoin;
}

export interface TransportSettings {
  readonly cluster: ClusterFacts;
  /** libp2p multiaddrs to listen on, e.g. `/ip4/0.0.0.0/tcp/7001`; port 0 takes a free one. */
  readonly listen: readonly string[];
  /** Multiaddrs to tell others in their place. */
  readonly announce?: readonly string[];
  /** Bulk channel; `announce` is the `host:port` for others, default `host` and the port that it got. It also listens on `storageHost`. */
  readonly bulk: {
    readonly host: string;
    readonly port: number;
    readonly announce?: string;
    readonly storageHost?: string | undefined;
  };
  /** Absent: no hyperswarm, and so no journal replication. */
  readonly discovery?: DhtSettings;
  /** Find hosts of the cluster on this LAN. Default false. */
  readonly mdns?: boolean;
  /** Default `connectionLimits`. */
  readonly limits?: ConnectionLimits;
}

export interface Transport {
  readonly rpc: Rpc;
  readonly gossip: Gossip;
  readonly bulk: Bulk;
  readonly probeBulk: BulkNode['probe'];
  readonly knock: BulkNode['knock'];
  readonly storage: {
    readonly own: StorageListener | undefined;
    readonly routes: Pick<StorageRoutes, 'addressOf' | 'status' | 'onChange'>;
  };
  readonly connections: Pick<Connections, 'connected' | 'onConnect' | 'isGone'>;
  /** The hosts that this one stays connected to. Undefined if the cluster is small enough to connect to all. */
  neighbours(): readonly HostId[] | undefined;
  readonly discovery: Discovery | undefined;
  /** Where others reach this host: for its member card. */
  addresses(): HostAddresses & { readonly bulk: string };
  stop(): Promise<void>;
}

/** Throws the system's own error when an address cannot be bound. */
export const openTransport = async (
  { runtime, key, roster, book, greet, answerJoin }: TransportParts,
  settings: TransportSettings,
): Promise<Transport> => {
  const { cluster, limits = connectionLimits } = settings;
  const clusterId = cluster.clusterId as ClusterId;
  const self = key.hostId;
  const isAllowed = (hostId: HostId): boolean => roster.has(hostId);
  const strangers = new Map<Connection, () => void>();

  await using parts = new AsyncDisposableStack();
  const libp2p = await startLibp2p(
    { key, isAllowed, strangers: () => strangers.size },
    {
      listen: settings.listen,
      announce: settings.announce ?? [],
    },
  );
  parts.defer(() => libp2p.stop());
  const bulk = await startBulk(
    { runtime, key, roster, book, greet },
    { ...settings.bulk, socketsMax: limits.bulkSockets },
  );
  parts.defer(() => bulk.stop());
  const listening = (): HostAddresses & { bulk: string } => ({
    peer: libp2p.getMultiaddrs().map(bareAddress),
    bulk: settings.bulk.announce ?? `${settings.bulk.host}:${bulk.port}`,
    ...(bulk.storage && { storage: bulk.storage.address }),
  });
  // Hosts may connect while discovery starts.
  let neighbours = (): readonly HostId[] => [];
  const discovery =
    settings.discovery &&
    (await startDiscovery(
      {
        runtime,
        key,
        roster,
        book,
        libp2p,
        addresses: listening,
        isNeighbour: (host) => neighbours().includes(host),
      },
      { ...settings.discovery, topic: Buffer.from(cluster.topic, 'base64url') },
    ));
  parts.defer(async () => discovery?.stop());
  const addresses = (): HostAddresses & { bulk: string } => ({
    ...listening(),
    ...(discovery?.dhtAddress ? { dht: discovery.dhtAddress } : {}),
  });

  const isJoining = await listenForJoins(libp2p, clusterId, answerJoin);
  const connections = watchConnections({
    runtime,
    libp2p,
    self,
    roster,
    book,
    limits,
    strangers,
    seek: (hostId) => discovery?.seek(hostId),
    isJoining,
  });
  parts.defer(() => connections.stop());
  ({ neighbours } = connections);
  const rpc = await startRpc(
    { runtime, libp2p, self, isAllowed, connect: connections.connect, neighbours, bulk },
    { clusterId, limits },
  );
  parts.defer(() => rpc.stop());
  const channel = bulk.over(rpc);
  libp2p.addEventListener('peer:disconnect', ({ detail }) => bulk.endAnswersTo(hostIdOfPeer(detail)));
  const gossip = startGossip({ log: runtime.log, libp2p, isAllowed }, { clusterId });
  connections.onConnect(bulk.routes.suspect);
  if (settings.mdns) {
    const own = libp2p.getMultiaddrs().map(String);
    const found = (address: string): void => addAnnounced({ book, isAllowed }, address);
    parts.use(
      startMdns(runtime, { topic: cluster.topic, own, found, isSearching: connections.isNeighbourMissing }),
    );
  }
  const running = parts.move();

  return {
    rpc,
    gossip,
    bulk: channel,
    probeBulk: bulk.probe,
    knock: bulk.knock,
    storage: { own: bulk.storage, routes: bulk.routes },
    connections,
    neighbours: () => (roster.list().length > limits.idleMax ? neighbours() : undefined),
    discovery,
    addresses,
    stop: () => running.disposeAsync(),
  };
};
