/** Disks that share a process. Requests are counted, because the machine's speed must not matter. */
import { once } from 'node:events';
import { mkdtempDisposable } from 'node:fs/promises';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { listenOnSocket } from '../../agent/disk/nbd/listen.ts';
import { openReader } from '../../agent/disk/nbd/reader.ts';
import { openTurns } from '../../agent/disk/turns.ts';
import { memoryStore, runtime } from './memory-store.ts';

const [read, flush] = [0, 3];
const request = (command, length = 0) => {
  const bytes = Buffer.alloc(28);
  bytes.writeUInt32BE(0x25609513);
  bytes.writeUInt16BE(command, 6);
  bytes.writeUInt32BE(length, 24);
  return bytes;
};
const work = (ms) => {
  for (const endMs = performance.now() + ms; performance.now() < endMs;);
};

const attach = async (t, path, device) => {
  const listener = await listenOnSocket(runtime.log)(path, undefined, {
    sizeBytes: async () => 4096,
    ...device,
  });
  t.teardown(listener.close);
  const socket = connect(path).on('error', () => {});
  const { take } = openReader(socket);
  await once(socket, 'connect');
  await take(18);
  // No zeroes, and the export with the empty name.
  socket.write(
    Buffer.concat([Buffer.of(0, 0, 0, 3), Buffer.from('IHAVEOPT'), Buffer.of(0, 0, 0, 1, 0, 0, 0, 0)]),
  );
  await take(10);
  return { socket, take };
};

test.serial(
  "fairness: a deep queue of reads holds up neither a neighbour's flush nor its compaction",
  async (t) => {
    await using home = await mkdtempDisposable(join(tmpdir(), 'shoal-fair-'));
    const [depth, begun] = [600, Promise.withResolvers()];
    let served = 0;
    const busy = await attach(t, join(home.path, 'busy'), {
      async read() {
        work(0.5);
        served += 1;
        begun.resolve();
        return Buffer.alloc(1);
      },
    });
    const neighbour = await attach(t, join(home.path, 'neighbour'), { flush: async () => {} });
    busy.socket.write(Buffer.concat(Array.from({ length: depth }, () => request(read, 1))));
    await begun.promise;
    neighbour.socket.write(request(flush));
    await neighbour.take(16);
    t.true(served < 30, `${served} reads came before the flush`);
    await memoryStore(undefined, () => openTurns(1)).write([
      [1, 1],
      [5000, 2],
    ]);
    t.true(served < depth / 2, `${served} reads came before the compaction`);
  },
);

test.serial('fairness: a compaction that never waits for I/O still lets requests in', async (t) => {
  let hasRun = false;
  await memoryStore(undefined, () => openTurns(1)).edit(async (editor) => {
    setImmediate(() => {
      hasRun = true;
    });
    for (let block = 0; block < 5; block++) {
      work(1);
      await editor.write(block, Buffer.alloc(4096, 1));
    }
    t.true(hasRun);
  });
});
