import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import test from 'ava';
import { until } from '../until.ts';
import { startPair } from './cluster.ts';

test('connections: one that a host has left open at its former address does not keep it unreachable', async (t) => {
  const [a, b] = await startPair(t);
  const portOfB = () => Number(b.peer.addresses().peer[0].split('/').at(-1));
  const pairs = [];
  const former = createServer((socket) => {
    const onward = connect(portOfB(), '127.0.0.1');
    for (const each of [socket, onward]) each.on('error', () => {});
    socket.pipe(onward).pipe(socket);
    pairs.push([socket, onward]);
  });
  t.teardown(() => former.close());
  await once(former.listen(0, '127.0.0.1'), 'listening');

  await a.peer.stop();
  await b.restart();
  await a.restart();
  a.peer.setAddresses(b.peer.self, { peer: [`/ip4/127.0.0.1/tcp/${former.address().port}`] });
  // Silent from the moment it is open, before a request has made a stream on it.
  await new Promise((resolve) =>
    a.peer.connections.onConnect(() => {
      former.close();
      for (const [socket, onward] of pairs) {
        socket.unpipe(onward);
        onward.unpipe(socket);
      }
      resolve();
    }),
  );
  await b.restart();
  b.peer.rpc.handle('test.echo', (_from, body) => body);
  a.peer.setAddresses(b.peer.self, { peer: b.peer.addresses().peer });
  t.true(
    await until('it answers', () => a.peer.rpc.request(b.peer.self, 'test.echo', true).catch(() => false)),
  );
});
