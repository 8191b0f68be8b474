/** Defaults of libp2p that suit a public network and harm a cluster. */
import test from 'ava';
import { newHostKey } from '../../agent/peer/host-key.ts';
import { startGossip } from '../../agent/peer/transport/gossip.ts';
import { startLibp2p } from '../../agent/peer/transport/libp2p.ts';
import { newClusterId } from '../../proto/ids.ts';
import { until } from '../until.ts';
import { recordingRuntime } from './cluster.ts';

const clusterId = newClusterId();

const startNode = async (t) => {
  const isAllowed = () => true;
  const libp2p = await startLibp2p(
    { key: await newHostKey(), isAllowed, strangers: () => 0 },
    { listen: ['/ip4/127.0.0.1/tcp/0'], announce: [] },
  );
  t.teardown(() => libp2p.stop());
  const gossip = startGossip({ log: recordingRuntime().runtime.log, libp2p, isAllowed }, { clusterId });
  const heard = new Set();
  gossip.subscribe('test', (_from, body) => heard.add(body));
  return { libp2p, gossip, heard };
};

test('libp2p: gossip of 16 hosts that share an address is heard', async (t) => {
  const hub = await startNode(t);
  const others = await Promise.all(Array.from({ length: 16 }, () => startNode(t)));
  for (const { libp2p } of others) await libp2p.dial(hub.libp2p.getMultiaddrs());
  const topic = `shoal/${clusterId}/test`;
  const { gossip } = hub.libp2p.services;
  await until('all know the subscription', () =>
    others.every(({ libp2p }) => libp2p.services.gossip.getSubscribers(topic).length === 1),
  );
  t.deepEqual(
    others.map(({ libp2p }) => gossip.score.score(libp2p.peerId.toString())),
    others.map(() => 0),
  );
  for (const [number, other] of others.entries()) other.gossip.publish('test', number);
  await until('the hub has heard all', () => hub.heard.size === others.length);
});

test('libp2p: neither end closes a connection for being idle', async (t) => {
  const nodes = [await startNode(t), await startNode(t)];
  await nodes[0].libp2p.dial(nodes[1].libp2p.getMultiaddrs());
  for (const { libp2p } of nodes) {
    const connection = await until('it is connected', () => libp2p.getConnections()[0]);
    t.is(connection.maConn.socket.timeout, 0);
  }
});

test('libp2p: the copy of a message is dropped unverified, but a forgery does not hide the real one', async (t) => {
  const [author, reader] = [await startNode(t), await startNode(t)];
  author.gossip.publish('test', 'news');
  const { msgs } = author.libp2p.services.gossip.mcache;
  const { message } = await until('it is signed', () => [...msgs.values()][0]);
  const forged = { ...message, data: Buffer.from('forged') };
  const outcomes = [];
  for (const each of [forged, message, forged])
    outcomes.push(
      (await reader.libp2p.services.gossip.validateReceivedMessage(author.libp2p.peerId, each)).code,
    );
  t.deepEqual(outcomes, ['invalid', 'valid', 'duplicate']);
});
