import { randomBytes } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { chunkIdOf } from '../../agent/chunk/chunk-name.ts';
import { openBacklog } from '../../agent/chunk/gc/backlog.ts';
import { collector } from '../../agent/chunk/gc/collect.ts';
import type { References } from '../../agent/chunk/gc/reference.ts';
import { openPace } from '../../agent/chunk/pacing/pace.ts';
import { systemRuntime } from '../../agent/runtime/system/runtime.ts';
import { memoryKeyValue } from '../../agent/store/memory-key-value.ts';
import { ShoalError } from '../../proto/error.ts';
import { KiB, MiB, minuteMs } from '../../proto/units.ts';
import { collect, pieces } from '../conform/content.ts';
import { steadyTimers, useVirtualTime } from '../fake/steady-time.ts';
import { until } from '../until.ts';
import { startCluster } from './cluster.ts';
import { openFiles } from './open-files.ts';

useVirtualTime(test);

const { sleep } = steadyTimers;

const temporaryFiles = async (graceMs = 0) => {
  const path = await mkdtemp(join(tmpdir(), 'shoal-collect-'));
  const runtime = systemRuntime({ level: 'error', destination: { write: () => {} } });
  const files = await openFiles([path]);
  const bytes = randomBytes(1000);
  const store = memoryKeyValue();
  const clock = { ms: 0, monotonicMs: () => clock.ms };
  return {
    files,
    chunk: { id: chunkIdOf(bytes), bytes },
    signal: new AbortController().signal,
    store,
    clock,
    /** Each is a new process on the same store. */
    collector(references: Pick<References, 'any'>, more = {}) {
      const backlog = openBacklog({ store, clock, bytesOf: (id) => files.locate(id)?.length ?? 0 });
      const pace = openPace({ clock, timers: runtime.timers }, { stopping: new AbortController().signal });
      const parts = { log: runtime.log, files, references, backlog, pace, onDeleted() {}, ...more };
      const { walk, sweep } = collector(parts, { graceMs, shortGraceMs: graceMs });
      return { backlog, sweep, walk: (signal) => walk(signal).then(() => sweep(signal)) };
    },
    [Symbol.asyncDispose]: () => rm(path, { recursive: true, force: true }),
  };
};

const eager = { collectGraceMs: 200, collectEveryMs: 20 };

test('collection: what nobody uses goes, what somebody uses stays', async (t) => {
  await using cluster = await startCluster(3, { settings: eager });
  const { content } = cluster.host(0).chunks;
  const options = { bytesMax: 9 * MiB, digests: [] };
  const [kept, gone] = [randomBytes(MiB), randomBytes(MiB)];
  const keep = await content.write(pieces(kept), { ...options, user: 'keep' });
  const drop = await content.write(pieces(gone), { ...options, user: 'drop' });
  await content.release(drop.content, 'drop');
  for (const host of cluster.hosts)
    await until('one is left', async () => (await host.files()).join() === chunkIdOf(kept));
  t.true(kept.equals(await collect(content.read(keep.content))));
});

test('collection: an upload that failed leaves no file', async (t) => {
  await using cluster = await startCluster(3, { settings: eager });
  async function* broken(): AsyncGenerator<Uint8Array, void> {
    yield* pieces(randomBytes(9 * MiB));
    throw new Error('gone');
  }
  const write = cluster.host(0).chunks.content.write(broken(), { user: 'u', bytesMax: 9 * MiB, digests: [] });
  await t.throwsAsync(write);
  for (const host of cluster.hosts)
    await until('nothing is left', async () => (await host.files()).length === 0);
});

test('collection: uploads that race deletes of the same content never lose a byte', async (t) => {
  await using cluster = await startCluster(3, { settings: { ...eager, collectGraceMs: 60 } });
  const bytes = randomBytes(100_000);
  const id = chunkIdOf(bytes);
  // Each step of an upload takes time, so that the collector runs between them.
  cluster.bulkHook = () => sleep(Math.random() * 20);
  cluster.tables.beforePut = () => sleep(Math.random() * 100);
  let deletions = 0;
  for (let round = 0; round < 60; round++) {
    const writer = cluster.host(round % 3).chunks.content;
    const written = await writer.write(pieces(bytes), { user: `u${round}`, bytesMax: MiB, digests: [] });
    // Held for longer than the grace now and then, so that a wrong collector has its chance.
    await sleep(round % 4 === 0 ? 150 : 5);
    const reader = cluster.host((round + 1) % 3).chunks.content;
    t.true(bytes.equals(await collect(reader.read(written.content))));
    await writer.release(written.content, `u${round}`);
    await sleep((round * 13) % 130);
    if (!(await cluster.host(0).files()).includes(id)) deletions += 1;
  }
  t.true(deletions > 0, 'the collector was at work');
});

