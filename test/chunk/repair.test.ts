import { randomBytes } from 'node:crypto';
import test from 'ava';
import { repair } from '../../agent/chunk/repair/repair.ts';
import { repairQueue } from '../../agent/chunk/repair/repair-queue.ts';
import { chunkSyncer } from '../../agent/chunk/repair/sync.ts';
import { memoryKeyValue } from '../../agent/store/memory-key-value.ts';
import type { ChunkId, HostId } from '../../proto/ids.ts';
import { MiB } from '../../proto/units.ts';
import { collect, pieces } from '../conform/content.ts';
import { steadyClock, steadyTimers, useVirtualTime } from '../fake/steady-time.ts';
import { until } from '../until.ts';
import { startCluster, type TestCluster, type TestHost } from './cluster.ts';

useVirtualTime(test);

const oneChunk = 100_000;
const upload = async (cluster: TestCluster, size: number, user = 'u') => {
  const bytes = randomBytes(size);
  const { content } = await cluster
    .host(0)
    .chunks.content.write(pieces(bytes), { user, bytesMax: 100 * MiB, digests: [] });
  return { bytes, content };
};
const count = async (cluster: TestCluster, index: number): Promise<number> =>
  (await cluster.host(index).files()).length;
const ids = (cluster: TestCluster): HostId[] => cluster.hosts.map(({ id }) => id);

test('repair: a host that lost its files without knowing finds all of them after a restart', async (t) => {
  await using cluster = await startCluster(3);
  await upload(cluster, 4 * MiB);
  for (const user of 'abcd') await upload(cluster, oneChunk, user);
  await until('it has all', async () => (await count(cluster, 1)) === 5);
  await cluster.host(1).restartEmpty();
  await until('it has all again', async () => (await count(cluster, 1)) === 5);
  t.deepEqual(await cluster.host(1).files(), await cluster.host(0).files());
  await until('nothing is queued', () => cluster.host(1).chunks.status().queued === 0);
  t.true(cluster.host(1).chunks.status().repairedBytes >= 4 * MiB + 4 * oneChunk);
});

test('repair: what nobody uses is not spread by a comparison', async (t) => {
  await using cluster = await startCluster(3, { settings: { collectEveryMs: 3_600_000 } });
  const { content } = await upload(cluster, oneChunk);
  await until('it has it', async () => (await count(cluster, 1)) === 1);
  await cluster.host(0).chunks.content.release(content, 'u');
  await upload(cluster, oneChunk, 'other');
  await until('it has both', async () => (await count(cluster, 1)) === 2);
  await cluster.host(1).restartEmpty();
  await until('the used one is back', async () => (await count(cluster, 1)) === 1);
  await until('the other was given up', () => cluster.host(1).chunks.status().queued === 0);
  t.is(await count(cluster, 1), 1);
});

test('repair: a chunk that cannot be fetched stays queued until a holder comes back', async (t) => {
  await using cluster = await startCluster(4, { owners: 3 });
  const { bytes, content } = await upload(cluster, oneChunk);
  for (const index of [1, 2]) await until('it has it', async () => (await count(cluster, index)) === 1);
  // Cut off first: the owners would mend each other faster than the test deletes.
  for (const index of [0, 1, 2]) cluster.setDown(index, true);
  for (const index of [1, 2])
    for (const id of await cluster.host(index).files()) await cluster.host(index).lose(id);
  for (const index of [1, 2]) cluster.setDown(index, false);
  await t.throwsAsync(collect(cluster.host(3).chunks.content.read(content)));
  await until('both owners know what they lack', () =>
    [1, 2].every((index) => cluster.host(index).chunks.status().missing === 1),
  );
  const { chunks } = cluster.host(2);
  await until(
    'it tells that it stands still',
    () => chunks.status().stuckMs > 0 && chunks.status().alone === 1,
  );
  await cluster.host(1).restart();
  t.is(cluster.host(1).chunks.status().missing, 1, 'the queue is on disk');
  cluster.setDown(0, false);
  for (const index of [1, 2]) await until('it is back', async () => (await count(cluster, index)) === 1);
  t.true(bytes.equals(await collect(cluster.host(3).chunks.content.read(content))));
});

