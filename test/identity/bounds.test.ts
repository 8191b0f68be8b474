/** Both sides of Identity's bounds in time and in number. */
import test from 'ava';
import { openCache } from '../../agent/identity/cache.ts';
import { someNames } from '../../agent/identity/departures.ts';
import { openDirectory } from '../../agent/identity/directory.ts';
import { planEvents } from '../../agent/identity/group-journal.ts';
import * as limits from '../../agent/identity/limits.ts';
import { openLockout } from '../../agent/identity/lockout.ts';
import { openProjectStanding } from '../../agent/identity/project-standing.ts';
import { openTurns } from '../../agent/identity/turns.ts';
import { ShoalError } from '../../proto/error.ts';
import { fakeRuntime } from '../fake/http.ts';
import { fakeTables } from '../fake/tables.ts';
import { fakeGossip } from './world.ts';

/** Each partition counts `unseen` rows more than it has. */
const open = (unseen = 0) => {
  const clock = { nowMs: 1e6, wallMs: () => clock.nowMs, monotonicMs: () => clock.nowMs };
  const inner = fakeTables();
  const rows = (schema) => {
    const table = inner.rows(schema);
    return { ...table, tally: async (key) => ({ rows: (await table.tally(key)).rows + unseen }) };
  };
  const [tables, runtime] = [
    { ...inner, rows },
    { ...fakeRuntime(), clock },
  ];
  return { clock, tables, runtime, ...openDirectory({ runtime, tables, gossip: fakeGossip().join('a') }) };
};
const forbidden = { code: 'FORBIDDEN' };

test('a user at the bound gets no more groups, credentials or trusts, but ended trusts make room', async (t) => {
  const { grants } = open(limits.holdingsMax - 1);
  for (const _ of ['first', 'again']) await grants.join('u', 'a');
  await t.throwsAsync(grants.join('u', 'b'), forbidden);
  const { credentials } = open(limits.credentialsMax - 1);
  await credentials.create({ id: 'a', userId: 'u' });
  await t.throwsAsync(credentials.create({ id: 'b', userId: 'u' }), forbidden);
  const { trusts } = open(limits.trustsMax - 2);
  const trust = (id, remainingUses = null) => ({ id, trustorId: 'u', expiresAtMs: null, remainingUses });
  for (const row of [trust('a', 1), trust('b')]) await trusts.create(row);
  await t.throwsAsync(trusts.create(trust('c')), forbidden);
  for (const id of 'ab') await trusts.use(id);
  for (const id of 'ax') await t.throwsAsync(trusts.use(id), { message: /find trust/ });
  await trusts.create(trust('c'));
  t.deepEqual(await trusts.on({ kind: 'all' }), [trust('b'), trust('c')]);
});

test('a membership ends on time, and a renewal moves its end unless by very little', async (t) => {
  const { grants, clock } = open();
  const holdings = { grants: [], groupIds: ['g'] };
  const endMs = 2e6 + limits.renewalSlackMs;
  for (const [asked, stored] of [
    [2e6, 2e6],
    [endMs - 1, 2e6],
    [endMs, endMs],
  ]) {
    await grants.renew('u', holdings, asked);
    t.is(await grants.memberUntilMs('u', 'g'), stored);
  }
  clock.nowMs = endMs - 1;
  t.deepEqual(await grants.members('g'), ['u']);
  clock.nowMs++;
  t.deepEqual([await grants.members('g'), await grants.ended('u')], [[], holdings]);
});

test('a copy is shared while it is fresh, and stands in during an outage until it is stale', async (t) => {
  const { clock } = open();
  let [loads, fault] = [0, undefined];
  const cache = openCache({ clock }, async () => (fault ? Promise.reject(fault) : ++loads));
  const after = (ms, notBeforeMs?) => {
    clock.nowMs += ms;
    return cache.get('k', notBeforeMs);
  };
  t.deepEqual(await Promise.all([after(0), after(0, 1e6), after(1, 1e6 + 1)]), [1, 1, 2]);
  t.deepEqual(
    [await after(limits.freshMs - 1, 1e6 + 1), await after(1), await after(1, Infinity)],
    [2, 3, 4],
  );
  const overtaken = after(limits.freshMs);
  cache.drop('k');
  t.deepEqual([await overtaken, await after(0)], [5, 6]);
  fault = new ShoalError('FORBIDDEN', 'no');
  await t.throwsAsync(after(limits.staleMs - 1), forbidden);
  fault = new ShoalError('QUORUM_MISSED', 'down');
  t.is(await after(0), 6);
  await t.throwsAsync(after(1), { is: fault });
  const dropped = after(-1);
  cache.drop('k');
  await t.throwsAsync(dropped, { is: fault });
});

