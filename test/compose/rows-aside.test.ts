import { cpSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { openRows } from '../../agent/compose/rows-aside.ts';
import { openKeyValue } from '../../agent/store/lmdb-key-value.ts';
import { recordingRuntime, tempDirectory } from '../peer/cluster.ts';

/** A store as a crash leaves it: `settled` rows in its pages, and five in its log. */
const crashedHost = async (t, settled) => {
  const directory = await tempDirectory(t);
  const [live, rows] = [join(directory, 'live'), join(directory, 'rows')];
  if (settled > 0) {
    const first = openKeyValue({ directory: live });
    await first.transact((writer) => {
      for (let at = 0; at < settled; at++) writer.put(Buffer.from(`row ${at}`), new Uint8Array(200).fill(at));
    });
    await first.close();
  }
  const store = openKeyValue({ directory: live });
  for (let at = 0; at < 5; at++)
    await store.transact((writer) => writer.put(Buffer.from(`lo${at}`), Buffer.of(at)));
  cpSync(live, rows, { recursive: true });
  await store.close();
  /** The number of rows, or the fault. */
  const open = async (uncleanEnds) => {
    const opened = await openRows(recordingRuntime(), directory, uncleanEnds);
    if (opened.fault) return opened.fault;
    const count = [...opened.range({})].length;
    await opened.close();
    return count;
  };
  return { open, file: join(rows, 'data.mdb'), log: join(rows, 'log.0') };
};

const pageBytes = 4_096;

test('rows: a store that was cut in half is refused after a crash', async (t) => {
  const host = await crashedHost(t, 5_000);
  truncateSync(host.file, 500_000);
  t.regex(await host.open(1), /they are damaged/);
});

test('rows: overwritten pages are refused at every start until the store is repaired', async (t) => {
  const host = await crashedHost(t, 5_000);
  const [sound, bytes] = [readFileSync(host.file), readFileSync(host.file)];
  // The first two pages are LMDB's own, of which one is enough.
  for (let at = 2 * pageBytes; at < bytes.length; at += 3 * pageBytes) bytes.fill('rot', at, at + pageBytes);
  writeFileSync(host.file, bytes);
  for (const uncleanEnds of [1, 0]) t.regex(await host.open(uncleanEnds), /they are damaged/);
  writeFileSync(host.file, sound);
  t.is(await host.open(0), 5_005);
});

test('rows: a damaged log is refused, also after a clean stop', async (t) => {
  const host = await crashedHost(t, 1);
  writeFileSync(host.log, readFileSync(host.log).fill(0, 40, 44));
  t.regex(await host.open(0), /their log is damaged/);
});

const losses = {
  empty: (file) => truncateSync(file),
  'all zeros': (file) => writeFileSync(file, Buffer.alloc(2 * pageBytes)),
  missing: (file) => rmSync(file),
};
for (const [what, lose] of Object.entries(losses))
  test(`rows: a data.mdb that is ${what} is rebuilt only from a log that has every write`, async (t) => {
    const [young, old] = [await crashedHost(t, 0), await crashedHost(t, 1)];
    for (const { file } of [young, old]) lose(file);
    t.is(await young.open(1), 5);
    t.regex(await old.open(1), /their log is damaged/);
  });
