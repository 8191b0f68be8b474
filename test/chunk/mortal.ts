/**
 * A process that stores and deletes chunks, compacts containers and moves single files until it is killed, or has stored as many as it
 * is told. It prints `+ID` when a put was acknowledged, `-ID` before a deletion, and `moved` or `compacted` in the middle of that work.
 */
import { writeSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fixedFormats } from '../../agent/membership/formats.ts';
import { openKeyValue } from '../../agent/store/lmdb-key-value.ts';
import { openFiles, someChunk, tidyAll } from './open-files.ts';

const [directory = '', level = '', count = 'Infinity'] = process.argv.slice(2);
const store = openKeyValue({ directory: join(directory, 'store') });
const files = await openFiles([directory], { store, formats: fixedFormats(Number(level)) });
const say = (line: string): void => void writeSync(1, `${line}\n`);
let left = Number(count);

const write = async (): Promise<void> => {
  while (left-- > 0) {
    const { id, bytes } = someChunk(
      16 + Math.floor(Math.random() * (Math.random() < 0.1 ? 500_000 : 16_000)),
    );
    await files.put(id, bytes);
    say(`+${id}`);
    if (Math.random() < 0.3) continue;
    say(`-${id}`);
    await files.remove(id, () => true);
  }
};
const tidy = async (): Promise<void> => {
  for (; left > 0; await sleep(5))
    await tidyAll(files, async () => say(files.held().singleFiles > 0 ? 'moved' : 'compacted'));
};
await Promise.all([...Array.from({ length: 8 }, write), tidy()]);
await store.close();
