/** Two real hosts, and the means to speak to one of them in raw bytes. */
import { noise } from '@chainsafe/libp2p-noise';
import { yamux } from '@chainsafe/libp2p-yamux';
import type { Connection, Stream } from '@libp2p/interface';
import { tcp } from '@libp2p/tcp';
import { multiaddr } from '@multiformats/multiaddr';
import type { ExecutionContext } from 'ava';
import { createLibp2p } from 'libp2p';
import { type HostKey, openHostKey } from '../../agent/peer/host-key.ts';
import { startPair, type TestHost } from '../peer/cluster.ts';
import { until } from '../until.ts';

/** The second host makes itself a voter soon after it joins. From then on, the roster does not change by itself. */
export const settledPair = async (t: ExecutionContext) => {
  const pair = await startPair(t);
  await until('both hosts are voters', () =>
    pair.every(({ peer }) => peer.roster.state().voters.length === 2),
  );
  return pair;
};

/** Every step of the roster changes this, whether it concerns members or voters. */
export const rosterOf = (host: TestHost): string => JSON.stringify(host.peer.roster.position());

/** A bare libp2p node with this key, connected to the host: it speaks whatever the test makes it say. */
export const dial = async (t: ExecutionContext, key: HostKey, host: TestHost): Promise<Connection> => {
  const node = await createLibp2p({
    privateKey: key.libp2pKey,
    addresses: { listen: [] },
    transports: [tcp()],
    streamMuxers: [yamux()],
    connectionEncrypters: [noise()],
    connectionMonitor: { enabled: false },
  });
  t.teardown(() => node.stop());
  const [address] = host.peer.addresses().peer;
  return node.dial(multiaddr(`${address}/p2p/${host.peer.self}`));
};

/** A host of the cluster whose agent is gone: its key is at hand. */
export const takeOver = async (t: ExecutionContext) => {
  const [a, b] = await settledPair(t);
  const key = await openHostKey(a.directory);
  await a.peer.stop();
  return { a, b, key };
};

export const rpcProtocol = (host: TestHost): string => `/shoal/${host.peer.cluster.clusterId}/rpc/1`;
export const framed = (bytes: Uint8Array): Uint8Array => {
  const head = Buffer.alloc(4);
  head.writeUInt32BE(bytes.length);
  return Buffer.concat([head, bytes]);
};
export const closed = (stream: Stream): Promise<void> =>
  new Promise((resolve) => {
    if (stream.status !== 'open' || stream.remoteWriteStatus === 'closed') resolve();
    stream.addEventListener('close', () => resolve());
    stream.addEventListener('remoteCloseWrite', () => resolve());
  });
