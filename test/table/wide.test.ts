import test from 'ava';
import { fixedFormats } from '../../agent/membership/formats.ts';
import { sub } from '../../agent/store/namespace.ts';
import { listGroups } from '../../agent/table/storage/row-store.ts';
import { ShoalError } from '../../proto/error.ts';
import { risingFormats } from '../fake/formats.ts';
import { useVirtualTime } from '../fake/steady-time.ts';
import { until } from '../until.ts';
import { cluster, hostId } from './cluster.ts';

useVirtualTime(test);

const keys = Array.from({ length: 12 }, (_, index) => `key ${index}`);

/** Each host gets a wide table of each kind, and an ordinary one. */
const wideCluster = async (t, size, formatsOf = () => fixedFormats()) => {
  const opened = new Map();
  const all = await cluster(t, {
    hosts: size,
    widePartitions: 8,
    compareEveryMs: 60_000,
    formatsOf,
    beforeStart: (host) =>
      opened.set(host, {
        users: host.tables.registers({ name: 'user', wide: true }),
        grants: host.tables.rows({ name: 'grant', wide: true }),
        ordinary: host.tables.rows({ name: 'ordinary' }),
      }),
  });
  const write = (host, key, value, sortKey = '') => {
    const { users, grants } = opened.get(host);
    return Promise.all([
      users.change(key, sortKey, () => value),
      value === undefined ? grants.delete(key, sortKey) : grants.put(key, sortKey, value),
    ]);
  };
  const read = (host, key) =>
    Promise.all([opened.get(host).users.get(key, ''), opened.get(host).grants.get(key, '')]);
  return { ...all, opened, write, read };
};

const rowsOn = (host, ...tables) =>
  listGroups(sub(host.keyValue, 'table'))
    .filter(({ record }) => tables.includes(record.table))
    .reduce((sum, { record }) => sum + record.rows, 0);

/** Each key meets the loss of every pair of its owners, so a few are enough. */
const fewKeys = keys.slice(0, 3);

test.serial(
  'wide: with each of the 21 pairs of 7 hosts down, the others read and change rows of format 1',
  async (t) => {
    const formats = risingFormats();
    const { hosts, kill, restart, opened, write, read } = await wideCluster(t, 7, () => formats);
    await Promise.all(fewKeys.map((key) => write(hosts[0], key, 'from format 1')));
    formats.rise();
    await until(() => hosts.every((host) => rowsOn(host, 'user', 'grant') === 0));

    const pairs = hosts.flatMap((first, at) => hosts.slice(at + 1).map((second) => [first, second]));
    t.is(pairs.length, 21);
    let expected = 'from format 1';
    let ordinaryFailures = 0;
    for (const [round, pair] of pairs.entries()) {
      const live = hosts.filter((host) => !pair.includes(host));
      for (const host of pair) await kill(host);
      await kill(live[0]);
      await restart(live[0]);
      const found = await Promise.all(live.flatMap((host) => fewKeys.map((key) => read(host, key))));
      t.deepEqual(new Set(found.flat()), new Set([expected]));
      await Promise.all(
        fewKeys.map((key) =>
          opened
            .get(live[0])
            .ordinary.get(key, '')
            .catch(() => ordinaryFailures++),
        ),
      );
      // The pair misses this change, which is a deletion in every second round, and is back for the next reads.
      expected = round % 2 === 0 ? undefined : `round ${round}`;
      await Promise.all(fewKeys.map((key) => write(live[1], key, expected)));
      for (const host of pair) await restart(host);
    }
    t.is(ordinaryFailures, 3 * fewKeys.length, 'an ordinary row is lost to three of the pairs');
  },
);

test('wide: a host that is cut off answers nothing from its own replica', async (t) => {
  const { hosts, net, write, read } = await wideCluster(t, 5);
  await write(hosts[0], 'key', 'secret');
  net.kill(hosts[0].id);
  await t.throwsAsync(read(hosts[0], 'key'), { code: 'QUORUM_MISSED' });
});

test('move: all pages of a group arrive, and a host that lags in level follows them', async (t) => {
  const [formats, lagging] = [risingFormats(), risingFormats()];
  const { hosts, opened, kill, write, read } = await wideCluster(t, 3, (host) =>
    host.ring.owners(0)[2] === host.id ? lagging : formats,
  );
  await Promise.all(
    Array.from({ length: 70 }, (_, index) => write(hosts[0], 'key', index, `${index || ''}`)),
  );
  t.is(rowsOn(hosts[0], 'wide:user', 'wide:grant'), 0);
  const [first, second, late] = hosts[0].ring.owners(0).map((id) => hosts.find((host) => host.id === id));
  formats.rise();
  await write(first, 'key', 'moved');
  await kill(second);
  t.deepEqual(await read(late, 'key'), ['moved', 'moved']);
  for (const table of ['users', 'grants'])
    t.is((await opened.get(late)[table].range('key', { limit: 100 })).entries.length, 70);
});

