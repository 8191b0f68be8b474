import test from 'ava';
import type { Ballot } from '../../agent/register/ballot.ts';
import { sub } from '../../agent/store/namespace.ts';
import { collectLateMs, splitLookMs } from '../../agent/table/limits.ts';
import { raiseCutoff, readCutoff } from '../../agent/table/owner/cutoff.ts';
import { encodeSortKey, placeFinder } from '../../agent/table/storage/keys.ts';
import { mergeRow } from '../../agent/table/storage/merge-row.ts';
import { isLive, wrapValue } from '../../agent/table/storage/row.ts';
import {
  acceptorOf,
  nothingUnder,
  type RegisterState,
  rowOf,
} from '../../agent/table/storage/row-acceptor.ts';
import { readRow } from '../../agent/table/storage/row-store.ts';
import { steadyTimers, useVirtualTime } from '../fake/steady-time.ts';
import { until } from '../until.ts';
import { type Cluster, cluster, hostId, type TestHost } from './cluster.ts';

useVirtualTime(test);

interface Thing {
  readonly size: number;
}
const quick = { collectAgeMs: 200, collectEveryMs: 50 };
const openAll = (all: Cluster) => all.hosts.map(({ tables }) => tables.registers<Thing>({ name: 'thing' }));
const at = <T>(list: readonly T[], index: number): T => list[index] as T;
const ids = (...indices: number[]) => indices.map(hostId);
const never = new AbortController().signal;

const ballot = (round: number): Ballot => ({ round, host: hostId(0), run: 1 });
const held = (round: number, row: string | null, promised = round): RegisterState => {
  const value = wrapValue(new Uint8Array(8).fill(round), row === null ? null : Buffer.from(row));
  return {
    ...{ kind: 'register', promised: ballot(promised) },
    accepted: { ballot: ballot(round), value, lineage: [round] },
  };
};
const cleared = { floor: ballot(9), cleared: ballot(9) };

test('clearing: an owner that lacks a register has taken "nothing" for it, under the ballot that was cleared', (t) => {
  const nothing = { promised: ballot(9), accepted: nothingUnder(ballot(9)) };
  t.deepEqual(acceptorOf(undefined, cleared), nothing);
  t.deepEqual(acceptorOf(held(3, null), cleared), nothing, 'and so for an older deletion');
  t.deepEqual(acceptorOf(held(3, 'row'), cleared).accepted, held(3, 'row').accepted, 'what is there stands');
  t.deepEqual(
    acceptorOf(held(12, null), cleared).accepted,
    held(12, null).accepted,
    'as does a newer deletion',
  );
  t.notDeepEqual(
    nothingUnder(ballot(9)).value,
    nothingUnder(ballot(10)).value,
    'each has a value of its own',
  );
});

test('clearing: what was taken for all registers is written down for none', (t) => {
  const before = acceptorOf(undefined, cleared);
  const after = { ...before, promised: ballot(20) };
  t.deepEqual(rowOf(undefined, before, after), { kind: 'register', promised: ballot(20), accepted: null });
  const { accepted } = held(20, 'row');
  t.deepEqual(rowOf(undefined, before, { ...after, accepted }).accepted, accepted);
});

test('clearing: an older copy is not taken, a newer one is', (t) => {
  t.deepEqual(mergeRow(undefined, held(3, 'row'), cleared), { kind: 'kept' });
  t.like(mergeRow(undefined, held(12, 'row'), cleared), { kind: 'taken' });
});

test('clearing: who has cleared less takes what is below as the other has it, and lowers no promise', (t) => {
  const adopt = (mine: RegisterState | undefined, theirs: RegisterState) =>
    mergeRow(mine, theirs, { floor: ballot(9), cleared: null }, ballot(9));
  t.deepEqual(adopt(undefined, held(3, 'row')), { kind: 'taken', state: held(3, 'row') });
  t.deepEqual(adopt(held(5, 'never chosen', 30), held(3, 'row')), {
    ...{ kind: 'taken', state: held(3, 'row', 30) },
  });
  t.deepEqual(adopt(held(12, 'newer'), held(3, 'row')), { kind: 'kept' });
  t.deepEqual(adopt(held(3, 'row'), held(3, 'row')), { kind: 'kept' });
});

