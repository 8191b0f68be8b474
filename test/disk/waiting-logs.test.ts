/** A log whose quorum is on hosts that are down, and the operator's way out. */
import { secondMs } from '../../proto/units.ts';
import { scripted } from './script.ts';

const never = new AbortController().signal;
const five = { hosts: 5 };
/** One look at the waiting logs lists every shard of the disks, so it is costly. */
const lookMs = secondMs;

/** The writer and `partner` have both flushed writes. `lagging` has the first, and `spare` has no copy. */
const flushOnTwo = async (s) => {
  const [{ copies }] = (await s.record()).segments;
  const [, partner, lagging] = copies.map(({ hostId }) => s.hosts.find(({ id }) => id === hostId));
  await s.guest.write(0, 1);
  await s.guest.flush();
  await s.sleep(secondMs);
  s.block({ kind: 'append', from: s.a.id, to: lagging.id });
  await s.guest.write(1, 2);
  await s.guest.flush();
  const others = s.hosts.filter((host) => host !== s.a && host !== partner);
  const waiting = async () => (await Promise.all(others.map(({ disks }) => disks.waitingLogs(never)))).flat();
  return { partner, lagging, waiting, spare: others.find((host) => host !== lagging) };
};
const attach = (host) =>
  host.attach(2).catch((error) => (error.code === 'BUSY' ? attach(host) : Promise.reject(error)));
const giveUp = (host, diskId = 'd') => host.disks.giveUpLog(diskId, String);

scripted(
  'waiting log: it is named, starts from what is left once it is given up, and the old writer stays fenced',
  async (t, s) => {
    const { partner, spare, lagging, waiting } = await flushOnTwo(s);
    await t.throwsAsync(giveUp(spare, 'other'), { code: 'NOT_FOUND' });
    await t.throwsAsync(giveUp(spare), { code: 'CONFLICT', message: /is not waiting/ });
    await s.guest.flush();
    for (const host of [s.a, partner]) host.killAgent();
    const attached = attach(spare);
    const hosts = [s.a.id, partner.id].sort();
    const found = await s.until('it is named', async () => (await waiting())[0], lookMs);
    t.deepEqual(found, { diskId: 'd', projectId: 'p', writerId: 'server', hosts });
    t.true(await s.waits(attached, 10 * secondMs));

    t.deepEqual(await giveUp(lagging), hosts);
    t.deepEqual(await giveUp(spare), hosts, 'the request may be repeated');
    const guest = await attached;
    t.deepEqual(await guest.read(2), [1, 0]);
    t.deepEqual(await waiting(), []);
    await guest.write(1, 3);
    await guest.flush();

    await Promise.all([s.a.start(), partner.start()]);
    await s.until('the old export is lost', () => s.a.state() === 'lost');
    t.deepEqual(await guest.read(2), [1, 3]);
    await t.throwsAsync(giveUp(spare), { code: 'CONFLICT' });
  },
  five,
);

scripted(
  'waiting log: it cannot be given up once one of its hosts answers, and then loses nothing',
  async (t, s) => {
    const { partner, spare, waiting } = await flushOnTwo(s);
    for (const host of [s.a, partner]) host.cutPower();
    const attached = attach(spare);
    await s.until('it is named', async () => (await waiting())[0], lookMs);
    const mend = s.block({ kind: 'seal', to: partner.id });
    await partner.start();
    await s.until('gossip knows', async () => (await waiting()).length === 0, lookMs);
    await s.sleep(2 * secondMs);
    await t.throwsAsync(giveUp(spare), { code: 'CONFLICT', message: /answers/ });
    mend();
    t.deepEqual(await (await attached).read(2), [1, 2]);
  },
  five,
);

scripted(
  'waiting log: a writer that loses both other copies at once needs no operator',
  async (t, s) => {
    const { partner, lagging, spare } = await flushOnTwo(s);
    for (const host of [partner, lagging]) host.cutPower();
    await s.guest.write(2, 3);
    t.false(await s.waits(s.guest.flush(), 15 * secondMs));
    t.deepEqual(await (await attach(spare)).read(3), [1, 2, 3]);
  },
  five,
);
