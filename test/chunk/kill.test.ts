import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import test from 'ava';
import { openKeyValue } from '../../agent/store/lmdb-key-value.ts';
import { lacking, skipIf } from '../skip.ts';
import { chunkFolder, openFiles } from './open-files.ts';
import { namesIn, untrueIndex } from './stored.ts';

const mortal = fileURLToPath(new URL('./mortal.ts', import.meta.url));
const traced = skipIf(test.serial, lacking('strace'));

/** Each is killed at the `count`th line that starts with `line`. */
const lives = [
  { what: 'writing single files', level: 8, line: '+', count: 60 },
  { what: 'the move', level: 9, line: 'moved', count: 3 },
  { what: 'writing containers', level: 9, line: '+', count: 150, losesIndex: true },
  { what: 'compaction', level: 9, line: 'compacted', count: 1 },
];

test('chunk files: kill -9 at any point loses no acknowledged chunk and leaves no half one', async (t) => {
  t.timeout(120_000);
  await using disk = await chunkFolder();
  const directory = join(disk.path, 'store');
  const acknowledged = new Set<string>();
  for (const { what, level, line, count, losesIndex } of lives) {
    const child = spawn(process.execPath, [...process.execArgv, mortal, disk.path, String(level)], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    t.teardown(() => child.kill('SIGKILL'));
    const ended = once(child, 'close');
    let seen = 0;
    for await (const said of createInterface(child.stdout)) {
      if (said.startsWith('+')) acknowledged.add(said.slice(1));
      if (said.startsWith('-')) acknowledged.delete(said.slice(1));
      if (said.startsWith(line) && ++seen === count) child.kill('SIGKILL');
    }
    t.deepEqual(await ended, [null, 'SIGKILL']);
    if (losesIndex) await rm(directory, { recursive: true });
    const store = openKeyValue({ directory });
    const files = await openFiles([disk.path], { store });
    t.deepEqual(await readdir(join(disk.path, 'v1', 'temp')), []);
    const listed = await namesIn(files);
    for (const id of listed) t.truthy(await files.read(id), `what is listed after ${what} is whole`);
    t.deepEqual([...acknowledged.difference(new Set(listed))], [], `lost during ${what}`);
    t.is(await untrueIndex(files), undefined);
    await store.close();
  }
  t.true(acknowledged.size >= 30);
});

/** The system calls of a process that stores one chunk. */
const callsAt = async (level: number): Promise<string> => {
  await using disk = await chunkFolder();
  const trace = ['-f', '--seccomp-bpf', '-y', '-e', 'trace=/^mkdir,openat,fsync,fdatasync,write,/^pwrite'];
  const command = [process.execPath, ...process.execArgv, mortal, disk.path, String(level), '1'];
  return spawnSync('strace', [...trace, ...command], { encoding: 'utf8', maxBuffer: 2 ** 26 }).stderr;
};

traced(
  'chunk files: a new folder’s own name is on disk before its first chunk is acknowledged',
  async (t) => {
    t.regex(
      await callsAt(8),
      /mkdir[^\n]*\/chunk\/\w\w".*fsync\(\d+<[^>]*\/chunk>.*fsync\(\d+<[^>]*\/chunk\/\w\w>.*write\(1</s,
    );
  },
);

traced(
  'containers: the name, the bytes and then the index are on disk before a chunk is acknowledged',
  async (t) => {
    const steps = [
      /mkdir[^\n]*\/v2\/chunk"/,
      /fsync\(\d+<[^>]*\/v2>/,
      /\/v2\/chunk\/\w{12}", \S*O_CREAT/,
      /fsync\(\d+<[^>]*\/v2\/chunk>/,
      /\/v2\/chunk\/\w{12}", \S*O_DSYNC/,
      /pwrite\w*\(\d+<[^>]*\/v2\/chunk\/\w{12}>/,
      /write\w*\(\d+<[^>]*\/store\//,
      /write\(1<[^\n]*"\+/,
    ];
    let calls = await callsAt(9);
    for (const step of steps) {
      t.regex(calls, step);
      calls = calls.slice(calls.search(step));
    }
  },
);