test('collection: an uploader that sleeps for long before its reference stands loses no byte', async (t) => {
  await using cluster = await startCluster(3, { settings: eager });
  const bytes = randomBytes(MiB);
  const asleep = Promise.withResolvers<void>();
  const awake = Promise.withResolvers<void>();
  cluster.tables.beforePut = () => {
    asleep.resolve();
    return awake.promise;
  };
  const { content } = cluster.host(0).chunks;
  const writing = content.write(pieces(bytes), { user: 'u', bytesMax: MiB, digests: [] });
  await asleep.promise;
  // A host asks about a chunk that it holds: when it finds it, and again before it deletes it.
  await until(
    'three hosts have looked twice whether somebody uses it',
    () => cluster.tables.ranges.length >= 6,
  );
  for (const host of cluster.hosts)
    await until('it was collected', async () => (await host.files()).length === 0);
  awake.resolve();
  const written = await writing;
  t.true(bytes.equals(await collect(cluster.host(1).chunks.content.read(written.content))));
  await sleep(2 * eager.collectGraceMs);
  t.true(bytes.equals(await collect(cluster.host(2).chunks.content.read(written.content))));
});

test('collection: a put between the last look at the references and the deletion saves the chunk', async (t) => {
  await using disk = await temporaryFiles();
  const { id, bytes } = disk.chunk;
  await disk.files.put(id, bytes);
  let looks = 0;
  const collector = disk.collector({
    // The second look is the last one. While it is out, an upload of the same bytes comes.
    any: async () => {
      looks += 1;
      if (looks === 2) await disk.files.put(id, bytes);
      return false;
    },
  });
  await collector.walk(disk.signal);
  t.is(looks, 2);
  t.true(await disk.files.has(id));
  await collector.walk(disk.signal);
  t.false(await disk.files.has(id), 'without a put it goes');
});

test('collection: nothing goes before its grace, however often the collector looks', async (t) => {
  await using disk = await temporaryFiles(3_600_000);
  const { id, bytes } = disk.chunk;
  await disk.files.put(id, bytes);
  const collector = disk.collector({ any: async () => false });
  for (let look = 0; look < 3; look++) await collector.walk(disk.signal);
  t.true(await disk.files.has(id));
});

test('collection: owners of references that do not answer free nothing', async (t) => {
  await using disk = await temporaryFiles();
  const { id, bytes } = disk.chunk;
  await disk.files.put(id, bytes);
  const collector = disk.collector({
    any: async () => {
      throw new ShoalError('QUORUM_MISSED', 'nobody answers');
    },
  });
  await collector.walk(disk.signal);
  await collector.sweep(disk.signal);
  t.true(await disk.files.has(id));
});

test('collection: a restart does not begin the grace period again', async (t) => {
  await using disk = await temporaryFiles(1000);
  await disk.files.put(disk.chunk.id, disk.chunk.bytes);
  const first = disk.collector({ any: async () => false });
  await first.walk(disk.signal);
  disk.clock.ms = 900;
  await first.sweep(disk.signal);
  disk.clock.ms = 5000;
  let events = 0;
  const { sweep, backlog } = disk.collector({ any: async () => false }, { onDeleted: () => events++ });
  await sweep(disk.signal);
  t.is(backlog.bytes(), disk.chunk.bytes.length);
  disk.clock.ms += 100;
  await sweep(disk.signal);
  t.deepEqual([await disk.files.has(disk.chunk.id), backlog.bytes(), events], [false, 0, 1]);
});

test('collection: a walk goes on where the last process left it', async (t) => {
  await using disk = await temporaryFiles();
  const ids = Array.from({ length: 1030 }, (_, at) => at.toString(16).padStart(64, '0'));
  const files = { ...disk.files, list: (after = '') => ids.filter((id) => id > after) };
  const dying = { any: async (id) => id !== ids[1025] || Promise.reject(new Error('killed')) };
  await t.throwsAsync(disk.collector(dying, { files }).walk(disk.signal));
  const asked = [];
  await disk.collector({ any: async (id) => asked.push(id) > 0 }, { files }).walk(disk.signal);
  t.deepEqual(asked, ids.slice(1024));
});

