import test from 'ava';
import { connectionLimits } from '../../agent/peer/limits.ts';
import { until } from '../until.ts';
import { startCluster } from './cluster.ts';

/** The hosts start as a full mesh. From `limit()` on, they keep one neighbour each and close all that they can. */
const startLimited = async (t, size, idleMs) => {
  const limits = { ...connectionLimits, neighbours: size, idleMax: size, idleMs };
  const { hosts } = await startCluster(t, size, { limits });
  Object.assign(limits, { neighbours: 1, idleMax: 1 });
  const listen = hosts.map(({ peer }) => peer.addresses().peer);
  for (const [at, host] of hosts.entries()) {
    await host.restart({ listen: listen[at] });
    host.peer.rpc.handle('test.echo', (_from, body) => body);
  }
  const pairs = hosts.flatMap((a) => hosts.filter((b) => a !== b).map((b) => [a, b]));
  const areNeighbours = ([a, b]) =>
    a.peer.neighbours().includes(b.peer.self) || b.peer.neighbours().includes(a.peer.self);
  const closes = () =>
    hosts.flatMap(({ lines }) => lines).filter(({ message }) => message === 'idle connection closed').length;
  return { hosts, pairs, areNeighbours, closes };
};

const areConnected = ([a, b]) => a.peer.connections.connected().includes(b.peer.self);
const echo = ([a, b], body) => a.peer.rpc.request(b.peer.self, 'test.echo', body);

test('connections: above the limit only those to neighbours and those in use stay open', async (t) => {
  const { pairs, areNeighbours } = await startLimited(t, 5, 50);
  const busy = pairs.find((pair) => !areNeighbours(pair));
  const slow = Promise.withResolvers();
  busy[1].peer.rpc.handle('test.slow', () => slow.promise);
  for (const pair of pairs) await until('it answers', () => echo(pair, true).catch(() => false));
  const answer = busy[0].peer.rpc.request(busy[1].peer.self, 'test.slow', null, { timeoutMs: 300_000 });

  const isBusy = (pair) => pair.every((host) => busy.includes(host));
  await until('the others are closed', () =>
    pairs.every((pair) => areConnected(pair) === (areNeighbours(pair) || isBusy(pair))),
  );
  slow.resolve('done');
  t.is(await answer, 'done');
  await until('that one is closed too', () => !areConnected(busy));
  t.is(await echo(busy, 'again'), 'again');
});

test('connections: no request fails because its connection was being closed', async (t) => {
  const { hosts, pairs, areNeighbours, closes } = await startLimited(t, 4, 5);
  const { chance, timers } = hosts[0].runtime;
  const far = pairs.filter((pair) => !areNeighbours(pair)).slice(0, 4);
  for (const pair of far) await until('it answers', () => echo(pair, true).catch(() => false));
  const before = closes();
  await Promise.all(
    far.map(async (pair) => {
      for (let n = 0; closes() < before + 12; n++) {
        t.is(await echo(pair, n), n);
        await timers.sleep(chance.random() * 80);
      }
    }),
  );
});