test('move: a write that reaches the old place after the freeze is not acknowledged', async (t) => {
  const formats = risingFormats();
  const { hosts, net, opened, write } = await wideCluster(t, 3, () => formats);
  const [held, release] = [Promise.withResolvers(), Promise.withResolvers()];
  net.hold = (_from, _to, body) => {
    if (!body.operations?.some(({ partitionKey }) => partitionKey === 'slow')) return undefined;
    held.resolve();
    return release.promise;
  };
  const slow = t.throwsAsync(opened.get(hosts[1]).grants.put('slow', '', 'late'), {
    message: /Cannot confirm/,
  });
  await held.promise;
  formats.rise();
  await write(hosts[0], 'key', 'moved');
  release.resolve();
  await slow;
});

test('move: copies that arrive again after a deletion do not bring the rows back', async (t) => {
  const formats = risingFormats();
  const { hosts, net, write, read } = await wideCluster(t, 3, () => formats);
  await Promise.all(keys.map((key) => write(hosts[0], key, 'secret')));
  const copies = [];
  net.hold = (_from, to, body) => {
    for (const operation of body.operations ?? [])
      if (/^wide:(user|grant)/.test(operation.table) && ['put', 'change'].includes(operation.do))
        copies.push({ to, operation });
  };
  formats.rise();
  await until(() => rowsOn(hosts[0], 'user', 'grant') === 0);
  net.hold = () => undefined;
  t.is(new Set(copies.map(({ operation }) => operation.do)).size, 2, 'both kinds were recorded');

  await Promise.all(keys.map((key) => write(hosts[1], key, undefined)));
  const stalledMover = net.rpc(hostId(9));
  for (const { to, operation } of copies)
    await stalledMover.request(to, 'table.ask', { layout: 1, operations: [operation] });
  for (const key of keys) t.deepEqual(await read(hosts[2], key), [undefined, undefined]);
});

test('move: another host finishes it when the mover dies', async (t) => {
  const formats = risingFormats();
  const { hosts, net, kill, write, read } = await wideCluster(t, 3, () => formats);
  await Promise.all(keys.map((key) => write(hosts[0], key, key)));
  const died = Promise.withResolvers();
  net.hold = (from, _to, body) => {
    if (!body.operations?.some(({ table }) => table === 'wide:grant')) return;
    net.hold = () => undefined;
    net.kill(from);
    died.resolve(hosts.find(({ id }) => id === from));
  };
  formats.rise();
  const mover = await died.promise;
  await kill(mover, { noticed: true });
  const other = hosts.find((host) => host !== mover);
  await until(() => rowsOn(other, 'user', 'grant') === 0);
  for (const key of keys) t.deepEqual(await read(other, key), [key, key]);
});

test('wide: a lost disk is recovered from hosts of format 1, which refuse wide partitions', async (t) => {
  const { hosts, net, kill, restart, write, read } = await wideCluster(t, 3, () => fixedFormats(1));
  await write(hosts[0], 'key', 'kept');
  net.onRequest = (_to, body) => {
    if (body.operations?.some((operation) => operation.do === 'recall' && operation.partition >= 16))
      throw new ShoalError('BUSY', 'It owns no such partition');
  };
  await kill(hosts[0]);
  await restart(hosts[0], { emptyDisk: true });
  for (const { id } of hosts) hosts[0].members.set(id, 'alive', '0.1.0');
  await until(() => hosts[0].tables.status().whole);
  t.deepEqual(await read(hosts[0], 'key'), ['kept', 'kept']);
});

test('migration: rows and registers are written in the old shape until the level rises', async (t) => {
  const formats = risingFormats();
  const { hosts } = await cluster(t, { formatsOf: () => formats });
  const migrations = [
    { feature: 'wideTables', up: (ip) => [ip], down: (ips) => (ips.length === 1 ? ips[0] : undefined) },
  ];
  for (const kind of ['rows', 'registers']) {
    const [old, fresh] = [
      hosts[0].tables[kind]({ name: kind }),
      hosts[1].tables[kind]({ name: kind, migrations }),
    ];
    const put = (value) => (fresh.put ? fresh.put('p', 's', value) : fresh.change('p', 's', () => value));
    await put(['a']);
    t.is(await old.get('p', 's'), 'a');
    await t.throwsAsync(put(['a', 'b']), {
      code: 'CONFLICT',
      message: /until every host is upgraded to format 2/,
    });
    t.deepEqual((await fresh.range('p', { limit: 1 })).entries[0].row, ['a']);
  }
  formats.rise();
  const raised = hosts[2].tables.registers({ name: 'registers', migrations });
  await raised.change('p', 's', (ips) => [...ips, 'b']);
  t.deepEqual(await raised.get('p', 's'), ['a', 'b']);
});