test("a project's standing is read once while it is fresh, and only for a project's id", async (t) => {
  const { runtime, clock } = open();
  let reads = 0;
  const standingOf = openProjectStanding(runtime, {
    recent: { project: { get: async () => void reads++ } },
    changes: () => 1,
  });
  t.is(await standingOf('a'.repeat(33)), 'none');
  for (const [ms, expected] of [
    [0, 1],
    [limits.freshMs - 1, 1],
    [1, 2],
  ]) {
    clock.nowMs += ms;
    t.deepEqual([await standingOf('a'.repeat(32)), reads], ['deleted', expected]);
    await new Promise(setImmediate);
  }
});

test('failures count only under a rule, and from one again once a lock has ended', async (t) => {
  const { tables, clock } = open();
  const lockout = openLockout({ tables, clock });
  const rules = { lockout_failure_attempts: 2, lockout_duration: 5 };
  await lockout.failed({}, 'u');
  for (const [ms, fails, isLocked] of [
    [0, true, false],
    [0, true, true],
    [4999, false, true],
    [1, false, false],
    [0, true, false],
  ]) {
    clock.nowMs += ms;
    if (fails) await lockout.failed(rules, 'u');
    t.deepEqual([await lockout.isLocked(rules, 'u'), await lockout.isLocked({}, 'u')], [isLocked, false]);
  }
});

test("tasks that come late still respect their owner's bound and the common one", async (t) => {
  const inTurn = openTurns({ runningMax: 3, runningPerOwnerMax: 2, waitingPerOwnerMax: 9 });
  const started = [];
  const add = (owner) => inTurn(owner, () => new Promise(() => started.push(owner)));
  add('a');
  await inTurn('a', async () => {});
  for (const owner of 'aabc') add(owner);
  await new Promise(setImmediate);
  t.is(started.join(''), 'aab');
});

test('a deletion that is always overtaken gives up, and a spoiled id returns only if it is derived', async (t) => {
  const { users } = open();
  const row = { id: 'u', name: 'ann' };
  await users.settleId('d', 'u');
  await t.throwsAsync(users.create('d', row), { code: 'CONFLICT' });
  await users.create('d', row, { isIdDerived: true });
  await t.throwsAsync(users.create('d', row, { isIdDerived: true }), { code: 'CONFLICT' });
  const overtake = () => users.change('d', 'u', (now) => ({ ...now, tries: (now.tries ?? 0) + 1 }));
  await t.throwsAsync(users.delete('d', 'u', overtake), { code: 'CONTENDED' });
  t.is((await users.find('d', 'ann')).tries, limits.changeTriesMax);
});

test("only a leaver has a tombstone, until its domain's are cleared", async (t) => {
  const { tombstones } = open();
  const left = { id: 'a', entry: { isMissing: true } };
  for (const row of [left, { id: 'b', entry: {} }]) await tombstones.leave({ ...row, domainId: 'd' });
  t.deepEqual(await tombstones.list('d'), [left]);
  await tombstones.clear('d');
  t.deepEqual(await tombstones.list('d'), []);
});

test('a finding names ten people, and an event sixteen roles', (t) => {
  const ten = 'a, b, c, d, e, f, g, h, i, j';
  t.deepEqual([someNames([...'jabcdefghi']), someNames([...'kabcdefghij'])], [ten, `${ten} and others`]);
  const halves = ['r', 's'].map((role) => Array(16).fill(role));
  t.deepEqual(
    planEvents(halves.flat(), [{ id: 'u', name: 'ann' }]),
    halves.map((roles) => ({ roles, users: { u: 'ann' } })),
  );
});