/** Keys in a host's store that begin so: g groups, e deleted registers, p promises. */
const keysOf = ({ keyValue }: TestHost, kind: string): number => {
  const from = Uint8Array.of(kind.charCodeAt(0));
  const to = Uint8Array.of(kind.charCodeAt(0) + 1);
  return [...sub(keyValue, 'table').range({ from, to })].length;
};
const placeOf = (host: TestHost) => placeFinder(host.ring)('thing', 'p');
const rowAt = (host: TestHost, sortKey: string) =>
  readRow(sub(host.keyValue, 'table'), placeOf(host), encodeSortKey(sortKey));
const isThere = (host: TestHost, sortKey: string): boolean => {
  const row = rowAt(host, sortKey);
  return row !== undefined && isLive(row.state);
};
const clearedOf = (host: TestHost): number =>
  readCutoff(sub(host.keyValue, 'table'), placeOf(host).partition).cleared?.round ?? 0;

test('clearing: a deleted register, and a name that was only asked for, leave nothing at any owner', async (t) => {
  const all = await cluster(t, quick);
  const things = openAll(all);
  const taken = new Error('taken');
  await at(things, 0).change('p', 'stays', () => ({ size: 1 }));
  for (let index = 0; index < 20; index++) {
    await at(things, index % 3).change(`q${index}`, 'r', () => ({ size: index }));
    await at(things, (index + 1) % 3).change(`q${index}`, 'r', () => undefined);
    const asked = at(things, index % 3).change(`asked${index}`, 'r', () => {
      throw taken;
    });
    await t.throwsAsync(asked, { is: taken });
  }
  const left = (host: TestHost): number => keysOf(host, 'e') + keysOf(host, 'p');
  t.true(all.hosts.some((host) => left(host) > 0));
  await until(() => all.hosts.every((host) => left(host) === 0));
  for (const host of all.hosts)
    t.true(keysOf(host, 'g') <= 1 + 16, 'what stays, and those of the partitions');
  t.deepEqual(await at(things, 1).get('p', 'stays'), { size: 1 });
  t.is(await at(things, 2).get('q7', 'r'), undefined);
  t.deepEqual(await at(things, 2).change('q7', 'r', (row) => row ?? { size: 5 }), { size: 5 });
  t.deepEqual(await at(things, 0).get('q7', 'r'), { size: 5 });
});

test.serial('clearing: a deleted register goes at its age, though no agent runs for that long', async (t) => {
  const upMs = 1.1 * collectLateMs;
  const all = await cluster(t, {
    collectAgeMs: 2.5 * upMs,
    collectEveryMs: 1.2 * upMs,
    compareEveryMs: upMs,
    lookMs: splitLookMs,
  });
  const [things] = openAll(all);
  await things.change('p', 'r', () => ({ size: 1 }));
  await things.change('p', 'r', () => undefined);
  const runAndRestart = async (times: number): Promise<void> => {
    for (let count = 0; count < times; count++) {
      await steadyTimers.sleep(upMs);
      for (const host of all.hosts) await all.kill(host);
      for (const host of all.hosts) await all.restart(host);
    }
  };
  await runAndRestart(3);
  t.true(all.hosts.every((host) => keysOf(host, 'e') === 1));
  // Its promise outlasts the clearing, and ages in turn.
  await runAndRestart(8);
  t.true(all.hosts.every((host) => rowAt(host, 'r') === undefined));
});

