import { spawn, spawnSync } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import test, { type ExecutionContext } from 'ava';
import type { KeyValue } from '../../agent/store/key-value.ts';
import { openKeyValue } from '../../agent/store/lmdb-key-value.ts';
import { memoryKeyValue } from '../../agent/store/memory-key-value.ts';
import { sub } from '../../agent/store/namespace.ts';
import { MiB } from '../../proto/units.ts';
import { conformKeyValue } from '../conform/key-value.ts';
import { lacking, skipIf } from '../skip.ts';
import { diskOf, mountTest } from '../small-disk.ts';

const folder = async (t: ExecutionContext): Promise<string> => {
  const path = await mkdtemp(join(tmpdir(), 'shoal-store-'));
  t.teardown(() => rm(path, { recursive: true, force: true }));
  return path;
};
const writerPath = fileURLToPath(new URL('./endless-writer.ts', import.meta.url));
const openLmdb = async (t: ExecutionContext): Promise<KeyValue> => {
  const store = openKeyValue({ directory: join(await folder(t), 'rows') });
  t.teardown(() => store.close());
  return store;
};

conformKeyValue(test, 'lmdb', openLmdb);
conformKeyValue(test, 'memory', () => memoryKeyValue());
conformKeyValue(test, 'namespace', async () => {
  const whole = memoryKeyValue();
  await whole.transact((writer) => {
    for (const foreign of ['owm/a', 'own', 'own.', 'own0', 'p'])
      writer.put(new TextEncoder().encode(foreign), Uint8Array.of(1));
  });
  return { ...sub(whole, 'own'), close: whole.close };
});

test('lmdb: what was acknowledged is there after kill -9', async (t) => {
  const directory = join(await folder(t), 'rows');
  const writer = spawn(process.execPath, ['--disable-warning=ExperimentalWarning', writerPath, directory]);
  let acknowledged = 0;
  for await (const line of createInterface({ input: writer.stdout })) {
    acknowledged = Number(line);
    if (acknowledged === 200) writer.kill('SIGKILL');
  }
  t.true(acknowledged >= 200);
  const store = openKeyValue({ directory });
  t.teardown(() => store.close());
  const found = [...store.range({})].length;
  t.true(found >= acknowledged, `${acknowledged} acknowledged, ${found} found`);
});

/**
 * What a writer's disk had, in the order of time: writes that are synced by themselves, by file, and what was acknowledged. On a disk
 * so slow that whoever does not wait for it is overtaken.
 */
