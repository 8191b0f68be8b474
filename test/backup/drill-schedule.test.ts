import test from 'ava';
import { newDrill, withOutcome } from '../../agent/backup/drill/records.ts';
import { drillFindings, nextDrill } from '../../agent/backup/drill/schedule.ts';
import { dayMs, hourMs } from '../../proto/units.ts';

const nowMs = 1_000 * dayMs;
const weekly = { drillEveryMs: 7 * dayMs };
/** Each try is a status and its age. */
const drillOf = (serverId, ...tries) =>
  tries.reduce(
    (drill, [status, ageMs]) => withOutcome(drill, { status, atMs: nowMs - ageMs }),
    newDrill({ serverId, targetId: 't' }),
  );
const next = (drills, target = weekly) =>
  nextDrill(
    drills.map((drill) => ({ drill, target })),
    nowMs,
  )?.serverId;

test('drill schedule: requests go first, then the server that has gone longest without a result', (t) => {
  const [old, older] = [drillOf('old', ['passed', 8 * dayMs]), drillOf('older', ['unchecked', 9 * dayMs])];
  const asked = { ...drillOf('asked', ['passed', 0]), isRequested: true };
  t.is(next([old, older]), 'older');
  t.is(next([old, older, drillOf('new')]), 'new');
  t.is(next([old, drillOf('new'), asked]), 'asked');
  for (const target of [{}, { ...weekly, isPaused: true }])
    t.deepEqual([next([old], target), next([old, asked], target)], [undefined, 'asked']);
});

test('drill schedule: a failure is repeated daily, postponements less and less often, and a wrong clock delays nothing', (t) => {
  const isDue = (...tries) => next([drillOf('s', ...tries)]) !== undefined;
  t.deepEqual([isDue(['passed', 6 * dayMs]), isDue(['passed', -400 * dayMs])], [false, true]);
  t.deepEqual([isDue(['failed', hourMs]), isDue(['failed', dayMs])], [false, true]);
  const postponed = ['postponed', hourMs];
  t.deepEqual([isDue(['postponed', 1]), isDue(postponed), isDue(postponed, postponed)], [false, true, false]);
  t.true(isDue(...Array(40).fill(['postponed', 7 * dayMs])));
});

test('drill schedule: a running drill alerts once it has run for 2 days', (t) => {
  const alerts = (runningMs) => drillFindings([{ drill: drillOf('s'), target: {}, runningMs }]).length;
  t.deepEqual([alerts(2 * dayMs - 1), alerts(2 * dayMs)], [0, 1]);
});

test('drill schedule: postponements alert after 8 days, until a drill has a result', (t) => {
  const alerts = (tries, target = weekly) =>
    drillFindings([{ drill: drillOf('s', ...tries), target }]).length;
  const since = (...days) => days.map((count) => ['postponed', count * dayMs]);
  t.deepEqual([alerts(since(7, 3, 0)), alerts(since(8, 3, 0)), alerts(since(-400, 8, 0))], [0, 1, 1]);
  t.is(alerts([...since(20, 9), ['passed', dayMs], ...since(0)]), 0);
  for (const target of [{}, { ...weekly, isPaused: true }]) t.is(alerts(since(9, 0), target), 0);
});