for (const index of [0, 1, 2])
  test.serial(`clearing: a deletion goes in time, though owner ${index} loses its disk`, async (t) => {
    const [collectAgeMs, collectEveryMs] = [6 * collectLateMs, collectLateMs];
    const all = await cluster(t, {
      collectAgeMs,
      collectEveryMs,
      compareEveryMs: collectEveryMs,
      lookMs: splitLookMs,
    });
    const [things] = openAll(all);
    await things.change('p', 'r', () => ({ size: 1 }));
    await things.change('p', 'r', () => undefined);
    await steadyTimers.sleep(collectAgeMs - collectEveryMs);
    await all.kill(all.hosts[index]);
    await all.restart(all.hosts[index], { emptyDisk: true });
    await steadyTimers.sleep(collectEveryMs / 2);
    const deleted = () => all.hosts.map((host) => keysOf(host, 'e'));
    t.deepEqual(deleted(), [1, 1, 1]);
    await steadyTimers.sleep(4 * collectEveryMs);
    t.deepEqual(deleted(), [0, 0, 0]);
  });

test.serial('clearing: a deleted register goes, though a round takes longer than the period', async (t) => {
  const all = await cluster(t, quick);
  const [things] = openAll(all);
  await things.change('p', 'r', () => ({ size: 1 }));
  await things.change('p', 'r', () => undefined);
  all.net.hold = () => steadyTimers.sleep(quick.collectEveryMs);
  await steadyTimers.sleep(100 * quick.collectAgeMs);
  t.deepEqual(
    all.hosts.map((host) => keysOf(host, 'e')),
    [0, 0, 0],
  );
});

test('clearing: a deletion waits for the owner that is away, and goes when it is back', async (t) => {
  const all = await cluster(t, quick);
  const things = openAll(all);
  await at(things, 0).change('p', 'r', () => ({ size: 1 }));
  await until(() => all.hosts.every((host) => isThere(host, 'r')));
  await all.kill(at(all.hosts, 2));
  await at(things, 0).change('p', 'r', () => undefined);
  // That nothing happens has no state to wait for: some looks of the collector, each of which would have taken it.
  await steadyTimers.sleep(4 * quick.collectAgeMs);
  t.true(keysOf(at(all.hosts, 0), 'e') > 0, 'still there');
  await all.restart(at(all.hosts, 2));
  await until(() => all.hosts.every((host) => rowAt(host, 'r') === undefined));
  t.is(await at(things, 0).get('p', 'r'), undefined);
});

test('clearing: a change that hung since before its register was cleared is not made', async (t) => {
  const all = await cluster(t, quick);
  const [x, y] = [at(all.hosts, 0), at(all.hosts, 1)];
  const things = openAll(all);
  await at(things, 0).change('p', 'r', () => ({ size: 1 }));
  await at(things, 0).change('p', 'r', () => undefined);
  await until(() => all.hosts.every((host) => clearedOf(host) > 0 && rowAt(host, 'r') === undefined));
  /** As it was sent by who had found that there was never such a row. */
  const set = { expected: null, value: wrapValue(new Uint8Array(8).fill(7), Buffer.from('x')) };
  const change = { do: 'change', table: 'thing', partitionKey: 'p', sortKey: 'r', isLoser: false };
  const answer = await all.net.rpc(x.id).request(y.id, 'table.ask', {
    ...{ layout: 1, operations: [{ ...change, set: { ...set, replaces: null, base: null } }] },
  });
  t.like(answer as object, { answers: [{ value: { kind: 'stale' } }] });
  const again = await all.net.rpc(x.id).request(y.id, 'table.ask', {
    ...{ layout: 1, operations: [{ ...change, set: { ...set, replaces: null, base: [] } }] },
  });
  t.like(again as object, { answers: [{ error: { code: 'QUORUM_MISSED' } }] }, 'who took over cannot know');
  t.is(await at(things, 2).get('p', 'r'), undefined);
});

