import test from 'ava';
import { systemRuntime } from '../../agent/runtime/system/runtime.ts';
import { memoryKeyValue } from '../../agent/store/memory-key-value.ts';
import { sub } from '../../agent/store/namespace.ts';
import { openRowRepair } from '../../agent/table/recovery/row-repair.ts';
import { rowsPrefix } from '../../agent/table/storage/keys.ts';
import type { HostId } from '../../proto/ids.ts';
import { steadyTimers, useVirtualTime } from '../fake/steady-time.ts';
import { until } from '../until.ts';
import { keepChanging } from './busy-register.ts';
import { cluster, type TestHost } from './cluster.ts';

useVirtualTime(test);

interface Thing {
  readonly size: number;
}
const schema = { name: 'thing', weight: (row: Thing) => row.size };
const tableOf = (host: TestHost) => host.tables.rows<Thing>(schema);
/** Nobody looks by himself: only who stumbles over a row says so. */
const idle = { hosts: 4, owners: 3, compareEveryMs: 60_000, scrubEveryMs: 3_600_000 };

/** Rows as they lie in the store's own memory. */
const rowsOn = (host: TestHost) => {
  const [kind = 0] = rowsPrefix(0);
  return [...sub(host.keyValue, 'table').range({ from: Uint8Array.of(kind), to: Uint8Array.of(kind + 1) })];
};
/** A bit of each row that is meant is another one. Gives how many there are. */
const rot = (host: TestHost, isMeant: (key: string) => boolean = () => true): number => {
  const meant = rowsOn(host).filter(({ key }) => isMeant(Buffer.from(key).toString('latin1')));
  for (const { value } of meant) value[value.length >> 1] = (value[value.length >> 1] ?? 0) ^ 4;
  return meant.length;
};
const open = async (...args: Parameters<typeof cluster>) => {
  const all = await cluster(...args);
  const [a, b, c, d] = all.hosts as [TestHost, TestHost, TestHost, TestHost];
  return { ...all, a, b, c, d };
};
const images = (host: TestHost): string[] =>
  rowsOn(host).map(({ key, value }) => Buffer.concat([key, value]).toString('latin1'));

test('row repair: an owner that stumbles over damaged rows has them from the others as they were', async (t) => {
  const { a, b, c, d, kill } = await open(t, idle);
  const table = tableOf(d);
  for (let row = 0; row < 20; row++) await table.put('p', `row ${row}`, { size: row });
  await table.delete('p', 'row 3');
  await until(() => images(a).join() === images(b).join() && images(b).join() === images(c).join());
  const before = images(a);
  t.is(rot(a), 20);
  t.is((await table.get('p', 'row 7'))?.size, 7, 'the others have it');
  // D asks the two quickest, of which A may never be one. An owner always asks itself.
  const own = tableOf(a);
  await until(async () => {
    await own.get('p', 'row 7');
    return images(a).join() === before.join();
  });
  await until(() => a.tables.status().damaged === 0);
  await kill(b);
  t.is((await table.get('p', 'row 7'))?.size, 7);
  t.like(await table.tally('p'), { rows: 19, weight: 187 }, 'and its sums are right');
});

test('row repair: what nobody reads is found in turn', async (t) => {
  const { a, b, d } = await open(t, { ...idle, scrubEveryMs: 1 });
  await tableOf(d).put('p', 'row', { size: 1 });
  await until(() => images(a).join() === images(b).join());
  rot(a);
  await until(() => images(a).join() === images(b).join());
  t.is(a.tables.status().damaged, 0);
});

test('row repair: who will be the only owner has its damaged rows mended while there are others', async (t) => {
  const { a, b, layouts } = await open(t, { ...idle, hosts: 2, owners: 2 });
  await tableOf(b).put('p', 'row', { size: 1 });
  await until(() => images(a).join() === images(b).join());
  const before = images(a);
  rot(a);
  layouts.set([...layouts.versions, { version: 2, hosts: [a.id] }]);
  const { ownerSets } = a.ring;
  a.ring.ownerSets = (partition) =>
    ownerSets(partition).map((set) => (set.layoutVersion === 1 ? { ...set, complete: true } : set));
  await a.ring.syncers[0]?.sync(2, new AbortController().signal);
  t.deepEqual(images(a), before);
});

