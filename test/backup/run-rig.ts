/** Backup runs on hosts in one process. They share tables and chunks in memory, and write a real archive to a folder. */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as nextTick } from 'node:timers/promises';
import { ensureMarker } from '../../agent/backup/archive/marker.ts';
import { openArchive } from '../../agent/backup/archive/open-archive.ts';
import { openArchives } from '../../agent/backup/archives.ts';
import { openChecks } from '../../agent/backup/checks.ts';
import { openRuns } from '../../agent/backup/run/open-runs.ts';
import { openSite } from '../../agent/backup/site/open-site.ts';
import { openStore } from '../../agent/backup/target/open-store.ts';
import { openTargets } from '../../agent/backup/targets.ts';
import { chunkIdOf } from '../../agent/chunk/chunk-name.ts';
import { fixedFormats } from '../../agent/membership/formats.ts';
import { ShoalError } from '../../proto/error.ts';
import { fakeContent } from '../fake/content.ts';
import { fakeRuntime } from '../fake/http.ts';
import { steadyClock } from '../fake/steady-time.ts';
import { fakeTables } from '../fake/tables.ts';
import { hostId } from '../membership/fake-network.ts';
import { testMembers } from '../table/network.ts';
import { until } from '../until.ts';

export const clusterId = 'c'.repeat(32);
/** The hosts' timers run this much faster. */
const speed = 50;

/** Calls `before` ahead of each of the object's methods that are named. */
const intercepted = (target, names: string[], before) => ({
  ...target,
  ...Object.fromEntries(
    names.map((name) => [
      name,
      async (...args) => {
        await before(name, ...args);
        return target[name](...args);
      },
    ]),
  ),
});

/** Servers, volumes and buckets. A disk is a list of chunks, which stay while it or a capture has them. */
const fakeCloud = () => {
  const content = fakeContent();
  const resources = new Map();
  const buckets = new Map<string, Map<string, object>>();
  const captures = new Map();
  const orphans = [];
  const store = async (user: string) =>
    (await content.write([randomBytes(600)], { user, bytesMax: 600, inlineBytesMax: 0, digests: [] }))
      .content;
  const addChunks = async (id: string, count: number) => {
    for (let index = 0; index < count; index++) resources.get(id).chunks.push(...(await store(id)).chunks);
  };
  const capture = (id: string, pointId: string, volumeIds: string[] = []) => {
    const key = `${id}/${pointId}`;
    if (!captures.has(key)) {
      const states = [id, ...volumeIds].map((each) => [each, [...resources.get(each).chunks]]);
      captures.set(key, { states: new Map(states), atMs: steadyClock.wallMs() });
    }
    const { kind } = resources.get(id);
    const refOf = (diskId: string) => ({ diskId, snapshotId: key });
    return { subject: { kind, id, projectId: 'p1' }, pointId, atMs: captures.get(key).atMs, refOf };
  };
  const require = (id: string) => {
    const found = resources.get(id);
    if (!found) throw new ShoalError('NOT_FOUND', `Cannot find ${id}`);
    if (found.error) throw found.error;
    return found;
  };
  const saved = (id: string) => ({ id, projectId: 'p1', name: id });

  return {
    ...{ content, resources, captures, addChunks },
    async add(kind: string, id: string, chunkCount: number, more = {}) {
      resources.set(id, { kind, chunks: [], volumeIds: [], ...more });
      await addChunks(id, chunkCount);
    },
    async putObject(bucket: string, name: string, needs = []) {
      const objects = buckets.get(bucket) ?? new Map();
      const [old, user] = [objects.get(name), randomBytes(8).toString('hex')];
      buckets.set(bucket, objects.set(name, { user, needs, content: await store(user) }));
      if (old) await content.release(old.content, old.user);
      return objects.get(name).content.chunks[0].id;
    },
    orphans,
    parts: {
      sources: {
        async *list() {
          for (const [id, { kind }] of resources) yield { kind, ...saved(id) };
        },
        hasData: async ({ id }) => resources.has(id),
        snapshotsOf: async () => [],
        orphanedSnapshots: () => orphans,
      },
      captures: {
        async captureServer(id, pointId) {
          const { volumeIds } = require(id);
          const { refOf, ...ref } = capture(id, pointId, volumeIds);
          const disks = volumeIds.map((volumeId) => ({ id: volumeId, volumeId, storage: 'volume' }));
          const server = { record: { ...saved(id), disks }, volumes: volumeIds.map(saved) };
          return {
            ...ref,
            isQuiesced: true,
            server,
            disks: Object.fromEntries([id, ...volumeIds].map((each) => [each, refOf(each)])),
          };
        },
        async captureVolume(id, pointId) {
          require(id);
          const { refOf, ...ref } = capture(id, pointId);
          return { ...ref, volume: saved(id), disk: refOf(id) };
        },
        keep: async ({ subject, pointId }) => captures.has(`${subject.id}/${pointId}`),
        release: async ({ subject, pointId }) => void captures.delete(`${subject.id}/${pointId}`),
      },
      disks: {
        describe: async ({ diskId, snapshotId }) => ({ root: captures.get(snapshotId).states.get(diskId) }),
        async *chunksOf({ root }) {
          yield* root;
        },
      },
      rows: {
        async *buckets() {
          for (const name of buckets.keys()) yield { kind: 'bucket', projectId: 'p1', name };
        },
        async *exportRows({ kind, name }) {
          if (kind === 'records') yield { saved: { table: 'flavor', sortKey: '1', row: {} }, pieces: [] };
          for (const [sortKey, row] of [...(buckets.get(name) ?? [])])
            yield { saved: { table: 'object', sortKey, row }, pieces: row.content.chunks, needs: row.needs };
        },
      },
    },
  };
};

