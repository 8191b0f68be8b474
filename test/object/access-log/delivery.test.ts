/** When the lines of an access log are written, delivered and given up. */
import test from 'ava';
import { openAccessLog } from '../../../agent/object/access-log/open-access-log.ts';
import { openObjects } from '../../../agent/object/open-objects.ts';
import { memoryKeyValue } from '../../../agent/store/memory-key-value.ts';
import { dayMs, MiB, minuteMs } from '../../../proto/units.ts';
import { fakeContent } from '../../fake/content.ts';
import { fakeRuntime } from '../../fake/http.ts';
import { steadyClock, steadyTimers, useVirtualTime } from '../../fake/steady-time.ts';
import { fakeTables } from '../../fake/tables.ts';
import { noonMs } from '../outline.ts';
import { fakeJournal } from '../serve.ts';

useVirtualTime(test);
const { sleep } = steadyTimers;
const grants = [{ to: { project: 'p2' }, permission: 'READ' }];
const toLogs = (permission: string, group = 'LogDelivery') => ({
  grants: [...grants, { to: { group }, permission }],
});

const open = async (t) => {
  const [journal, disk, time] = [fakeJournal(), memoryKeyValue(), { aheadMs: 0 }];
  const runtime = {
    ...fakeRuntime(),
    clock: { ...steadyClock, wallMs: () => steadyClock.wallMs() + time.aheadMs },
  };
  const http = { shapeErrors() {}, serve() {} };
  const context = openObjects({ runtime, journal, http, tables: fakeTables(), content: fakeContent() });
  await context.stop();
  const set = async (name: string, bucket) => {
    await context.containers.create('p1', name, () => ({ bucket }));
    return (await context.containers.get('p1', name)).id;
  };
  const source = await set('reef', {
    logging: { bucket: 'logs', prefix: 'l/', naming: 'EventTime', grants },
  });
  const target = await set('logs', toLogs('FULL_CONTROL'));
  const log = openAccessLog(context, disk, { region: 'r' });
  t.teardown(log.stop);
  return {
    journal,
    set,
    time,
    note: (operation = 'OP', id = source) =>
      log.note(id, { owner: 'p1', bucket: 'reef', atMs: noonMs, key: '', operation }),
    delivered: async () => (await context.records.objects.range(target, { limit: 9 })).entries,
    /** Batches on this host's disk, and objects in the target. */
    countsAfter: (ms: number) =>
      sleep(ms).then(async () => [
        [...disk.range({})].length,
        (await context.records.objects.tally(target)).rows,
      ]),
  };
};

test('lines are on disk after a second, and one object five minutes after the first', async (t) => {
  const { note, delivered, countsAfter } = await open(t);
  for (const done of [0, 1]) {
    await sleep(7000);
    note();
    t.deepEqual(await countsAfter(1010), [1, done]);
    note();
    t.deepEqual(await countsAfter(5 * minuteMs - 1020), [2, done]);
    t.deepEqual(await countsAfter(500), [0, done + 1]);
  }
  const [{ sortKey, row }] = await delivered();
  t.regex(sortKey, /^l\/p1\/r\/reef\/2026\/11\/25\/2026-11-25-00-00-00-[\dA-F]{16}$/);
  t.like(row, { contentType: 'text/plain', grants, deleteAtSeconds: null });
});

test('8 MiB are delivered at once, and lines without room are counted once a minute', async (t) => {
  const { note, countsAfter, journal } = await open(t);
  const long = 'x'.repeat(3 * MiB);
  for (const expected of [
    [1, 0],
    [2, 0],
    [1, 1],
  ]) {
    note(long);
    note(long);
    t.deepEqual(await countsAfter(1500), expected);
  }
  await sleep(minuteMs);
  note(long + long);
  const why = 'too many lines are waiting';
  t.like(
    journal.events,
    [1, 3].map((lines) => ({ action: 'access-log.drop', outcome: 'failed', detail: { lines, why } })),
  );
});

test('lines wait a day for a target that refuses them, and each outage is reported once', async (t) => {
  const { note, countsAfter, journal, set, time } = await open(t);
  note();
  for (const settings of [
    toLogs('READ'),
    toLogs('WRITE', 'AllUsers'),
    { ...toLogs('WRITE'), ownership: 'BucketOwnerEnforced' },
  ]) {
    await set('logs', settings);
    t.deepEqual(await countsAfter(6 * minuteMs), [1, 0]);
  }
  const Condition = {
    StringEquals: { 'aws:SecureTransport': 'true', 's3:ResourceAccount': 'p1' },
    DateLessThan: { 'aws:CurrentTime': '2200-01-01', 'aws:EpochTime': '2200-01-01' },
  };
  const Statement = {
    Effect: 'Allow',
    Principal: { Service: 'logging.s3.amazonaws.com' },
    Action: '*',
    Resource: 'arn:aws:s3:::logs/l/',
    Condition,
  };
  await set('logs', { policy: JSON.stringify({ Statement }) });
  t.deepEqual(await countsAfter(2 * minuteMs), [0, 1]);
  await set('reef', { logging: { bucket: 'gone' } });
  note();
  t.deepEqual(await countsAfter(6 * minuteMs), [1, 1]);
  time.aheadMs = dayMs;
  t.deepEqual(await countsAfter(2 * minuteMs), [0, 1]);
  t.deepEqual(
    journal.events.map(({ action, detail }) => `${action} ${detail.code ?? detail.why}`),
    [
      'access-log.refused FORBIDDEN',
      'access-log.refused NOT_FOUND',
      'access-log.drop no bucket took the lines',
    ],
  );
});

test('lines of an earlier bucket of the same name go nowhere', async (t) => {
  const { note, countsAfter, journal } = await open(t);
  note('OP', 'earlier');
  t.deepEqual([await countsAfter(6 * minuteMs), journal.events], [[0, 0], []]);
});
