import { cpSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { open, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { checkRows, openRows } from '../../agent/compose/rows-aside.ts';
import { newHostKey } from '../../agent/peer/host-key.ts';
import { writeRoster } from '../../agent/peer/roster/roster-file.ts';
import { openKeyValue } from '../../agent/store/lmdb-key-value.ts';
import { newClusterId } from '../../proto/ids.ts';
import { recordingRuntime, tempDirectory } from '../peer/cluster.ts';

/** The data directory of a host that is alone or has company, with rows on a few hundred pages. */
const openHost = async (t: ExecutionContext, hosts: number) => {
  const { runtime, lines } = recordingRuntime();
  const directory = await tempDirectory(t);
  const voters = Array.from({ length: hosts }, () => newHostKey().hostId);
  const members = new Map(
    voters.map((hostId, at) => {
      const member = { hostId, name: `host-${at}`, addedAtMs: 0, addedBy: hostId, expiresAtMs: null };
      return [hostId, member] as const;
    }),
  );
  const base = { version: 5, digest: 'A'.repeat(43), members, voters };
  await writeRoster(directory, { host: voters[0] ?? null, base, steps: [], vote: null });
  const rows = join(directory, 'rows');
  const store = openKeyValue({ directory: rows });
  await store.transact((writer) => {
    for (let at = 0; at < 5_000; at++) writer.put(Buffer.from(`row ${at}`), new Uint8Array(200).fill(at));
  });
  await store.close();
  const place = { directory, clusterId: newClusterId() };
  const check = (uncleanEnds = 1): Promise<void> => checkRows({ runtime }, place, uncleanEnds);
  const reopen = () => openRows({ runtime }, place);
  const aside = (): string[] => readdirSync(directory).filter((name) => /^rows\.\d+\.old$/.test(name));
  return { aside, check, reopen, directory, file: join(rows, 'data.mdb'), lines, rows };
};

const pageBytes = 4_096;
/** From the third page on: the first two are lmdb's own, of which one is enough. */
const overwrite = async (file: string): Promise<void> => {
  const handle = await open(file, 'r+');
  for (let page = 2; page * pageBytes < (await handle.stat()).size; page += 3)
    await handle.write(Buffer.alloc(pageBytes, 'rot'), 0, pageBytes, page * pageBytes);
  await handle.close();
};

const damages = {
  'that was cut in half': async (file: string) => truncate(file, 500_000),
  'with overwritten pages': overwrite,
};
for (const [what, damage] of Object.entries(damages))
  test(`rows: a store ${what} is set aside after an end without a word, and the others have its rows`, async (t) => {
    const host = await openHost(t, 3);
    await host.check();
    t.deepEqual(host.aside(), [], 'a sound one stays');
    await damage(host.file);
    await host.check(0);
    t.deepEqual(host.aside(), [], 'nobody looks after a good end');
    await host.check();
    t.is(host.aside().length, 1);
    t.false(existsSync(host.rows));
    t.true(existsSync(join(host.directory, 'layout.known')), 'it comes back as one that lost its disk');
    t.regex(String(host.lines.at(-1)?.message), /rows of this host are set aside and copied again.*damaged/);
  });

test('rows: a damaged store that nobody else has a copy of stays, and stops the start', async (t) => {
  const host = await openHost(t, 1);
  await overwrite(host.file);
  await t.throwsAsync(host.check(), { code: 'DAMAGED', message: /no other host.*restore a backup/ });
  t.true(existsSync(host.file));
});

test('rows: whose log is damaged are set aside when they are opened, also where nobody looked before', async (t) => {
  const host = await openHost(t, 3);
  const store = await host.reopen();
  for (let at = 0; at < 5; at++)
    await store.transact((writer) => writer.put(Buffer.from('log'), Buffer.of(at)));
  cpSync(host.rows, `${host.rows}-crashed`, { recursive: true });
  await store.close();
  rmSync(host.rows, { recursive: true });
  cpSync(`${host.rows}-crashed`, host.rows, { recursive: true });
  const name = readdirSync(host.rows).find(
    (one) => one.startsWith('log') && readFileSync(join(host.rows, one)).length > 0,
  );
  const log = join(host.rows, name ?? '');
  const bytes = readFileSync(log);
  writeFileSync(log, bytes.fill(0, 40, 44));
  const anew = await host.reopen();
  t.teardown(() => anew.close());
  t.is(host.aside().length, 1);
  t.is([...anew.range({})].length, 0);
  t.is(anew.commits, 0);
});
