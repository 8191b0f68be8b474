/** A flushed write survives, whatever happens next. */
import { ShoalError } from '../../proto/error.ts';
import { KiB, secondMs } from '../../proto/units.ts';
import { scripted } from './script.ts';

const smallSegments = { segmentBytes: 32 * KiB };
const snapshot = { diskId: 'd', snapshotId: 's' };
const lostAnswer = new ShoalError('TIMEOUT', 'The answer was lost');

/** All hosts lose power, and `lost` never comes back. */
const blackout = async (hosts, lost) => {
  for (const host of hosts) host.cutPower();
  await Promise.all(hosts.filter((host) => host !== lost).map((host) => host.start()));
};

for (const [what, blocks, restMs] of [
  ['a short write', 1, 0],
  ['a long write', 4, 0],
  ['a write of several messages', 300, 0],
  ['a write that was sent before the flush', 1, secondMs],
])
  scripted(`flush: ${what} survives a power cut of all hosts and the loss of the writer`, async (t, s) => {
    await s.guest.write(0, 1, blocks);
    await s.sleep(restMs);
    await s.guest.flush();
    await blackout(s.hosts, s.a);
    t.deepEqual(await (await s.b.attach(2)).read(1, blocks - 1), [1]);
  });

scripted("flush: the writer's own copy counts only for what it has synced", async (t, s) => {
  s.block({ kind: 'append', to: s.c.id });
  const sync = s.hold({ kind: 'sync', from: s.a.id }, { isDone: true });
  await s.guest.write(0, 1);
  const first = s.guest.flush();
  await sync.reached;
  await s.guest.write(1, 2);
  const second = s.guest.flush();
  t.true(await s.waits(first, secondMs));
  sync.release();
  await second;
  await blackout(s.hosts, s.b);
  t.deepEqual(await (await s.c.attach(2)).read(2), [1, 2]);
});

scripted('flush: one copy is not enough, and no segment starts with one', async (t, s) => {
  const mend = s.block({ from: s.a.id, to: (host) => host !== undefined && host !== s.a.id });
  s.block({ kind: 'put chunk' });
  await s.guest.write(0, 1);
  const flushed = s.guest.flush();
  t.true(await s.waits(flushed));
  t.is((await s.record()).segments.length, 1);
  mend();
  await flushed;
});

scripted('flush: a copy whose sync has failed never counts again', async (t, s) => {
  s.block({ kind: 'append', to: s.c.id });
  s.block({ kind: 'put chunk' });
  const sync = s.hold({ kind: 'sync', from: s.a.id });
  await s.guest.write(0, 1);
  const flushed = s.guest.flush();
  await sync.reached;
  sync.fail(new Error('EIO'));
  await t.throwsAsync(flushed, { code: 'GONE' });
});

scripted(
  'flush: it waits for the earlier segments too, and replay goes through all of them',
  async (t, s) => {
    const [first] = (await s.record()).segments;
    s.block({ kind: 'put chunk', from: s.a.id });
    const isOfFirst = (name) => first.copies.some((copy) => copy.name === name);
    const mend = s.block({ kind: 'append', name: isOfFirst });
    await s.guest.write(0, 1, 8);
    await s.sleep(secondMs / 2);
    await s.guest.write(1, 2);
    const flushed = s.guest.flush();
    t.true(await s.waits(flushed));
    mend();
    await flushed;
    await blackout(s.hosts, s.a);
    t.deepEqual(await (await s.b.attach(2)).read(3), [1, 2, 1]);
  },
  smallSegments,
);

scripted('log: an append that arrives twice is stored once', async (t, s) => {
  s.intercept({ kind: 'append' }, (proceed) => proceed().then(proceed));
  for (const value of [1, 2]) {
    await s.guest.write(value - 1, value);
    await s.guest.flush();
  }
  await blackout(s.hosts, s.a);
  t.deepEqual(await (await s.b.attach(2)).read(2), [1, 2]);
});

scripted('log: an append that is damaged on its way does not count', async (t, s) => {
  s.a.setLying(true);
  await s.guest.write(0, 1, 4);
  const flushed = s.guest.flush();
  await s.sleep(secondMs / 2);
  s.a.setLying(false);
  await flushed;
  await blackout(s.hosts, s.a);
  t.deepEqual(await (await s.b.attach(2)).read(1), [1]);
});

