import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { globSync, readFileSync } from 'node:fs';
import test from 'ava';
import { openJournal } from '../../agent/journal/open-journal.ts';
import { dayMs, MiB } from '../../proto/units.ts';
import { startCluster } from '../peer/cluster.ts';
import { until } from '../until.ts';

const discovery = { host: '127.0.0.1', port: 0 };

/** A journal whose wall clock is `time.day` days ahead, and which keeps events for `time.keep` days. */
const journalOf = async (t, { peer, directory, runtime }, time, roster = peer.roster) => {
  const clock = { ...runtime.clock, wallMs: () => Date.now() + time.day * dayMs, agreement: time.agreement };
  const journal = await openJournal(
    {
      runtime: { ...runtime, clock, onDeleted: (action) => time.deleted?.push(action) },
      key: peer.key,
      rpc: peer.rpc,
      roster,
      discovery: peer.discovery,
    },
    {
      directory,
      clusterId: peer.cluster.clusterId,
      retentionDays: () => time.keep,
      overflowLogBytes: MiB / 4,
    },
  );
  t.teardown(() => journal.stop().catch(() => {}));
  return journal;
};
const write = (journal, target, detail) => {
  journal.append({ requestId: null, actor: null, action: 'a.b', outcome: 'done', target, detail });
  return journal.flush();
};
const targets = async (journal) => [
  ...new Set((await journal.read({ limit: 1000 })).records.map(({ target }) => target)),
];
const shows = (journal, ...wanted) =>
  until(`the journal has ${wanted}`, async () => `${await targets(journal)}` === `${wanted}`);
const bytesOf = ({ directory }) =>
  Number.parseInt(execFileSync('du', ['-sb', `${directory}/journal`], { encoding: 'utf8' }), 10);
const logCount = ({ directory }) => JSON.parse(readFileSync(`${directory}/journal/logs.json`)).length;

test('retention: old events leave every host, their space returns, and newer ones still replicate', async (t) => {
  const { hosts } = await startCluster(t, 3, { discovery });
  const time = { day: 0, keep: 10 };
  const [writer, copy] = [await journalOf(t, hosts[0], time), await journalOf(t, hosts[1], time)];
  await Promise.all(
    Array.from({ length: 400 }, () => write(writer, 'old', { noise: randomBytes(7_500).toString('base64') })),
  );
  await until('all is copied', async () => (await copy.read({ limit: 1000 })).records.length === 400);
  const { next } = await copy.read({ limit: 1 });

  time.day = 6;
  await writer.expire();
  await write(writer, 'new');
  await shows(copy, 'old', 'new');
  time.day = 15;
  await copy.expire();
  t.deepEqual(await targets(copy), ['old', 'new'], 'a log stays for the whole period after its end');

  const before = hosts.slice(0, 2).map(bytesOf);
  time.day = 17;
  await copy.expire();
  t.deepEqual(await targets(copy), ['new']);
  const [{ target }, ...more] = (await copy.read({ after: next, limit: 10 })).records;
  t.deepEqual([target, more], ['new', []], 'a cursor into a deleted log goes on');

  // The writer still offers the old log, to a host that deleted it and to one that never had it.
  const late = await journalOf(t, hosts[2], time);
  await hosts[2].restart();
  await late.stop();
  await shows(await journalOf(t, hosts[2], time), 'new');
  await Promise.all([writer.expire(), targets(writer)]);
  for (const [at, bytes] of before.entries()) t.true(bytesOf(hosts[at]) < bytes - 2.5 * MiB);

  await writer.stop();
  await hosts[0].restart();
  const restarted = await journalOf(t, hosts[0], time);
  await write(restarted, 'newest');
  for (const journal of [restarted, copy]) await shows(journal, 'new', 'newest');
  t.deepEqual(
    hosts.flatMap(({ lines }) => lines.filter(({ level }) => level === 'error')),
    [],
  );
});

