/** One cluster's archives on fake tables, with a real directory or a real S3 as the target. */
import { randomBytes } from 'node:crypto';
import { globSync, mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ensureMarker } from '../../../agent/backup/archive/marker.ts';
import { openArchive } from '../../../agent/backup/archive/open-archive.ts';
import { openArchives } from '../../../agent/backup/archives.ts';
import { openChecks } from '../../../agent/backup/checks.ts';
import { openStore } from '../../../agent/backup/target/open-store.ts';
import { openVerifier } from '../../../agent/backup/verify.ts';
import { chunkIdOf } from '../../../agent/chunk/chunk-name.ts';
import { fakeRuntime } from '../../fake/http.ts';
import { fakeTables } from '../../fake/tables.ts';

export const key = 'ab'.repeat(32);
export const { signal } = new AbortController();
export const alone = { signal, mayDelete: async () => {} };
/** Long enough for an object of its own. */
export const large = () => randomBytes(300_000);
export const pieceOf = (bytes) => ({ id: chunkIdOf(bytes), length: bytes.length });

export const temporaryFolder = (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-archive-'));
  t.teardown(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
};

export const filesIn = (folder, pattern = '**') =>
  globSync(join(folder, pattern)).filter((path) => statSync(path).isFile());

export const openCluster = async (address, { clusterId = 'c1', ...settings } = {}) => {
  const base = fakeRuntime();
  const time = { aheadMs: 0 };
  const runtime = { ...base, clock: { ...base.clock, wallMs: () => Date.now() + time.aheadMs } };
  const tables = fakeTables();
  const retention = { last: 1, daily: 0, weekly: 0, monthly: 0 };
  const target = { id: 't1', name: 'offsite', key, retention, bytesPerSecond: null, ...address, ...settings };
  const checks = openChecks(tables, async () => {});
  const archives = openArchives({ runtime, tables, clusterId, checks, targets: { get: async () => target } });
  const verifier = openVerifier({
    runtime,
    clusterId,
    archives,
    checks,
    journal: { append() {} },
    stopping: signal,
  });
  await ensureMarker(openStore(runtime, target), target.key, signal);
  let count = 0;

  /** All of a run but its commit. */
  const send = async (chunks, buckets = {}, records = []) => {
    time.aheadMs += 10;
    const startedAtMs = runtime.clock.wallMs();
    const writer = await archives.writer(target, signal);
    const list = writer.writePart({ kind: 'chunks', resourceId: 'disk' });
    const stored = [];
    for (const bytes of chunks) {
      stored.push((await writer.findChunk(pieceOf(bytes))) ?? (await writer.putChunk(pieceOf(bytes), bytes)));
      await list.add(stored.at(-1));
    }
    const rows = writer.writePart({ kind: 'rows' });
    await rows.add({ table: 'flavor', row: { name: 'm1.tiny' } });
    for (const row of records) await rows.add(row);
    const parts = [await list.end(), await rows.end()];
    for (const [resourceId, row] of Object.entries(buckets)) {
      const bucket = writer.writePart({
        kind: 'rows',
        projectId: 'p',
        resourceId,
        about: { type: 'bucket' },
      });
      await bucket.add({ table: 'object-container', row });
      parts.push(await bucket.end());
    }
    await writer.flush();
    const commit = async (facts = {}) => {
      const manifest = await writer.commit(
        {
          ...{
            id: `${clusterId}-b${++count}`,
            clusterName: 'lab',
            format: 7,
            release: '0.7.0',
            warnings: [],
          },
          ...{
            startedAtMs,
            endedAtMs: startedAtMs,
            keys: { secret: 'cluster secret', dataKeys: [] },
            ...facts,
          },
        },
        parts,
      );
      return { manifest, stored, sentBytes: writer.sentBytes() };
    };
    return { stored, commit };
  };

  return {
    ...{ runtime, time, tables, target, archives, checks, verifier, send },
    backUp: async (chunks, facts = {}) => (await send(chunks)).commit(facts),
    prune: (options = alone) => archives.prune(target, options),
    ids: async () => (await (await archives.open(target)).backups(clusterId)).backups.map(({ id }) => id),
    async verify(id = undefined) {
      await verifier.start(target, id, signal);
      await verifier.stopped();
      return verifier.show(target);
    },
  };
};

/** The chunks of a backup, from the target and the key alone. */
export const readBack = async (access, manifest) => {
  const archive = await openArchive(fakeRuntime(), access);
  const chunks = [];
  for await (const part of archive.parts(manifest))
    for await (const item of archive.readPart(manifest.clusterId, part))
      if (part.kind === 'chunks') chunks.push(Buffer.from(await archive.getChunk(manifest.clusterId, item)));
  return chunks;
};

/** Ava's own comparison of long buffers takes seconds. */
export const isSame = (actual, expected) =>
  actual.length === expected.length && actual.every((bytes, at) => bytes.equals(expected[at]));
