import { Duplex } from 'node:stream';
import { setImmediate as turn } from 'node:timers/promises';
import test from 'ava';
import { frameBytesMax, sendQueueBytesMax, streamBufferBytesMax } from '../../agent/peer/limits.ts';
import { frameSocket } from '../../agent/peer/rpc/frame-socket.ts';

test('frame socket: a host that asks and never reads is cut off, though not before it was told BUSY', async (t) => {
  const deaf = new Duplex({ read() {}, write() {} });
  const frames = frameSocket(deaf, frameBytesMax, { frame() {}, close() {} });
  const answer = new Uint8Array(frameBytesMax);
  let sentBytes = 0;
  for (; !deaf.destroyed && sentBytes <= streamBufferBytesMax; sentBytes += answer.length) {
    frames.send(answer);
    await turn();
  }
  t.true(deaf.destroyed);
  t.true(sentBytes > sendQueueBytesMax);
});
