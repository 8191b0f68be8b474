import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { openKeyValue } from '../../agent/store/lmdb-key-value.ts';
import { peekAtStore } from '../../agent/store/peek.ts';
import { shrinkStore } from '../../agent/store/shrink.ts';
import { MiB } from '../../proto/units.ts';

const withFree = (freeMiB) => () => ({ bsize: MiB, blocks: 10_000, bavail: freeMiB });
const rowsOf = (store) =>
  Array.from(store.range({}), ({ key, value }) => Buffer.concat([key, value]).toString('hex'));

test('a filling disk gets the space of deleted rows back, and the store keeps its rows and its log', async (t) => {
  const parent = mkdtempSync(join(tmpdir(), 'shoal-shrink-'));
  t.teardown(() => rmSync(parent, { recursive: true }));
  const [running, directory] = [join(parent, 'running'), join(parent, 'killed')];
  const store = openKeyValue({ directory: running });
  const [small, logged] = [Buffer.from('small'), Buffer.from('logged')];
  const fill = (writer, prefix, count) => {
    for (let index = 0; index < count; index++)
      writer.put(Buffer.from(prefix + index), Buffer.alloc(16_000, index));
  };
  await store.transact((writer) => fill(writer, 'old', 1_200));
  await store.transact((writer) => {
    for (let index = 0; index < 1_200; index++) writer.delete(Buffer.from(`old${index}`));
    fill(writer, 'kept', 140);
    writer.put(small, small);
  });
  await store.transact((writer) => writer.put(logged, logged));
  const [rows, commits] = [rowsOf(store), store.commits];
  cpSync(running, directory, { recursive: true });
  await store.close();

  t.is(await shrinkStore(join(directory, 'new'), withFree(10)), 0);
  t.is(await shrinkStore(directory, withFree(5_000)), 0);
  await t.throwsAsync(shrinkStore(directory, withFree(10)), { code: 'DISK_FULL' });
  mkdirSync(join(directory, 'compact'));
  writeFileSync(join(directory, 'compact/data.mdb'), 'left by a crash');
  await using reader = await open(join(directory, 'data.mdb'));
  const peek = peekAtStore(directory);
  t.teardown(peek.close);
  t.deepEqual(peek.get(small), small);
  const { size } = await reader.stat();
  const freedBytes = await shrinkStore(directory, withFree(500));
  t.true(freedBytes > 18 * MiB && freedBytes < size);
  t.is((await reader.stat()).size, 0);
  t.false(existsSync(join(directory, 'compact')));
  t.deepEqual(peek.get(small), small);

  const shrunk = openKeyValue({ directory });
  t.is(shrunk.commits, commits);
  await shrunk.transact((writer) => fill(writer, 'kept', 140));
  t.deepEqual(rowsOf(shrunk), rows);
  await shrunk.close();
});

test('a copy that fails its check does not replace the store', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'shoal-shrink-'));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const store = openKeyValue({ directory });
  const kept = Buffer.alloc(16_000, 'kept');
  await store.transact((writer) => {
    for (let index = 0; index < 1_200; index++) writer.put(Buffer.from(`old${index}`), Buffer.alloc(16_000));
  });
  await store.transact((writer) => {
    for (let index = 0; index < 1_200; index++) writer.delete(Buffer.from(`old${index}`));
    writer.put(Buffer.from('kept'), kept);
  });
  await store.close();
  const path = join(directory, 'data.mdb');
  const bytes = readFileSync(path);
  bytes[bytes.indexOf(kept)] ^= 1;
  writeFileSync(path, bytes);

  await t.throwsAsync(shrinkStore(directory, withFree(500)), { code: 'DAMAGED', message: /Its copy/ });
  t.true(readFileSync(path).equals(bytes));
  t.false(existsSync(join(directory, 'compact')));
});
