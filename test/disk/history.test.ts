/** A disk has one history: an old writer is fenced, and its successor finds a prefix of its writes. */
import { KiB, secondMs } from '../../proto/units.ts';
import { disk, scripted } from './script.ts';

const smallSegments = { segmentBytes: 32 * KiB };
const snapshot = { diskId: 'd', snapshotId: 's' };

/** Only hosts `a` and `b` get the flushed write. */
const flushToTwo = async (s) => {
  s.block({ kind: 'append', to: s.c.id });
  await s.guest.write(0, 1);
  await s.guest.flush();
};
/** Host `a` sees neither the register nor a seal, but still reaches the other copies. */
const blindWriter = (s) => {
  s.block({ kind: (kind) => kind.endsWith('record'), from: s.a.id });
  s.block({ kind: 'seal', to: s.a.id });
  s.block({ kind: 'drop' });
};
const cannotFlush = async (s) => {
  await s.guest.write(0, 9);
  return s.waits(s.guest.flush().catch(() => new Promise(() => {})));
};

scripted('fence: seals alone keep an old writer from flushing', async (t, s) => {
  blindWriter(s);
  await s.b.attach(2);
  t.true(await cannotFlush(s));
});

scripted('fence: a seal outlasts a restart of the agent that keeps the copy', async (t, s) => {
  blindWriter(s);
  await s.b.attach(2);
  s.c.killAgent();
  await s.c.start();
  t.true(await cannotFlush(s));
});

scripted('fence: a revert seals the log that a detached writer left', async (t, s) => {
  await s.a.disks.snapshot(snapshot);
  blindWriter(s);
  const mend = s.block({ kind: 'seal' });
  await s.b.disks.detach('d', 'server');
  mend();
  await s.c.disks.revert(snapshot);
  t.true(await cannotFlush(s));
});

for (const [step, skip] of [
  ['segment', 0],
  ['root', 1],
])
  scripted(
    `fence: an old writer cannot commit a ${step}`,
    async (t, s) => {
      const commit = s.hold({ kind: 'change record', from: s.a.id }, { skip });
      await s.guest.write(0, 1, 8);
      await commit.reached;
      const guest = await s.b.attach(2);
      await guest.write(0, 2);
      await guest.flush();
      const { root, segments } = await s.record();
      commit.release();
      await s.until('the old export is lost', () => s.a.state() === 'lost');
      t.like(await s.record(), { root, segments });
      t.deepEqual(await (await s.c.attach(3)).read(2), [2, 1]);
    },
    smallSegments,
  );

for (const [step, skip] of [
  ['root', 1],
  ['segment', 2],
])
  scripted(`fence: a takeover that was overtaken cannot commit its ${step}`, async (t, s) => {
    await s.guest.write(0, 1);
    const commit = s.hold({ kind: 'change record', from: s.b.id }, { skip });
    const late = s.b.attach(2);
    await commit.reached;
    const guest = await s.c.attach(3);
    await guest.write(1, 2);
    await guest.flush();
    commit.release();
    await t.throwsAsync(late, { code: 'CONFLICT' });
    await s.a.disks.release('d');
    t.deepEqual(await (await s.a.attach(4)).read(2), [1, 2]);
  });

scripted('fence: an export that was replaced neither resumes nor releases its successor', async (t, s) => {
  s.a.killAgent();
  await s.b.attach(2);
  await s.a.start();
  await s.until('the export has opened or is lost', () => s.a.state() !== 'opening');
  t.is(s.a.state(), 'lost');
  await s.a.disks.release('d');
  t.like(await s.c.disks.get('d'), { writer: { epoch: 2, hostId: s.b.id } });
});

scripted('fence: a writer does not take a later disk with the same id for its own', async (t, s) => {
  const mend = s.block({ kind: (kind) => kind.endsWith('record'), from: s.a.id });
  const { epoch } = await s.record();
  await s.b.disks.delete('d');
  await s.until('the record is gone', async () => !(await s.record()));
  await s.b.disks.create(disk);
  await s.b.attach(1);
  t.is((await s.record()).epoch, epoch);
  mend();
  await s.until('the old export is lost', () => s.a.state() === 'lost');
});