test('retention: the number of logs is bounded, and 0 keeps everything', async (t) => {
  const [host] = (await startCluster(t, 1)).hosts;
  const time = { day: 0, keep: 0 };
  const journal = await journalOf(t, host, time);
  await write(journal, 'first');
  for (time.day of [1_000, 2_000]) await journal.expire();
  t.deepEqual([await targets(journal), logCount(host)], [['first'], 1]);

  time.keep = 4;
  for (time.day = 2_001; time.day < 2_020; time.day++) {
    await write(journal, `${time.day}`);
    await journal.expire();
    t.true(logCount(host) <= 4);
  }
  const kept = await targets(journal);
  t.true(kept.includes('2016') && !kept.includes('2011'), `${kept}`);
});

test('retention: the log of a removed host goes once its last event is old', async (t) => {
  const { hosts } = await startCluster(t, 2, { discovery });
  const time = { day: 0, keep: 10 };
  const removed = new Set();
  const roster = { ...hosts[0].peer.roster, has: (host) => !removed.has(host) };
  const journal = await journalOf(t, hosts[0], time, roster);
  await write(await journalOf(t, hosts[1], time), 'farewell');
  await shows(journal, 'farewell');
  removed.add(hosts[1].peer.self);
  time.day = 9;
  await journal.expire();
  t.deepEqual(await targets(journal), ['farewell']);
  time.day = 11;
  await journal.expire();
  t.deepEqual(await targets(journal), []);
});

test('retention: only the agreed time deletes, and leaves an event', async (t) => {
  const [host] = (await startCluster(t, 1)).hosts;
  let agreed = Date.now();
  const agreement = { agreedMs: () => agreed, latestMs: () => agreed };
  const time = { day: 0, keep: 10, agreement, deleted: [] };
  const journal = await journalOf(t, host, time);
  await write(journal, 'old');
  time.day = 400;
  for (agreed of [Date.now() + 6 * dayMs, undefined]) await journal.expire();
  t.deepEqual([await targets(journal), time.deleted], [['old'], []]);
  agreed = Date.now() + 17 * dayMs;
  await journal.expire();
  t.deepEqual([await targets(journal), time.deleted], [[], ['journal.expire']]);
});

test('size: a flood takes bounded space on every host, is counted, and pushes nothing else out', async (t) => {
  const { hosts } = await startCluster(t, 2, { discovery });
  const time = { day: 0, keep: 0, deleted: [] };
  const [writer, copy] = [await journalOf(t, hosts[0], time), await journalOf(t, hosts[1], time)];
  const actor = { userId: 'u', userName: 'u', projectId: 'p' };
  const act = (action, target, detail) =>
    writer.append({ requestId: 'r', actor, action, target, outcome: 'done', detail });
  await write(writer, 'cluster');
  for (let round = 0; round < 10; round++) {
    for (let index = 0; index < 40; index++)
      act('keypair.create', `round ${round}`, { noise: randomBytes(7_500).toString('base64') });
    if (round === 3) act('server.delete', 'important');
    await writer.flush();
    await until('it is copied', async () =>
      (await copy.read({ limit: 3 })).records.some(({ target }) => target === `round ${round}`),
    );
  }
  await copy.expire();
  for (const host of hosts) t.true(bytesOf(host) < 2.4 * MiB, `${bytesOf(host)} bytes`);
  t.deepEqual(time.deleted, Array(5).fill('journal.trim'));

  await writer.stop();
  await hosts[0].restart();
  const restarted = await journalOf(t, hosts[0], time);
  for (const journal of [restarted, copy])
    t.deepEqual((await targets(journal)).sort(), [
      'cluster',
      'important',
      'keypair.create',
      'round 0',
      'round 6',
      'round 7',
      'round 8',
      'round 9',
    ]);
  const { records } = await restarted.read({ limit: 1000 });
  const counted = records.reduce((sum, { detail }) => sum + (detail?.count ?? 0), 0);
  t.is(counted + records.filter(({ target }) => target === 'round 0').length, 400);
});

test('events leave memory for table files after a few MiB', async (t) => {
  const [host] = (await startCluster(t, 1, { discovery })).hosts;
  const journal = await journalOf(t, host, { day: 0, keep: 10 });
  const tables = () => globSync(`${host.directory}/journal/cores/db/*.sst`).length;
  const before = tables();
  const noisy = () => write(journal, 'x', { noise: randomBytes(7_500).toString('base64') });
  for (let round = 0; round < 5; round++) await Promise.all(Array.from({ length: 400 }, noisy));
  await t.notThrowsAsync(until('a table file is written', () => tables() > before, 20_000));
});
