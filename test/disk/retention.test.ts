/** Snapshots hold what was written, and space is given back only when nothing needs it. */
import { KiB, secondMs } from '../../proto/units.ts';
import { disk, scripted } from './script.ts';

const eager = { refreshEveryMs: secondMs };
const snapshot = { diskId: 'd', snapshotId: 's' };
const clone = { ...disk, id: 'clone', source: { snapshot } };

const compact = async ({ a }) => {
  const ref = { diskId: 'd', snapshotId: 'compact' };
  await a.disks.snapshot(ref);
  await a.disks.deleteSnapshot(ref);
};
const untilSwept = async (s) => {
  await s.until('the disk is swept', async () => {
    const record = await s.record();
    return !record || record.swept === record.changes;
  });
  await s.sleep(secondMs);
};
const readClone = async (s) => (await s.c.attach(1, { diskId: 'clone' })).read(1);

scripted(
  'snapshot: it holds unflushed writes, and keeps them when the disk is overwritten and deleted',
  async (t, s) => {
    await s.guest.write(0, 1);
    await s.b.disks.snapshot(snapshot);
    await s.guest.write(0, 2);
    await compact(s);
    await s.a.disks.delete('d');
    await untilSwept(s);
    await s.b.disks.create(clone);
    t.deepEqual(await readClone(s), [1]);
  },
  eager,
);

scripted('snapshot: it waits for a closed segment that is still being compacted', async (t, s) => {
  await s.guest.write(0, 1);
  const put = s.hold({ kind: 'put chunk' });
  const compacted = compact(s);
  await put.reached;
  const taken = s.b.disks.snapshot(snapshot);
  t.true(await s.waits(taken, secondMs));
  put.release();
  await Promise.all([compacted, taken]);
});

scripted('snapshot: it holds the log that a detached writer left', async (t, s) => {
  await s.guest.write(0, 1);
  await s.guest.flush();
  const mend = s.block({ kind: 'seal' });
  await s.b.disks.detach('d', 'server');
  await s.sleep(secondMs);
  mend();
  await s.c.disks.snapshot(snapshot);
  await s.c.disks.create(clone);
  t.deepEqual(await readClone(s), [1]);
});

for (const [what, change] of [
  ['overwritten', (s) => s.guest.write(0, 2).then(() => compact(s))],
  ['deleted', (s) => s.a.disks.delete('d')],
])
  scripted(
    `sweep: a pin keeps the chunks of a new clone whose parent is ${what}`,
    async (t, s) => {
      await s.guest.write(0, 1);
      await s.a.disks.snapshot(snapshot);
      const mend = s.block({ kind: 'share chunk' });
      await s.b.disks.create(clone);
      await s.a.disks.deleteSnapshot(snapshot);
      await change(s);
      await untilSwept(s);
      t.deepEqual(await readClone(s), [1]);
      t.is((await s.record())?.pins.length, 1);
      mend();
      await s.until('the pin is gone', async () => !(await s.record())?.pins.length);
      await s.a.disks.delete('d');
      await s.until('the parent is gone', async () => !(await s.record()));
      await s.sleep(secondMs);
      await s.c.disks.release('clone');
      t.deepEqual(await (await s.b.attach(2, { diskId: 'clone' })).read(1), [1]);
      await s.b.disks.delete('clone');
      await s.until('all chunks are gone', () => s.chunks().length === 0);
    },
    eager,
  );

scripted(
  'sweep: the pin of a clone that is still being created stays',
  async (t, s) => {
    await s.guest.write(0, 1);
    await s.a.disks.snapshot(snapshot);
    const ready = s.hold({ kind: 'change record', name: 'clone' }, { skip: 1 });
    const created = s.b.disks.create(clone);
    await ready.reached;
    await s.a.disks.deleteSnapshot(snapshot);
    await s.a.disks.delete('d');
    await untilSwept(s);
    ready.release();
    await created;
    t.deepEqual(await readClone(s), [1]);
  },
  eager,
);

scripted(
  'sweep: packs that wait for their commit stay',
  async (t, s) => {
    await s.a.disks.snapshot(snapshot);
    const commit = s.hold({ kind: 'change record', from: s.a.id }, { skip: 1 });
    await s.guest.write(0, 1, 8);
    await commit.reached;
    await s.b.disks.deleteSnapshot(snapshot);
    await untilSwept(s);
    commit.release();
    await s.sleep(secondMs);
    t.deepEqual(await (await s.b.attach(2)).read(1), [1]);
  },
  { segmentBytes: 32 * KiB },
);

scripted(
  'sweep: the search for orphans keeps the packs of a disk',
  async (t, s) => {
    await s.guest.write(0, 1);
    await compact(s);
    await s.sleep(20 * secondMs);
    t.deepEqual(await (await s.b.attach(2)).read(1), [1]);
  },
  { chunks: { claimAgeMs: secondMs, orphansEveryMs: 3 * secondMs, collectEveryMs: 2 * secondMs } },
);

scripted(
  'sweep: releasing an old reference to a chunk keeps a newer one',
  async (t, s) => {
    await s.guest.write(0, 1);
    await s.a.disks.snapshot(snapshot);
    await s.b.disks.create(clone);
    await s.until('the clone has its references', async () => (await s.record()).pins.length === 0);
    const release = s.hold({ kind: 'release chunk', from: s.b.id });
    await s.b.disks.delete('clone');
    await release.reached;
    await s.c.disks.create(clone);
    await s.until('the new clone has its own', async () => (await s.record()).pins.length === 0);
    release.release();
    await s.a.disks.deleteSnapshot(snapshot);
    await s.a.disks.delete('d');
    await untilSwept(s);
    t.deepEqual(await readClone(s), [1]);
  },
  eager,
);

scripted('cleaning: that of an idle disk does not undo the writes of a new writer', async (t, s) => {
  await s.guest.write(0, 1, 200);
  await s.a.disks.snapshot(snapshot);
  await s.guest.write(1, 0, 199);
  await s.a.disks.release('d');
  await untilSwept(s);
  const cleaning = s.hold({ kind: 'put chunk', from: s.b.id });
  await s.b.disks.deleteSnapshot(snapshot);
  await cleaning.reached;
  await (await s.c.attach(2)).write(0, 2);
  await s.c.disks.release('d');
  cleaning.release();
  await s.sleep(secondMs);
  t.deepEqual(await (await s.a.attach(3)).read(2), [2, 0]);
});

scripted('write: content that was loaded while a writer came and went is not committed', async (t, s) => {
  await s.a.disks.release('d');
  const put = s.hold({ kind: 'put chunk', from: s.b.id });
  const loaded = s.b.disks.write('d', [{ offset: 0, bytes: Buffer.alloc(4 * KiB, 1) }]);
  await put.reached;
  await (await s.c.attach(2)).write(0, 2);
  await s.c.disks.release('d');
  put.release();
  await t.throwsAsync(loaded, { code: 'CONTENDED' });
  t.deepEqual(await (await s.a.attach(3)).read(1), [2]);
});

scripted(
  'create: no disk is made of an image that was deleted before the disk had its references',
  async (t, s) => {
    const content = { kind: 'inline', bytes: Buffer.alloc(512, 1) };
    const image = { format: 'raw', content, confirm: () => Promise.reject(new Error('deleted')) };
    await t.throwsAsync(s.b.disks.create({ ...clone, source: { image } }), { message: 'deleted' });
    t.is(await s.b.disks.get('clone'), undefined);
  },
);