scripted(
  'fence: a writer whose host is only silent keeps its disk',
  async (t, s) => {
    s.a.killAgent();
    await s.sleep(30 * secondMs);
    t.like(await s.c.disks.get('d'), { writer: { hostId: s.a.id } });
  },
  { sweepEveryMs: 5 * secondMs },
);

scripted('follower: it reads unflushed writes, and its own wait for the promotion', async (t, s) => {
  const twin = await s.b.attach(2, { follow: true });
  await s.guest.write(0, 1);
  t.deepEqual(await twin.read(1), [1]);
  const written = twin.write(1, 2);
  t.true(await s.waits(written));
  await s.guest.write(2, 3);
  await s.b.attach(2);
  await written;
  t.deepEqual(await twin.read(3), [1, 2, 3]);
  await s.b.attach(2, { follow: true });
  s.b.killAgent();
  await s.b.start();
  await s.until('a repeated request to follow has not undone the promotion', () => s.b.state() === 'serving');
});

scripted('takeover: it waits while the silent hosts could be a quorum', async (t, s) => {
  await flushToTwo(s);
  const mend = s.block({ kind: 'seal', to: (host) => host !== s.c.id });
  const attached = s.c.attach(2);
  t.true(await s.waits(attached, 8 * secondMs));
  mend();
  t.deepEqual(await (await attached).read(1), [1]);
});

for (const [what, keepsFiles] of [
  ['its disk', false],
  ['its store, and has outdated log files,', true],
])
  scripted(`takeover: a host that lost ${what} does not count as an empty copy`, async (t, s) => {
    await flushToTwo(s);
    const names = keepsFiles ? s.b.logs() : [];
    const mend = s.block({ kind: 'seal', to: s.a.id });
    s.b.loseDisk();
    for (const name of names) s.b.files.write(name, new Uint8Array());
    await s.b.start();
    const attached = s.c.attach(2);
    t.true(await s.waits(attached, 8 * secondMs));
    mend();
    t.deepEqual(await (await attached).read(1), [1]);
  });

scripted('replay: a longer copy counts, also when its host is slow to send it', async (t, s) => {
  await flushToTwo(s);
  s.a.cutPower();
  const mend = s.block({ kind: 'fetch', to: s.b.id });
  const attached = s.c.attach(2);
  t.true(await s.waits(attached));
  mend();
  t.deepEqual(await (await attached).read(1), [1]);
});

scripted('replay: each record comes from a copy in which it is intact', async (t, s) => {
  for (const block of [0, 1, 2]) await s.guest.write(block, block + 1);
  await s.guest.flush();
  await s.sleep(secondMs);
  s.a.cutPower();
  const rot = (host, block) => host.files.rot(host.logs()[0], 8 * (32 + block * (4 * KiB + 32)));
  for (const block of [0, 2]) rot(s.b, block);
  rot(s.c, 1);
  t.deepEqual(await (await s.b.attach(2)).read(3), [1, 2, 3]);
});

scripted('replay: a damaged end makes it wait for the silent copy', async (t, s) => {
  await flushToTwo(s);
  s.b.files.rot(s.b.logs()[0], 8 * 100);
  const mend = s.block({ kind: 'seal', to: s.a.id });
  const attached = s.c.attach(2);
  await s.sleep(2 * secondMs);
  mend();
  t.deepEqual(await (await attached).read(1), [1]);
});

scripted(
  'replay: it stops at a segment that is not closed, although the next one has writes',
  async (t, s) => {
    await s.guest.write(0, 1);
    await s.guest.flush();
    const [first] = (await s.record()).segments;
    s.block({ kind: 'put chunk', from: s.a.id });
    s.block({ kind: 'append', name: (name) => first.copies.some((copy) => copy.name === name) });
    await s.guest.write(1, 2, 8);
    await s.sleep(secondMs / 2);
    await s.guest.write(0, 3);
    await s.sleep(secondMs / 2);
    t.is(s.b.logs().filter((name) => s.b.files.read(name).length > 0).length, 2);
    s.a.cutPower();
    t.deepEqual(await (await s.b.attach(2)).read(2), [1, 0]);
  },
  smallSegments,
);
