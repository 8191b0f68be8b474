/** The libp2p node: TCP, yamux, noise; identify and gossipsub among rostered hosts only. */
import { type GossipSub, gossipsub } from '@chainsafe/libp2p-gossipsub';
import { noise } from '@chainsafe/libp2p-noise';
import { yamux } from '@chainsafe/libp2p-yamux';
import { type Identify, identify } from '@libp2p/identify';
import { tcp } from '@libp2p/tcp';
import { createLibp2p, type Libp2p } from 'libp2p';
import { toHex } from '../../base/bytes.ts';
import type { HostKey } from '../host-key.ts';
import {
  connectionsMax,
  dialTimeoutMs,
  gossipBytesMax,
  gossipHeartbeatMs,
  gossipScoreMs,
  handshakeTimeoutMs,
  strangersMax,
  tcpKeepAliveMs,
} from '../limits.ts';
import { gathered } from './gathered.ts';
import { guarded, type IsAllowed, rosterGater } from './guard.ts';
import { noiseCrypto } from './noise-crypto.ts';

export interface Libp2pSettings {
  /** Multiaddrs, e.g. `/ip4/127.0.0.1/tcp/0`. */
  readonly listen: readonly string[];
  /** What to tell others in place of the listen addresses. */
  readonly announce: readonly string[];
}

export type ShoalLibp2p = Libp2p<{ identify: Identify; gossip: GossipSub }>;

const keepAlive = { keepAlive: true, keepAliveInitialDelay: tcpKeepAliveMs };

export const startLibp2p = (
  world: { readonly key: HostKey; readonly isAllowed: IsAllowed; readonly strangers: () => number },
  settings: Libp2pSettings,
): Promise<ShoalLibp2p> => {
  const { isAllowed } = world;
  return createLibp2p<{ identify: Identify; gossip: GossipSub }>({
    privateKey: world.key.libp2pKey,
    nodeInfo: { name: 'shoal', version: '1', userAgent: 'shoal' },
    addresses: { listen: [...settings.listen], announce: [...settings.announce] },
    transports: [
      tcp({
        // By default a socket is reset after two idle minutes. `idle-connections.ts` decides that instead.
        inboundSocketInactivityTimeout: 0,
        outboundSocketInactivityTimeout: 0,
        dialOpts: keepAlive,
        listenOpts: keepAlive,
      }),
    ],
    streamMuxers: [yamux()],
    connectionEncrypters: [gathered(noise({ crypto: noiseCrypto }))],
    connectionGater: rosterGater(isAllowed, () => world.strangers() < strangersMax),
    connectionManager: {
      maxConnections: connectionsMax,
      dialTimeout: dialTimeoutMs,
      addressDialTimeout: handshakeTimeoutMs,
      inboundUpgradeTimeout: handshakeTimeoutMs,
      // libp2p's 5 a second per address guard against strangers; many hosts may share one address (a rehearsal,
      // a NAT), and strangers are bounded by the gater.
      inboundConnectionThreshold: 256,
      maxIncomingPendingConnections: 64,
      reconnectRetries: 0,
    },
    // Dead connections are found by rpc's own pings, at the time when somebody waits for an answer.
    connectionMonitor: { enabled: false },
    services: {
      identify: (components) => identify()(guarded(components, isAllowed)),
      gossip: (components) =>
        gossipsub({
          globalSignaturePolicy: 'StrictSign',
          // A message arrives from several neighbours. Without this, the signature of every copy is verified.
          fastMsgIdFn: ({ signature }) => toHex(signature ?? new Uint8Array()),
          emitSelf: false,
          fallbackToFloodsub: false,
          allowPublishToZeroTopicPeers: true,
          doPX: false,
          maxInboundDataLength: gossipBytesMax,
          heartbeatInterval: gossipHeartbeatMs,
          // An author sends to all its connections itself. So a host forwards to four others, not the default six to twelve,
          // and tells three, not a quarter of all, which messages it has.
          ...{ D: 4, Dlo: 3, Dhi: 6, Dscore: 2, Dout: 1, Dlazy: 3, gossipFactor: 0 },
          // The roster decides who is heard. These penalties would silence hosts that share an address, or are overloaded.
          scoreParams: {
            decayInterval: gossipScoreMs,
            IPColocationFactorWeight: 0,
            behaviourPenaltyWeight: 0,
          },
        })(guarded(components, isAllowed)),
    },
  });
};