test('collection: it works while the local store is full', async (t) => {
  await using disk = await temporaryFiles();
  await disk.files.put(disk.chunk.id, disk.chunk.bytes);
  disk.store.transact = () => Promise.reject(new ShoalError('DISK_FULL', 'full'));
  await disk.collector({ any: async () => false }).walk(disk.signal);
  t.false(await disk.files.has(disk.chunk.id));
});

/** Three hosts with the default waits, past their first walk, that hold one content of `count` chunks. */
const withContent = async (t, { count = 1, code = undefined } = {}) => {
  const cluster = await startCluster(3);
  t.teardown(cluster[Symbol.asyncDispose]);
  await sleep(1.1 * minuteMs);
  const store = cluster.host(0).chunks.content;
  const bytes = Array.from({ length: count }, () => randomBytes(128 * KiB));
  const content = { kind: 'chunks', chunks: [] };
  const options = { user: 'u', bytesMax: MiB, digests: [], code, wantsEveryCopy: true };
  for (const each of bytes) content.chunks.push(...(await store.write(pieces(each), options)).content.chunks);
  const countOn = async (host) => (await host.files()).length + (await host.fragments()).length;
  return {
    cluster,
    content,
    bytes: Buffer.concat(bytes),
    release: () => store.release(content, 'u'),
    heldAfterAMinute: () => sleep(minuteMs).then(() => Promise.all(cluster.hosts.map(countOn))),
  };
};

for (const code of [undefined, { data: 2, parity: 1 }])
  test(`collection: deleted ${code ? 'stripes' : 'copies'} are counted, and a command frees them despite a restart`, async (t) => {
    const { cluster, release, heldAfterAMinute } = await withContent(t, { code });
    const waitingKiB = () => Math.round(cluster.host(1).chunks.status().bytesToFree / KiB);
    await release();
    t.deepEqual(await heldAfterAMinute(), [1, 1, 1]);
    t.is(waitingKiB(), code ? 64 : 128);
    for (const host of cluster.hosts) {
      host.chunks.run('repair');
      await host.restart();
    }
    t.deepEqual(await heldAfterAMinute(), [0, 0, 0]);
    t.is(waitingKiB(), 0);
  });

test('collection: pressure frees deleted data with a host down, and there when it is back', async (t) => {
  const { cluster, release, heldAfterAMinute } = await withContent(t);
  cluster.isFull = true;
  cluster.setDown(2, true);
  await release();
  t.deepEqual(await heldAfterAMinute(), [0, 0, 1]);
  cluster.setDown(2, false);
  t.deepEqual(await heldAfterAMinute(), [0, 0, 0]);
});

test('collection: a download of deleted content ends intact under pressure', async (t) => {
  const { cluster, content, bytes, release, heldAfterAMinute } = await withContent(t, { count: 4 });
  cluster.isFull = true;
  const download = cluster.host(1).chunks.content.read(content);
  const first = Buffer.from((await download.next()).value);
  await release();
  t.deepEqual(await heldAfterAMinute(), [4, 4, 4]);
  t.true(bytes.equals(Buffer.concat([first, await collect(download)])));
  t.deepEqual(await heldAfterAMinute(), [0, 0, 0]);
});

const obstacles = {
  'a host does not report its reads': (cluster) => cluster.starting.add(cluster.host(2).id),
  'a host may be of an earlier release': (cluster) => Object.assign(cluster, { format: 9 }),
  'a backup holds what is released': (cluster) => cluster.host(2).chunks.content.holdReleased(),
};
for (const [what, arrange] of Object.entries(obstacles))
  test(`collection: the whole grace period applies while ${what}`, async (t) => {
    const { cluster, release, heldAfterAMinute } = await withContent(t);
    arrange(cluster);
    await release();
    for (const { chunks } of cluster.hosts) chunks.run('repair');
    t.deepEqual(await heldAfterAMinute(), [1, 1, 1]);
  });

test('collection: a reference that lands after its upload has failed is released', async (t) => {
  await using cluster = await startCluster(1);
  cluster.tables.beforePut = () => sleep(minuteMs);
  const { content } = cluster.host(0).chunks;
  await t.throwsAsync(
    content.write(pieces(randomBytes(20 * KiB)), { user: 'u', bytesMax: MiB, digests: [] }),
  );
  await sleep(minuteMs);
  t.deepEqual(await cluster.tables.users(), []);
});
