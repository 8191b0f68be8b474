/** What a cluster knows of its backups: their names, order, pins and expiry, and its share of the bandwidth. */
import test from 'ava';
import { openBandwidth } from '../../../agent/backup/archive/bandwidth.ts';
import { openCatalogs } from '../../../agent/backup/archive/catalog.ts';
import { pinsMax } from '../../../agent/backup/archive/limits.ts';
import { descentOf, newestFirst, restoredRole } from '../../../agent/backup/archive/lineage.ts';
import { dataFolder, isObjectName, manifestName } from '../../../agent/backup/archive/names.ts';
import { pinBackup } from '../../../agent/backup/archive/pin-backup.ts';
import { planExpiry } from '../../../agent/backup/archive/plan-expiry.ts';
import { fixedFormats } from '../../../agent/membership/formats.ts';
import { ShoalError } from '../../../proto/error.ts';
import { hourMs } from '../../../proto/units.ts';
import { fakeTables } from '../../fake/tables.ts';

test('an id cannot lead out of its folder', (t) => {
  for (const id of ['', '../a', 'a/..', '-a', 'a'.repeat(65)])
    t.throws(() => manifestName('c', id), { code: 'BAD_REQUEST' });
  t.deepEqual(
    [31, 32, 33].map((length) => isObjectName('a'.repeat(length))),
    [false, true, false],
  );
  t.is(dataFolder('c', 10), 'clusters/c/data/0a/');
});

test('pins are bounded, and only a new pin on a backup that has gone is taken back', async (t) => {
  const catalog = openCatalogs(fakeTables(), fixedFormats())('t');
  const pin = (id, code?) => {
    const reads = [{ id, warnings: [] }];
    return pinBackup(
      catalog,
      async () => (code ? reads.pop() : reads[0]) ?? Promise.reject(new ShoalError(code, '')),
    );
  };
  await pin('old');
  for (const [id, code] of Object.entries({ old: 'NOT_FOUND', gone: 'NOT_FOUND', unsure: 'UNREACHABLE' }))
    await t.throwsAsync(pin(id, code), { code });
  t.deepEqual(await catalog.pins(), ['old', 'unsure']);
  for (let at = 2; at < pinsMax; at++) await catalog.setPinned(`${at}`, true);
  await t.throwsAsync(pin('more'), { code: 'CONFLICT' });
  await catalog.setPinned('more', false);
  for (const id of ['old', 'gone']) await catalog.setExpiring(id, true);
  await catalog.add({ id: 'old' });
  t.like(await catalog.all(), [
    { id: 'old', isExpiring: true, isComplete: true, isScheduled: false },
    undefined,
  ]);
});

test('backups expire oldest first, and none while one that may be needed cannot be read', (t) => {
  const known = [...'abc'].map((id, at) => ({ id, sequence: at, atMs: at, isComplete: true }));
  const plan = (faults, more?) => () => {
    const found = Object.entries({ c: '', b: '', a: '', ...faults }).map(([id, code]) => ({
      id,
      manifest: code ? new ShoalError(code, 'Bad') : { id },
    }));
    const retention = { last: 1, daily: 0, weekly: 0, monthly: 0 };
    return planExpiry({
      found,
      known,
      retention,
      nowMs: 9,
      damagedIds: [],
      protectedIds: [],
      forgetIds: [],
      ...more,
    });
  };
  t.deepEqual(plan({ a: 'DAMAGED' })(), ['a', 'b']);
  t.deepEqual(plan({}, { damagedIds: ['c'], forgetIds: ['c'] })(), ['a', 'c']);
  t.throws(plan({ a: 'NOT_ACCEPTABLE' }), { code: 'NOT_ACCEPTABLE' });
  t.throws(plan({ x: 'DAMAGED' }), { message: /^Bad.*--forget x/ });
  t.throws(plan({}, { newestId: 'd' }), { message: /does not list backup d/ });
  for (const id of 'abx')
    t.throws(plan({ a: 'DAMAGED' }, { protectedIds: ['a'], forgetIds: [id] }), { code: 'CONFLICT' });
});

test('a dev cluster takes over only from a dev cluster, and drills are listed last', (t) => {
  const roles = (role, isDev) =>
    [{}, { keepsStopped: true }, { isDrill: true }].map((asked) =>
      restoredRole({ lineage: role && { role } }, asked, isDev),
    );
  t.deepEqual(roles('dev', false), ['production', 'unknown', 'drill']);
  t.deepEqual(roles('dev', true), ['dev', 'drill', 'drill']);
  t.deepEqual(roles(undefined, true), ['drill', 'drill', 'drill']);
  t.deepEqual(descentOf(undefined, true), { role: 'dev', ancestors: [] });
  const lineage = descentOf({ lineage: { ancestors: Array(40).fill({}) } }, true);
  t.like(lineage, { role: 'drill', ancestors: { length: 32 } });
  const ordered = [
    { clusterId: 'restored', lineage: descentOf({}, false), startedAtMs: 1 },
    { clusterId: 'first', startedAtMs: 3 },
    { clusterId: 'first', startedAtMs: 2 },
    { clusterId: 'drill', lineage, startedAtMs: 4 },
  ];
  t.deepEqual(newestFirst(ordered.toReversed()), ordered);
});

test('bandwidth is booked in quarter seconds, and a booking under another limit or a wrong clock is ignored', async (t) => {
  let [nowMs, waitMs] = [0, undefined];
  const sleep = (ms) => {
    waitMs = ms;
  };
  const pace = openBandwidth({ clock: { wallMs: () => nowMs }, timers: { sleep } }, fakeTables()).paceOf('t');
  for (const [atMs, limit, bytes, expected] of [
    [0, 1_000, 100, 250],
    [0, 1_000, 150, undefined],
    [0, 1_000, 50, 500],
    [0, 1_000, 1_200, 1_500],
    [0, 2_000, 1_000, 500],
    [hourMs, 2_000, 1_000, 250],
    [250, 2_000, 1_000, 500],
  ]) {
    [nowMs, waitMs] = [atMs, undefined];
    await pace(limit, bytes);
    t.is(waitMs, expected);
  }
});
