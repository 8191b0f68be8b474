/** QEMU's NBD client, writing numbered records. */
import { spawn } from 'node:child_process';
import { until } from '../until.ts';
import { runProgram } from './rig.ts';

/** Long enough for the bulk channel. */
const recordBytes = 260 * 1024;
const range = (record) => `-P ${1 + (record % 250)} ${record * recordBytes} ${recordBytes}`;

/** Writes numbered records, and flushes after every third. It reconnects as a guest's QEMU does. */
export const startWriter = (t, socket, first = 0) => {
  const options = `driver=nbd,server.type=unix,server.path=${socket},reconnect-delay=300`;
  const child = spawn('qemu-io', ['-t', 'writeback', '--image-opts', options]);
  t.teardown(() => child.kill('SIGKILL'));
  const writer = { written: first, flushed: first, output: '', stop: () => child.kill('SIGKILL') };
  let [prompts, commands, onPrompt] = [0, 0, () => {}];
  const next = () => {
    onPrompt();
    const isFlush = commands++ % 4 === 3;
    onPrompt = () => {
      if (isFlush) writer.flushed = writer.written;
      else writer.written += 1;
    };
    const command = isFlush ? 'flush' : `write -q ${range(writer.written)}`;
    setTimeout(() => child.stdin.write(`${command}\n`), 20);
  };
  child.stdin.on('error', () => {});
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (text) => {
      writer.output += text;
      for (; prompts < writer.output.split('qemu-io> ').length - 1; prompts++) next();
    });
  writer.advances = async () => {
    const goal = writer.flushed + 12;
    await until('more records are flushed', () => writer.flushed >= goal);
    t.is(writer.output.replaceAll('qemu-io> ', ''), '');
  };
  return writer;
};
export const verify = async (t, uri, records) => {
  const reads = Array.from({ length: records }, (_, record) => ['-c', `read -q ${range(record)}`]);
  t.is(await runProgram('qemu-io', '-f', 'raw', ...reads.flat(), uri), '');
};
