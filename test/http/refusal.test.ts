/** A client that reads nothing until it has sent its whole body, as Python's do, still gets an early refusal. */
import { once } from 'node:events';
import { connect } from 'node:net';
import test from 'ava';
import { route } from '../../proto/rest/route.ts';
import { MiB } from '../../proto/units.ts';
import { startApi } from '../fake/http.ts';

const put = route({ api: 'image', name: 'put', method: 'PUT', path: '/v2/x', policy: 'admin', status: 201 });
const body = Buffer.alloc(40 * MiB);

for (const [how, head, status] of [
  ['on a kept connection', 'HTTP/1.1', 401],
  ['with Connection: close', 'HTTP/1.1\r\nConnection: close', 401],
  ['over HTTP/1.0', 'HTTP/1.0', 401],
  ['without waiting for its 100', 'HTTP/1.1\r\nExpect: 100-continue', 401],
  ['with too large a head', `HTTP/1.1\r\nX-Long: ${'x'.repeat(40_000)}`, 431],
] as const)
  test(`refusal: it reaches a client that uploads ${how}`, async (t) => {
    const api = await startApi((http) => http.serve(put, async () => ({})));
    t.teardown(api.stop);
    const socket = connect({ host: '127.0.0.1', port: api.port, allowHalfOpen: true }).pause();
    socket.on('error', () => {});
    socket.write(`PUT /image/v2/x ${head}\r\nHost: a\r\nContent-Length: ${body.length}\r\n\r\n`);
    t.falsy(await new Promise((sent) => socket.write(body, sent)));
    const [answer] = await once(socket.resume(), 'data');
    socket.destroy();
    t.regex(String(answer), new RegExp(`^HTTP/1.1 ${status} `));
  });