scripted('log: a block that is damaged is read from a good copy, or not at all', async (t, s) => {
  await s.guest.write(0, 1);
  await s.guest.flush();
  await s.sleep(secondMs);
  const rot = (host) => host.files.rot(host.logs()[0], 8 * 32);
  for (const host of [s.a, s.b]) rot(host);
  t.deepEqual(await s.guest.read(1), [1]);
  rot(s.c);
  await t.throwsAsync(s.guest.read(1), { code: 'DAMAGED' });
});

scripted('log: an acknowledged write survives a killed agent without a flush', async (t, s) => {
  await s.guest.write(0, 1);
  s.a.killAgent();
  await s.a.start();
  t.deepEqual(await s.guest.read(1), [1]);
});

scripted('log: a running guest loses its disk if its unflushed writes are damaged', async (t, s) => {
  await s.guest.write(0, 1);
  s.a.killAgent();
  const [name] = s.a.logs();
  s.a.files.cache(name, s.a.files.read(name).with(100, 9));
  await s.a.start();
  await s.until('the export has opened or is lost', () => s.a.state() !== 'opening');
  t.is(s.a.state(), 'lost');
});

scripted(
  'log: the sweep keeps copies that are in use, and one that is about to be',
  async (t, s) => {
    await s.guest.write(0, 1);
    const roll = s.hold({ kind: 'change record', from: s.a.id });
    const taken = s.a.disks.snapshot(snapshot);
    await roll.reached;
    const sweep = s.hold({ kind: 'get record', from: s.b.id }, { skip: 1, isDone: true });
    await sweep.reached;
    sweep.release();
    await s.sleep(secondMs);
    t.is(s.b.logs().length, 2);
    roll.release();
    await taken;
  },
  { sweepEveryMs: 5 * secondMs },
);

scripted(
  'roll: writes after one whose answer was lost survive',
  async (t, s) => {
    s.block({ kind: 'put chunk', from: s.a.id });
    const roll = s.hold({ kind: 'change record', from: s.a.id }, { isDone: true });
    await s.guest.write(0, 1, 8);
    await roll.reached;
    roll.fail(lostAnswer);
    await s.sleep(3 * secondMs);
    await s.guest.write(1, 2);
    await s.guest.flush();
    await blackout(s.hosts, s.a);
    t.deepEqual(await (await s.b.attach(2)).read(3), [1, 2, 1]);
  },
  smallSegments,
);

scripted(
  'roll: no write goes to a segment that the register does not name',
  async (t, s) => {
    const roll = s.hold({ kind: 'change record', from: s.a.id });
    await s.guest.write(0, 1, 8);
    await roll.reached;
    await s.guest.write(1, 2);
    await s.guest.flush();
    await blackout(s.hosts, s.a);
    t.deepEqual(await (await s.b.attach(2)).read(3), [1, 2, 1]);
  },
  smallSegments,
);

for (const [step, kind, skip] of [
  ['its pack is stored', 'put chunk', 0],
  ['its root is committed', 'change record', 1],
]) {
  scripted(
    `compaction: the log stays until ${step}`,
    async (t, s) => {
      const held = s.hold({ kind, from: s.a.id }, { skip });
      await s.guest.write(0, 1, 8);
      await s.guest.flush();
      await held.reached;
      await s.sleep(secondMs);
      await blackout(s.hosts, s.a);
      t.deepEqual(await (await s.b.attach(2)).read(1), [1]);
    },
    smallSegments,
  );

  scripted(`takeover: the log stays until ${step}`, async (t, s) => {
    await s.guest.write(0, 1);
    await s.guest.flush();
    const held = s.hold({ kind, from: s.b.id }, { skip });
    s.b.attach(2).catch(() => {});
    await held.reached;
    await s.sleep(secondMs);
    s.b.cutPower();
    t.deepEqual(await (await s.c.attach(3)).read(1), [1]);
  });
}

scripted(
  'compaction: a commit whose answer was lost counts once, and takes only its own segment',
  async (t, s) => {
    const { version } = await s.record();
    const commit = s.hold({ kind: 'change record', from: s.a.id }, { skip: 1, isDone: true });
    await s.guest.write(0, 1, 8);
    await commit.reached;
    await s.guest.write(1, 2);
    await s.guest.flush();
    commit.fail(lostAnswer);
    await s.sleep(3 * secondMs);
    t.is((await s.record()).version, version + 1);
    await blackout(s.hosts, s.a);
    t.deepEqual(await (await s.b.attach(2)).read(3), [1, 2, 1]);
  },
  smallSegments,
);
