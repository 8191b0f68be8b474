import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempDisposableSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { loadBinary } from '../../../agent/base/native/binary.ts';
import { nativeBinary } from '../../../agent/base/native/files.ts';
import { lacking, skipIf } from '../../skip.ts';
import { checks, ringChecks } from './checks.ts';

const noCompiler = lacking('gcc', 'libc6-dev');
const noRing = noCompiler ?? (loadBinary(nativeBinary()).ringError() && 'the kernel refuses io_uring');

for (const [group, reason] of [
  [checks, noCompiler],
  [ringChecks, noRing],
])
  for (const [title, check] of Object.entries(group))
    skipIf(test.serial, reason)(`native: ${title}`, (t) =>
      t.notThrowsAsync(async () => check(nativeBinary(), String(Math.random()))),
    );

skipIf(test, noCompiler)('native: an open socket gets the buffers that it asks for', async (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-native-'));
  const { sizeSocketBuffer } = loadBinary(nativeBinary());
  await using server = createServer((accepted) => accepted.resume()).listen(join(folder.path, 'socket'));
  const socket = connect(server.address());
  await once(socket, 'connect');
  t.is(sizeSocketBuffer(socket, 'send', 50_000), 50_000);
  t.is(sizeSocketBuffer(socket, 'receive', 60_000), 60_000);
  socket.destroy();
  t.is(sizeSocketBuffer(socket, 'send', 50_000), 0);
});

skipIf(test, noCompiler)('native: a trim returns the freed buffers that lie between live ones', (t) => {
  const program = `const { trimHeap } = require(process.argv[1]);
    const buffers = Array.from({ length: 1_024 }, () => Buffer.alloc(65_536, 1));
    for (const [index, { buffer }] of buffers.entries()) if (index % 16 < 15) buffer.transfer(0);
    const before = process.memoryUsage.rss();
    trimHeap();
    console.log(String((before - process.memoryUsage.rss()) / 2 ** 20));`;
  const freedMiB = Number(execFileSync(process.execPath, ['--eval', program, nativeBinary()]));
  t.true(freedMiB > 40, `${freedMiB} of 60 MiB`);
});