test('repair: small chunks cost the throttle their bytes, not those of a whole one', async (t) => {
  await using cluster = await startCluster(3);
  cluster.host(2).chunks.configure({ repair: { maxBytesPerSecond: 500_000 } });
  cluster.setDown(2, true);
  const count = 50;
  for (let index = 0; index < count; index++)
    await cluster
      .host(0)
      .chunks.content.write(pieces(randomBytes(20_000)), { user: `u${index}`, bytesMax: MiB, digests: [] });
  const startMs = steadyClock.monotonicMs();
  cluster.setDown(2, false);
  // At this rate their bytes take 2 s. Charged as chunks of 4 MiB, they would take 7 minutes.
  await until(
    'all are repaired',
    () => cluster.host(2).chunks.status().repairedBytes >= count * 20_000,
    30_000,
  );
  t.true(steadyClock.monotonicMs() - startMs > 1_800, 'the throttle slowed the repair');
  t.is((await cluster.host(2).files()).length, count);
});

test('repair: the scrub finds damage that nobody read, and it is mended', async (t) => {
  await using cluster = await startCluster(3);
  const { bytes } = await upload(cluster, oneChunk);
  await until('it has it', async () => (await count(cluster, 2)) === 1);
  const [id] = await cluster.host(2).files();
  cluster.host(2).damage(id);
  await cluster.host(2).restart();
  await until('it is mended', () => bytes.equals(cluster.host(2).bytesOf(id)));
  t.pass();
});

test('layout: a new owner holds everything before the version counts as settled', async (t) => {
  await using cluster = await startCluster(4, { owners: 3 });
  const { bytes, content } = await upload(cluster, 4 * MiB + oneChunk);
  for (const user of 'abcd') await upload(cluster, oneChunk, user);
  const [a, b, c, d] = ids(cluster) as [HostId, HostId, HostId, HostId];
  cluster.setLayout([
    { version: 1, hosts: [a, b, c] },
    { version: 2, hosts: [b, c, d] },
  ]);
  for (const host of cluster.hosts)
    for (const syncer of host.syncers) await syncer.sync(2, new AbortController().signal);
  t.is(await count(cluster, 3), 6);
  t.is(await count(cluster, 0), 6, 'nothing is dropped while the old version lives');
  cluster.setLayout([{ version: 2, hosts: [b, c, d] }]);
  await until('the old owner dropped what is not its own', async () => (await count(cluster, 0)) === 0);
  t.true(bytes.equals(await collect(cluster.host(0).chunks.content.read(content))));
});

test('layout: a sync waits until it heard so many owners that nothing acknowledged is unknown', async (t) => {
  await using cluster = await startCluster(4, { owners: 3 });
  const [a, b, c, d] = ids(cluster) as [HostId, HostId, HostId, HostId];
  cluster.setDown(2, true);
  await upload(cluster, oneChunk);
  // Only a and b have it, and they are away now.
  cluster.setDown(0, true);
  cluster.setDown(1, true);
  cluster.setDown(2, false);
  cluster.setLayout([
    { version: 1, hosts: [a, b, c] },
    { version: 2, hosts: [a, b, d] },
  ]);
  let settled = false;
  const sync = cluster
    .host(3)
    .syncers[0]?.sync(2, new AbortController().signal)
    .then(() => {
      settled = true;
    });
  await until('c was heard', () => cluster.rpcLog.includes(`${d} chunk.differ ${c}`));
  await until('a round has ended', () => cluster.rpcLog.includes(`${d} chunk.differ ${b}`));
  t.false(settled, 'c alone cannot vouch for what a and b acknowledged');
  cluster.setDown(1, false);
  await sync;
  t.is(await count(cluster, 3), 1);
});

test('layout: a stray is kept while the copy of its owner is rotten, and mends it', async (t) => {
  await using cluster = await startCluster(2);
  const [a, b] = cluster.hosts as [TestHost, TestHost];
  await upload(cluster, oneChunk);
  await until('both have it', async () => (await count(cluster, 0)) + (await count(cluster, 1)) === 2);
  const [id] = (await b.files()) as [ChunkId];
  const good = b.bytesOf(id);
  b.damage(id);
  cluster.setLayout([{ version: 2, hosts: [b.id] }]);
  await until('the owner is mended', () => good.equals(b.bytesOf(id)));
  await a.restart();
  await until('then the stray goes', async () => (await count(cluster, 0)) === 0);
  t.true(good.equals(b.bytesOf(id)));
});