const syncedOf = async (t: ExecutionContext, slow: string, count: number, bytes: number) => {
  const { stderr } = spawnSync(
    'strace',
    [
      ...['-f', '--seccomp-bpf', '-s', '16', '-e', 'trace=openat,fdatasync,write,pwrite64'],
      ...['-e', `inject=${slow}`],
      ...[process.execPath, '--disable-warning=ExperimentalWarning', writerPath],
      ...[join(await folder(t), 'rows'), String(count), String(bytes)],
    ],
    { encoding: 'utf8', maxBuffer: 64 * MiB },
  );
  const files = new Map<string | undefined, string>();
  for (const [, name = '', file] of stderr.matchAll(/openat\(.*\/(log\.\d|data\.mdb)".*O_DSYNC.* = (\d+)/g))
    files.set(file, name);
  const events: { readonly what: string; readonly isFirst: boolean }[] = [];
  /** Of a call that is under way, by its thread. */
  const begun = new Map<string | undefined, string>();
  for (const line of stderr.split('\n')) {
    const [, thread] = /^\[pid +(\d+)\]/.exec(line) ?? [];
    const call = line.includes(' resumed>') ? `${begun.get(thread)}${line}` : line;
    if (line.includes('<unfinished')) begun.set(thread, line);
    else if (/write\(1, "\d+\\n"/.test(call)) events.push({ what: 'acknowledged', isFirst: false });
    else {
      const [, file] = /pwrite64\((\d+),/.exec(call) ?? [];
      const what = /fdatasync/.test(call) ? 'fdatasync' : files.get(file);
      if (what) events.push({ what, isFirst: /, 0\) += \d+|, 0 <unfinished/.test(call) });
    }
  }
  return events;
};

const traced = skipIf(test, lacking('strace'));

traced('lmdb: every acknowledged group is in the log on disk', async (t) => {
  const events = await syncedOf(t, 'pwrite64:delay_exit=5000', 20, 100);
  let isLogged = false;
  for (const { what } of events) {
    if (what === 'acknowledged') {
      t.true(isLogged, 'no write to the log has ended before it');
      isLogged = false;
    } else if (what.startsWith('log')) isLogged = true;
  }
  t.is(events.filter(({ what }) => what === 'acknowledged').length, 20);
});

traced('lmdb: a file of the log is written over only when lmdb has on disk what was in it', async (t) => {
  const events = await syncedOf(t, 'fdatasync:delay_exit=300000', 60, 200_000);
  let begun = 0;
  const steps: string[] = [];
  for (const { what, isFirst } of events)
    if (what.startsWith('log') && isFirst) {
      // The third goes into the file of the first, whose rows lmdb gets while the second is written. Commits are counted from the
      // start: one begins together with a file, and its flush may end before that file's first write does.
      const commits = steps.join().match(/fdatasync,data\.mdb/g)?.length ?? 0;
      t.true(commits >= begun - 1, `${commits} commits before file ${begun} was begun`);
      begun++;
    } else if (begun > 0 && (what === 'fdatasync' || what === 'data.mdb')) steps.push(what);
  t.true(begun >= 5, `${begun} files were begun`);
});

for (const [errno, code] of [
  ['EIO', 'INTERNAL'],
  ['ENOSPC', 'DISK_FULL'],
])
  traced(`lmdb: ${errno} at a commit fails it as ${code}, ends no process and loses nothing`, async (t) => {
    const directory = join(await folder(t), 'rows');
    const before = openKeyValue({ directory });
    await before.transact((writer) => writer.put(Buffer.from('kept'), Buffer.of(1)));
    await before.close();
    const calls = 'pwrite64,pwritev,writev';
    const { stdout, status } = spawnSync(
      'strace',
      [
        ...['-f', '--seccomp-bpf', '-o', '/dev/null', '-P', join(directory, 'data.mdb')],
        ...['-e', `trace=${calls}`, '-e', `inject=${calls}:error=${errno}`],
        ...[process.execPath, fileURLToPath(new URL('failing-writer.ts', import.meta.url)), directory],
      ],
      { encoding: 'utf8' },
    );
    t.deepEqual([status, stdout], [0, `${code}\n`.repeat(3)]);
    const after = openKeyValue({ directory });
    t.deepEqual(
      Array.from(after.range({}), ({ key }) => Buffer.from(key).toString()),
      ['kept'],
    );
    await after.close();
  });

mountTest('lmdb: a full disk is refused as DISK_FULL and the store goes on', async (t) => {
  await using small = await diskOf(6);
  const store = openKeyValue({ directory: join(small.path, 'rows') });
  try {
    const key = (index: number): Uint8Array => new TextEncoder().encode(`row-${index}`);
    let stored = 0;
    const fill = async (): Promise<void> => {
      for (; stored < 100; stored++)
        await store.transact((writer) => writer.put(key(stored), new Uint8Array(200_000)));
    };
    await t.throwsAsync(fill(), { code: 'DISK_FULL' });
    t.true(stored > 10, 'there was room for some');
    t.is(store.get(key(stored)), undefined, 'what was refused is not there');
    t.is([...store.range({})].length, stored, 'what was acknowledged is');
    await store.transact((writer) => writer.delete(key(0)));
    await store.transact((writer) => writer.put(key(0), Uint8Array.of(1)));
    t.is(store.get(key(0))?.length, 1, 'deleting makes room again');
  } finally {
    await store.close();
  }
});
