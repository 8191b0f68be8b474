/** Syncs a file while many reads of chunks hang. The containers are named pipes, whose `open` blocks its thread as a dead disk would. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, openSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { writeFileAtomic } from '../../agent/base/atomic-file.ts';
import { openDataDirectory } from '../../agent/chunk/disk/data-directory.ts';
import { bufferPool } from '../../agent/chunk/pacing/buffer-pool.ts';

const root = mkdtempSync(join(tmpdir(), 'shoal-hanging-'));
const directory = await openDataDirectory(root, { reserveBytes: 0, now: () => 0 });
const ids = Array.from({ length: 100 }, (_, index) => String(index).padStart(12, '0'));
const paths = ids.map((id) => join(root, 'v2/chunk', id));
mkdirSync(join(root, 'v2/chunk'), { recursive: true });
execFileSync('mkfifo', paths);

const buffers = bufferPool();
const reads = ids.flatMap((id) => [
  directory.containers.read(id, 0, 1, buffers),
  directory.containers.readPart(id, 0, new Uint8Array(1)),
]);
let hanging = reads.length;
const ended = Promise.allSettled(reads.map((read) => read.finally(() => hanging--)));
await setImmediate();
await writeFileAtomic(join(root, 'log'), 'flushed');
console.log(`synced while ${hanging} reads hang`);

for (const path of paths) openSync(path, 'r+');
await ended;
rmSync(root, { recursive: true });