test('layout: a stray that its owner lacks is kept until the owner has fetched it', async (t) => {
  await using cluster = await startCluster(4, { owners: 3 });
  const { bytes, content } = await upload(cluster, oneChunk);
  for (const index of [0, 1, 2]) await until('all have it', async () => (await count(cluster, index)) === 1);
  // The version changes without a sync, as when an operator forces it: d has nothing.
  cluster.setLayout([{ version: 2, hosts: [cluster.host(3).id] }]);
  await until('d has fetched it', async () => (await count(cluster, 3)) === 1);
  cluster.setLayout([{ version: 2, hosts: [cluster.host(3).id] }]);
  for (const index of [0, 1, 2])
    await until('the strays are gone', async () => (await count(cluster, index)) === 0);
  t.true(bytes.equals(await collect(cluster.host(0).chunks.content.read(content))));
});

test('sync: a new owner is not done until it has fetched a chunk that failed at first', async (t) => {
  const id = 'ab'.repeat(32);
  const outcomes = ['later', 'later', 'have'];
  const sets = ['old', 'new'].map((host, index) => ({ layoutVersion: index + 1, owners: [host], quorum: 1 }));
  const syncer = chunkSyncer({
    runtime: { timers: steadyTimers, log: { info() {} } },
    ring: { self: 'new', newest: 2, partitionCount: 1, ownerSets: () => sets },
    files: { removalsDone() {} },
    compare: (_host, _partitions, fetch) => fetch([id]),
    repair: { mend: async () => new Map([[id, outcomes.shift()]]) },
  });
  await syncer.sync(2, new AbortController().signal);
  t.deepEqual(outcomes, []);
});

test('repair: checking a chunk that is already here returns its buffer to the pool', async (t) => {
  const [bytes, returned] = [Uint8Array.of(1), []];
  const { mend } = repair({
    clock: steadyClock,
    ring: { self: 'self', partitionOf: () => 0, owners: () => ['self'] },
    files: { directories: [{}], read: async () => bytes, has: async () => true },
    buffers: { give: (buffer) => returned.push(buffer) },
  });
  t.deepEqual([...(await mend(['id'], new AbortController().signal))], [['id', 'have']]);
  t.deepEqual(returned, [bytes]);
});

test('repair: the count falls as the chunks arrive, and not at the end of their batch', async (t) => {
  const runtime = { clock: steadyClock, chance: { random: () => 0.5 } };
  const queue = repairQueue({ store: memoryKeyValue(), runtime });
  const all = [...'abcd'].map((digit) => digit.repeat(64) as ChunkId);
  await queue.add(all, 'missing');
  const counts = [];
  const restore = async (id) => {
    await steadyTimers.sleep(2_000 * (all.indexOf(id) + 1));
    counts.push(queue.counts.missing);
    return 1;
  };
  const { work } = repair({
    ...{ clock: steadyClock, log: { info() {} }, queue, getChunk: { restore } },
    ring: { self: 'self', partitionOf: () => 0, owners: () => ['self'] },
    files: { directories: [{}], read: async () => undefined },
    references: { any: async () => true },
  });
  await work(new AbortController().signal);
  t.deepEqual([...counts, queue.counts.missing], [4, 3, 2, 1, 0]);
});

test('repair: a host that returns is compared with, but not again for each report that it is alive', async (t) => {
  await using cluster = await startCluster(2, { settings: { firstTurnMs: 1 } });
  const requestsAfterReport = async (isDown) => {
    const before = cluster.rpcLog.length;
    cluster.setDown(1, isDown);
    await steadyTimers.sleep(1_000);
    return cluster.rpcLog.length - before;
  };
  await requestsAfterReport(true);
  t.true((await requestsAfterReport(false)) > 0);
  t.is(await requestsAfterReport(false), 0);
});

test('sync: among many owners, only partitions whose owners or their order have changed are compared', async (t) => {
  const moved = { 3: ['self', 'new'], 7: ['h7', 'self'] };
  const ownerSets = (partition) => {
    const before = ['self', `h${partition}`];
    return [before, moved[partition] ?? before].map((owners, at) => ({
      layoutVersion: at + 1,
      owners,
      quorum: 2,
    }));
  };
  const compared = [];
  await chunkSyncer({
    ring: { self: 'self', newest: 2, partitionCount: 40, ownerSets },
    files: { removalsDone() {} },
    compare: async (host) => compared.push(host),
  }).sync(2, new AbortController().signal);
  t.deepEqual(compared, ['h3', 'h7']);
});
