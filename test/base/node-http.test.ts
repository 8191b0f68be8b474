import { once } from 'node:events';
import { globSync, mkdtempDisposableSync, readFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setImmediate } from 'node:timers/promises';
import { connect } from 'node:tls';
import test from 'ava';
import { overConnection, request } from '../../agent/base/node-http.ts';
import { listen, makeCredentials } from '../hypervisors/remote/test-host.ts';

test('a request goes over a new connection whose session tickets are still unread', async (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-tickets-'));
  const { tls } = await makeCredentials(folder.path);
  const server = createServer(tls, (_request, response) => response.end('answer'));
  t.teardown(() => server.close().closeAllConnections());
  const socket = connect({ host: '127.0.0.1', port: await listen(server), ca: tls.cert });
  await once(server, 'secureConnection');
  // The server has now written its tickets, and the event loop has not polled since.
  await setImmediate();
  const [answer] = await once(request({ createConnection: overConnection(socket) }).end(), 'response');
  t.is(await text(answer), 'answer');
});

test('the agent gives a request its connection in no other way', (t) => {
  const isBare = (file) => /\bcreateConnection: (?!overConnection\()/.test(readFileSync(file, 'utf8'));
  t.deepEqual(globSync('agent/**/*.ts').filter(isBare), []);
});