test('row repair: two owners mend each other; what both have lost waits for a third', async (t) => {
  const { a, b, c, d, net } = await open(t, { ...idle, scrubEveryMs: 20 });
  const table = tableOf(d);
  for (const row of ['one', 'two', 'three']) await table.put('p', row, { size: 1 });
  await until(() => images(a).join() === images(b).join() && images(b).join() === images(c).join());
  const before = images(c);
  rot(a, (key) => key.includes('one') || key.includes('three'));
  rot(b, (key) => key.includes('two') || key.includes('three'));
  const damaged = () => [a, b].map(({ tables }) => tables.status().damaged).join();
  await until(() => damaged() === '1,1');
  t.is(images(a).filter((image) => !before.includes(image)).length, 1, 'all but the third row');
  await t.throwsAsync(table.get('p', 'three'), { code: 'QUORUM_MISSED' }, 'C alone cannot know the newest');
  net.kill(c.id);
  t.is((await table.get('p', 'one').catch(() => undefined))?.size, 1);
});

test('row repair: what an owner acknowledged before its row was damaged does not count with who was asked for it', async (t) => {
  const { a, b, c, d, net } = await open(t, idle);
  const gates = new Map([b, c].map(({ id }) => [id, Promise.withResolvers<void>()]));
  const isPut = (body: unknown): boolean => JSON.stringify(body).includes('"do":"put"');
  net.hold = (_from, to, body) => (isPut(body) ? gates.get(to)?.promise : undefined);
  const refused = t.throwsAsync(tableOf(d).put('p', 'row', { size: 1 }), { code: 'QUORUM_MISSED' });
  await until(() => rowsOn(a).length === 1);
  rot(a);
  const own = tableOf(a);
  await until(async () => {
    await own.get('p', 'row');
    return rowsOn(a).length === 0;
  });
  for (const gate of gates.values()) gate.resolve();
  await refused;
});

test('row repair: a row goes with what it brought along, where nobody else has either', async (t) => {
  const { a, b, c, d, net } = await open(t, idle);
  const hang = new Promise<void>(() => {});
  const isPut = (body: unknown): boolean => JSON.stringify(body).includes('"do":"put"');
  net.hold = (_from, to, body) => (isPut(body) && to !== a.id ? hang : undefined);
  const table = tableOf(d);
  const { stamp } = await table.getForPut('p', 'row');
  const along = [d.tables.rows<Thing>({ name: 'thing/version' }).companion('row\0one', { size: 1 })];
  await t.throwsAsync(table.putAt('p', 'row', { size: 1 }, stamp(), along), { code: 'QUORUM_MISSED' });
  t.is(rowsOn(a).length, 2);
  t.is(rowsOn(b).length + rowsOn(c).length, 0);
  t.is(
    rot(a, (key) => key.includes('one')),
    1,
  );
  const versions = a.tables.rows<Thing>({ name: 'thing/version' });
  await until(async () => {
    await versions.get('p', 'row\0one');
    return rowsOn(a).length === 0;
  });
  t.is(a.tables.status().damaged, 0);
});

test('row repair: an owner keeps the promises that a damaged register can have made', async (t) => {
  const { a, b, c, d, net } = await open(t, idle);
  const rpc = net.rpc(d.id);
  const ask = async (to: HostId, request: unknown): Promise<unknown> => {
    const row = { table: 'name', partitionKey: 'p', sortKey: 'r' };
    const body = { layout: 1, operations: [{ do: 'register', ...row, request }] };
    const answer = (await rpc.request(to, 'table.ask', body)) as { answers: { value?: unknown }[] };
    return answer.answers[0]?.value;
  };
  const registers = b.tables.registers<Thing>({ name: 'name' });
  await registers.change('p', 'r', () => ({ size: 1 }));
  const ballot = (round: number) => ({ round, host: d.id, run: 7 });
  for (const { id } of [a, c])
    t.like(await ask(id, { kind: 'prepare', ballot: ballot(50) }), { kind: 'promise' });
  rot(a);
  await ask(a.id, { kind: 'read' });
  await until(() => a.tables.status().damaged === 0 && rowsOn(a).length === 1);
  const late = { ballot: ballot(40), value: Uint8Array.of(1, 1, 1, 1, 1, 1, 1, 1, 1), lineage: [] };
  t.like(await ask(a.id, { kind: 'accept', accepted: late, next: null }), { kind: 'conflict' });
  t.is((await registers.get('p', 'r'))?.size, 1);
  await registers.change('p', 'r', () => ({ size: 2 }));
  t.is((await registers.get('p', 'r'))?.size, 2);
});

