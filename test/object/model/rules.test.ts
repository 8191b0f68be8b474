/** Decisions about lifecycles, locks, redirects and keys, at their limits. */
import test from 'ava';
import * as lifecycle from '../../../agent/object/model/lifecycle.ts';
import { lockReason } from '../../../agent/object/model/lock.ts';
import { redirectTo } from '../../../agent/object/model/website.ts';
import { isOneVault } from '../../../agent/object/seal.ts';
import { defaultLock } from '../../../agent/object/version/locks.ts';
import { dayMs } from '../../../proto/units.ts';

const subject = { name: 'log/a', bytes: 5, tags: { a: '1', b: '2' }, changedAtMs: 1, startedAtMs: 1 };
const replaced = { replacedAtMs: 1, newer: 1 };
const idle = { isOn: true, filter: { prefix: 'log/' } };
const noncurrent = (decide) => (rules, one, nowMs) => decide(rules, one, replaced, nowMs);
const cold = { storageClass: 'STANDARD_IA' };

test('a lifecycle action is due from its midnight on, if its rule is on and matches', (t) => {
  for (const [decide, action] of [
    [lifecycle.isExpiredBy, { expiration: { days: 1 } }],
    [lifecycle.isLoneMarkerExpired, { expiration: { days: 1 } }],
    [lifecycle.isUploadExpired, { abortDays: 1 }],
    [lifecycle.classDue, { transitions: [{ ...cold, days: 1 }] }],
    [lifecycle.classDue, { transitions: [{ ...cold, atMs: 2 * dayMs }] }],
    [noncurrent(lifecycle.isNoncurrentExpired), { noncurrent: { days: 1, keep: 1 } }],
    [noncurrent(lifecycle.noncurrentClassDue), { noncurrentTransitions: [{ ...cold, days: 1 }] }],
  ]) {
    const isDue = (more, nowMs = 2 * dayMs) =>
      Boolean(decide([idle, { ...idle, ...action, ...more }], subject, nowMs));
    const found = [
      isDue({}),
      isDue({ filter: {} }),
      isDue({}, 2 * dayMs - 1),
      isDue({ isOn: false }),
      isDue({ filter: { prefix: 'a' } }),
    ];
    t.deepEqual(found, [true, true, false, false, false], JSON.stringify(action));
  }
  t.is(lifecycle.expiryOf([{ ...idle, expiration: { markers: true } }], subject), undefined);
});

test('of the transitions that are due the latest counts, in whatever order they stand', (t) => {
  const steps = [2, 9, 3, 1].map((days) => ({ days, storageClass: `after ${days}` }));
  const rules = [idle, { ...idle, transitions: steps, noncurrentTransitions: steps }];
  t.is(lifecycle.classDue(rules, subject, 5 * dayMs), 'after 3');
  t.is(lifecycle.noncurrentClassDue(rules, subject, replaced, 5 * dayMs), 'after 3');
  t.deepEqual([rules, [idle]].map(lifecycle.areMoving), [true, false]);
});

test('a lifecycle filter wants all its tags, and excludes both of its sizes', (t) => {
  t.true(lifecycle.matches({ bytesAbove: 4, bytesBelow: 6, tags: subject.tags }, subject));
  for (const filter of [{ bytesAbove: 5 }, { bytesBelow: 5 }, { tags: { a: '1', b: '3' } }])
    t.false(lifecycle.matches(filter, subject));
});

test('a retention of years ends to the millisecond, and a legal hold outlasts it', (t) => {
  const lock = defaultLock({ mode: 'COMPLIANCE', years: 2 }, 0);
  t.is(lockReason(lock, 730 * dayMs - 1, true), 'it is locked until 1972-01-01T00:00:00.000Z');
  t.is(lockReason(lock, 730 * dayMs, false), undefined);
  t.is(lockReason({ ...lock, hold: true }, 730 * dayMs, true), 'it is under a legal hold');
});

test('a website’s redirect keeps what its rule does not replace', (t) => {
  t.is(
    redirectTo({ redirect: { protocol: 'https', prefix: 'new/' } }, 'a b', 'http://h:1').location,
    'https://h:1/new/a%20b',
  );
});

test('chunks are shared only under the same project, key name and data key', (t) => {
  const seal = { kind: 'managed', project: 'p1' };
  t.true(isOneVault(seal, { ...seal }));
  for (const other of [{ project: 'p2' }, { keyName: 'k' }, { dataKey: 1 }, { kind: 'customer' }]) {
    t.false(isOneVault(seal, { ...seal, ...other }));
    t.false(isOneVault({ ...seal, ...other }, seal));
  }
});