test('clearing: an owner of the past that comes back with its old disk brings no register back', async (t) => {
  const all = await cluster(t, { ...quick, hosts: 4, owners: 3, compareEveryMs: 60_000 });
  const things = openAll(all);
  const past = at(all.hosts, 2);
  for (const key of ['gone', 'kept', 'changed']) await at(things, 0).change('p', key, () => ({ size: 1 }));
  await until(() => ['gone', 'kept', 'changed'].every((key) => isThere(past, key)));
  all.net.kill(past.id);
  all.layouts.set([{ version: 2, hosts: ids(0, 1, 3) }]);
  for (const host of all.hosts) host.tables.heal();
  await until(() => isThere(at(all.hosts, 3), 'gone'));
  await at(things, 0).change('p', 'gone', () => undefined);
  await at(things, 0).change('p', 'changed', () => ({ size: 7 }));
  await until(() => [0, 1, 3].every((index) => rowAt(at(all.hosts, index), 'gone') === undefined));
  t.true(isThere(past, 'gone'), 'it has not heard of it');

  all.net.revive(past.id);
  const both = [
    { version: 2, hosts: ids(0, 1, 3) },
    { version: 3, hosts: ids(1, 2, 3) },
  ];
  all.layouts.set(both);
  t.is(await at(things, 0).get('p', 'gone'), undefined, 'while it has not copied yet');
  for (const host of all.hosts.slice(1)) await at(host.ring.syncers, 0).sync(3, never);
  all.layouts.set(both.slice(1));
  t.false(isThere(past, 'gone'));
  t.is(clearedOf(past), clearedOf(at(all.hosts, 3)), 'it refuses late copies of it as well');
  t.deepEqual(await at(things, 2).get('p', 'changed'), { size: 7 });
  t.deepEqual(await at(things, 2).get('p', 'kept'), { size: 1 });
  t.is(await at(things, 2).get('p', 'gone'), undefined);
});

test('clearing: an owner that lost its disk knows again what was cleared', async (t) => {
  const all = await cluster(t, quick);
  const things = openAll(all);
  await at(things, 0).change('p', 'stays', () => ({ size: 1 }));
  await at(things, 0).change('p', 'r', () => ({ size: 1 }));
  await at(things, 0).change('p', 'r', () => undefined);
  await until(() => all.hosts.every((host) => clearedOf(host) > 0));
  const wiped = at(all.hosts, 2);
  await all.kill(wiped);
  await all.restart(wiped, { emptyDisk: true });
  await until(() => wiped.tables.status().whole);
  t.true(clearedOf(wiped) > 0);
  t.true(isThere(wiped, 'stays'));
  const again = wiped.tables.registers<Thing>({ name: 'thing' });
  t.is(await again.get('p', 'r'), undefined);
  t.deepEqual(await again.change('p', 'r', (row) => row ?? { size: 3 }), { size: 3 });
});

test('clearing: who adopts from an owner that loses its disk just then drops nothing', async (t) => {
  const all = await cluster(t, { compareEveryMs: 60_000 });
  const [a, b, c] = [at(all.hosts, 0), at(all.hosts, 1), at(all.hosts, 2)];
  await at(openAll(all), 0).change('p', 'r', () => ({ size: 1 }));
  await until(() => all.hosts.every((host) => isThere(host, 'r')));
  await sub(c.keyValue, 'table').transact((writer) =>
    raiseCutoff(writer, placeOf(c).partition, 0, ballot(1000)),
  );
  const gate = Promise.withResolvers<void>();
  let isHeld = false;
  all.net.hold = (from, to, body) => {
    if (from !== b.id || to !== c.id || !JSON.stringify(body).includes('"do":"nodes"')) return undefined;
    isHeld = true;
    return gate.promise;
  };
  b.tables.heal();
  await until(() => isHeld);
  all.net.silent.add(a.id);
  await all.kill(c);
  await all.restart(c, { emptyDisk: true });
  gate.resolve();
  await steadyTimers.sleep(300);
  all.net.silent.clear();
  await until(() => c.tables.status().whole);
  t.deepEqual(
    all.hosts.map((host) => isThere(host, 'r')),
    [true, true, true],
  );
});
