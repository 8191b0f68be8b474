import { open } from 'node:fs/promises';
import { join } from 'node:path';
import test from 'ava';
import { readsInFlightMax } from '../../agent/store/limits.ts';
import { openKeyValue } from '../../agent/store/lmdb-key-value.ts';
import { lastCommits, usedPages } from '../../agent/store/used-pages.ts';
import { tempDirectory } from '../peer/cluster.ts';

const pageBytes = 4_096;

test('a trim reads a bounded number of pages at once, because no page is reused while it waits for them', async (t) => {
  const directory = await tempDirectory(t);
  const store = openKeyValue({ directory });
  await store.transact((writer) => {
    for (let index = 0; index < 2_000; index++)
      writer.put(Buffer.from(String(index).padEnd(300, '.')), Buffer.alloc(500));
  });
  await store.close();
  await using file = await open(join(directory, 'data.mdb'));
  const commits = await lastCommits(file, pageBytes);
  const read = file.read.bind(file);
  let [inFlight, most] = [0, 0];
  file.read = (...words: unknown[]) => {
    most = Math.max(most, ++inFlight);
    return read(...words).finally(() => inFlight--);
  };
  const used = usedPages(file, pageBytes, new AbortController().signal);
  for (const commit of commits) await used.add(commit);
  t.is(most, readsInFlightMax);
});
