import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import test from 'ava';
import { until } from '../until.ts';
import { startPair } from './cluster.ts';

test('connections: a handshake that outlasts a request goes on, and is not repeated', async (t) => {
  const [a, b] = await startPair(t);
  const sockets = [];
  const overloaded = createServer({ pauseOnConnect: true }, (socket) => sockets.push(socket));
  t.teardown(() => overloaded.close());
  await once(overloaded.listen(0, '127.0.0.1'), 'listening');

  // Only `a` can dial, and it reaches `b` through a socket that is silent at first.
  await a.peer.stop();
  await b.restart();
  b.peer.rpc.handle('test.echo', (_from, body) => body);
  await a.restart();
  a.peer.setAddresses(b.peer.self, { peer: [`/ip4/127.0.0.1/tcp/${overloaded.address().port}`] });
  await until('it dials', () => sockets.length > 0);
  const echo = () => a.peer.rpc.request(b.peer.self, 'test.echo', true);
  await t.throwsAsync(echo(), { code: 'UNREACHABLE' });

  const onward = connect(Number(b.peer.addresses().peer[0].split('/').at(-1)), '127.0.0.1');
  for (const socket of [sockets[0], onward]) socket.on('error', () => {});
  sockets[0].pipe(onward).pipe(sockets[0]);
  await until('it answers', () => echo().catch(() => false));
  t.is(sockets.length, 1);
});