export const openRig = async (t, { hosts: hostCount = 1, target: settings = {} } = {}) => {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-runs-'));
  const cloud = fakeCloud();
  const inner = fakeTables();
  const opened = new Map();
  const tablesOf = (before) => {
    const open = (kind: string, names: string[]) => (schema) => {
      if (!opened.has(schema.name)) opened.set(schema.name, inner[kind](schema));
      return intercepted(opened.get(schema.name), names, before);
    };
    return {
      rows: open('rows', ['get', 'put', 'delete', 'range']),
      registers: open('registers', ['get', 'change', 'range']),
    };
  };
  const targets = openTargets(tablesOf(() => {}));
  const target = {
    ...{
      id: 'a'.repeat(32),
      name: 'offsite',
      url: folder,
      key: 'ab'.repeat(32),
      createdAtMs: steadyClock.wallMs(),
    },
    ...{ everyMs: null, bytesPerSecond: null, buckets: ['*'], isPaused: false },
    ...{ retention: { last: 10, daily: 0, weekly: 0, monthly: 0 }, ...settings },
  };
  const ids = Array.from({ length: hostCount }, (_, index) => hostId(index));
  const hosts = [];
  /** `hook` runs ahead of each call of a table, the captures, the chunks and the archive. `aheadMs` moves the wall clocks. */
  const world = {
    hook: async (_call: string, _host, ..._args) => {},
    aheadMs: 0,
    reads: new Set(),
    journal: [],
    judge: undefined,
  };

  const startHost = (index: number) => {
    const { clock, timers, ...rest } = fakeRuntime();
    const runtime = {
      ...rest,
      clock: { wallMs: () => clock.wallMs() + world.aheadMs, monotonicMs: () => clock.monotonicMs() * speed },
      timers: {
        after: (ms, work) => timers.after(ms / speed, work),
        sleep: (ms, signal) => timers.sleep(ms / speed, signal),
      },
    };
    const members = testMembers(ids[index], ids);
    const host = { index, members, handlers: new Map(), frozen: undefined, froze: Promise.withResolvers() };
    const before = async (call, ...args) => {
      await host.frozen?.promise;
      await world.hook(call, host, ...args);
      await host.frozen?.promise;
    };
    const tables = tablesOf((...args) => nextTick().then(() => before(...args)));
    const real = openArchives({
      runtime,
      tables,
      clusterId,
      targets,
      checks: openChecks(tables, async () => {}),
    });
    const archives = {
      ...intercepted(real, ['open', 'prune'], before),
      writer: async (...args) =>
        intercepted(await real.writer(...args), ['putChunk', 'flush', 'commit'], before),
    };
    const read = async (id) => {
      await before('read', id);
      world.reads.add(id);
      if (!cloud.content.chunks.has(id)) throw new ShoalError('DAMAGED', `No copy of ${id} is left`);
      return cloud.content.chunks.get(id);
    };
    const handle = (name, handler) => host.handlers.set(name, handler);
    const site = openSite({
      runtime,
      tables,
      clusterId,
      formats: fixedFormats(),
      gossip: { publish() {}, subscribe() {} },
      journal: { append() {} },
      origin: async () => undefined,
      ownNotice: async () => undefined,
    });
    const runs = openRuns({
      site,
      ...cloud.parts,
      ...{
        runtime,
        tables,
        members,
        archives,
        clusterId,
        targets: openTargets(tables),
        formats: fixedFormats(),
      },
      captures: intercepted(cloud.parts.captures, ['captureServer', 'captureVolume', 'release'], before),
      chunks: { content: intercepted(cloud.content, ['retain'], before), single: { read } },
      async clusterFacts() {
        await before('clusterFacts');
        return { clusterName: 'test', format: 7, release: '0.7.0', keys: { secret: 's', dataKeys: [] } };
      },
      rpc: {
        handle,
        notify: (to, name, body) => hosts[ids.indexOf(to)].handlers.get(name)(ids[index], body),
      },
      gossip: { publish() {}, subscribe() {} },
      journal: { append: (event) => world.journal.push(event) },
      http: { serve: ({ name }, handler) => handle(name, handler) },
      holdReleased: () => new DisposableStack(),
      judgeBy: (_kind, judge) => Object.assign(world, { judge }),
    });
    runs.start();
    const setState = (state) => {
      for (const other of hosts) if (other !== host) other.members.set(ids[index], state);
    };
    hosts[index] = Object.assign(host, {
      runs,
      site,
      archives: real,
      call: async (name, body = {}) => (await host.handlers.get(name)({ body, record() {} })).body,
      /** It does nothing more, and the others find it dead, until it is thawed. */
      freeze() {
        host.frozen ??= Promise.withResolvers();
        host.froze.resolve();
        host.froze = Promise.withResolvers();
        setState('dead');
      },
      thaw() {
        host.frozen?.resolve();
        host.frozen = undefined;
        setState('alive');
      },
    });
    everyHost.push(host);
    return host;
  };
  const everyHost = [];
  t.teardown(async () => {
    world.hook = async () => {};
    for (const host of everyHost) host.thaw();
    await Promise.all(everyHost.map(({ runs }) => runs.stop()));
    rmSync(folder, { recursive: true, force: true });
  });
  await ensureMarker(openStore(fakeRuntime(), target), target.key, new AbortController().signal);
  await targets.add(target);
  for (const index of ids.keys()) startHost(index);

  /** Like a client, it asks another host if the first one stops before it has answered. */
  const call = async (name, body?) => {
    const host = hosts.find(({ frozen }) => !frozen);
    return (await Promise.race([host.call(name, body), host.froze.promise])) ?? call(name, body);
  };
  const status = async () => (await call('listBackupRuns')).targets[0];
  const start = async () => (await call('startBackupRuns')).runs[0].id;
  const ended = (id: string) =>
    until(
      `run ${id} has ended`,
      async () => (await status()).runs.find((run) => run.id === id && run.endedAtMs),
      60_000,
    );
  const archive = () => openArchive(fakeRuntime(), target);

  /** Reads a backup back: by resource, its item or rows, and the ids of its chunks, whose bytes are checked. */
  const readBack = async (id: string) => {
    const from = await archive();
    const manifest = await from.backup(clusterId, id);
    const found = {};
    for await (const part of from.parts(manifest)) {
      const items = await Array.fromAsync(from.readPart(clusterId, part));
      if (part.kind === 'chunks')
        for (const chunk of items) t.is(chunkIdOf(await from.getChunk(clusterId, chunk)), chunk.id);
      const name = part.resourceId ?? 'records';
      found[name] = {
        ...found[name],
        [part.kind]: part.kind === 'chunks' ? items.map((chunk) => chunk.id) : items,
      };
    }
    return { manifest, found };
  };
  const rowCount = async (table: string) =>
    (await opened.get(table).range(target.id, { limit: 1_000 })).entries.length;

  return {
    ...{
      ...cloud,
      world,
      folder,
      target,
      targets,
      hosts,
      startHost,
      call,
      status,
      start,
      ended,
      archive,
      readBack,
      rowCount,
    },
    run: async () => ended(await start()),
    chunkIdsOf: (id: string) => cloud.resources.get(id).chunks.map((chunk) => chunk.id),
  };
};