test('row repair: an owner that cannot read all rows of a group does not count them', async (t) => {
  const { a, b, c, d, net } = await open(t, { ...idle, scrubEveryMs: 20 });
  const table = tableOf(d);
  for (const row of ['one', 'two', 'three']) await table.put('p', row, { size: 1 });
  await until(() => images(a).join() === images(b).join() && images(b).join() === images(c).join());
  rot(a, (key) => key.includes('one') || key.includes('two'));
  rot(b, (key) => key.includes('two'));
  await until(() => [a, b].every(({ tables }) => tables.status().damaged === 1));
  net.kill(c.id);
  await t.throwsAsync(table.tally('p'), { code: 'QUORUM_MISSED' });
});

test('row repair: a host whose last partition was split and given away comes to rest', async (t) => {
  let looks = 0;
  const ring = {
    life: 1,
    partitions: [0],
    isCurrent: (partition) => ring.partitions.includes(partition),
    owners: (partition) => [partition === 0 ? 'self' : 'other'],
  };
  const repair = openRowRepair(
    {
      self: 'self',
      ring,
      keyValue: memoryKeyValue(),
      timers: steadyTimers,
      log: systemRuntime({ level: 'error' }).log,
      chance: Math,
      isWhole: () => ++looks < 50,
      checkReady() {},
    },
    { scrubEveryMs: 1_000 },
  );
  t.teardown(repair.stop);
  repair.start();
  await until(() => looks === 1);
  ring.partitions = [512, 1_024];
  await steadyTimers.sleep(5_000);
  t.is(looks, 1);
});

test('row repair: an only owner fails reads of a damaged row, until a write replaces it', async (t) => {
  const { a } = await open(t, { ...idle, hosts: 1, owners: 1 });
  const table = tableOf(a);
  for (const row of ['one', 'two', 'three']) await table.put('p', row, { size: 1 });
  rot(a, (key) => !key.includes('three'));
  for (const read of [table.get, table.getForPut]) await t.throwsAsync(read('p', 'one'));
  await until(() => a.tables.status().damaged === 2);
  await table.put('p', 'one', { size: 5 });
  await table.delete('p', 'two');
  t.like(await table.tally('p'), { rows: 2, weight: 6 });
  t.is((await table.range('p', { limit: 9 })).entries.length, 2);
  await until(() => a.tables.status().damaged === 0);
});

test('row repair: a write does not replace a damaged row that other owners have', async (t) => {
  const { a, b, c, d } = await open(t, idle);
  const table = tableOf(d);
  await table.put('p', 'row', { size: 1 });
  await until(() => [a, b, c].every((host) => rowsOn(host).length === 1));
  for (const host of [a, b]) rot(host);
  await t.throwsAsync(table.delete('p', 'row'), { code: 'QUORUM_MISSED' });
});

test('row repair: a row that every owner has lost does not hold up a new layout for ever', async (t) => {
  const { a, b, layouts } = await open(t, { ...idle, hosts: 2, owners: 2 });
  await tableOf(b).put('p', 'row', { size: 1 });
  await until(() => images(a).join() === images(b).join());
  for (const host of [a, b]) rot(host);
  layouts.set([...layouts.versions, { version: 2, hosts: [a.id] }]);
  await a.ring.syncers[0].sync(2, new AbortController().signal);
  t.is(a.tables.status().damaged, 1);
});

test('row repair: a register that keeps changing does not hold it up', async (t) => {
  const { a, c, net } = await open(t, { ...idle, scrubEveryMs: 20 });
  await using busy = await keepChanging(net, c);
  rot(a, (key) => key.includes('count'));
  await until(() => a.tables.status().damaged === 1);
  await until(() => a.tables.status().damaged === 0, 10_000);
  t.is(await busy.stored(), busy.acknowledged);
});
