import { hash, randomBytes } from 'node:crypto';
import test from 'ava';
import { listEvents } from '../../agent/cluster/events.ts';
import { headerBytesMax } from '../../agent/http/limits.ts';
import { readAfter, readNewest } from '../../agent/journal/merge.ts';
import { recordingRuntime } from '../peer/cluster.ts';

const listOf = (logs) => {
  const read = ({ after, before, limit }) =>
    after ? readAfter(logs, after, limit) : readNewest(logs, limit, before);
  return async (query) =>
    (await listEvents({ journal: { read }, ...recordingRuntime() }, { query: new URLSearchParams(query) }))
      .body;
};

test('events: the journal of 700 hosts with three logs each is paged and followed with cursors that fit into a request', async (t) => {
  const hosts = Array.from({ length: 700 }, () => randomBytes(39).toString('base64url'));
  let length = 1;
  const logs = hosts.flatMap((host) =>
    [1, 2, 3].map((epoch) => ({
      id: `${host}.${epoch}`,
      length: () => length,
      record: async (sequence) => ({
        action: 'a',
        target: `${host}.${epoch}.${sequence}`,
        atMs: sequence,
        host,
      }),
    })),
  );
  const list = listOf(logs);
  const targets = (pages) => pages.flatMap(({ events }) => events.map(({ target }) => target)).sort();
  const written = (sequence) => logs.map(({ id }) => `${id}.${sequence}`).sort();

  const older = [await list({ limit: 1000 })];
  while (older.at(-1).previous) older.push(await list({ limit: 1000, before: older.at(-1).previous }));
  t.deepEqual(targets(older), written(0));

  length++;
  const newer = [await list({ limit: 1000, after: older[0].next })];
  while (newer.at(-1).events.length > 0) newer.push(await list({ limit: 1000, after: newer.at(-1).next }));
  t.deepEqual(targets(newer), written(1));
  t.true(newer.every(({ next }) => next.length < headerBytesMax - 4_000));
});

test('events: a cursor that is cut off or random is refused', async (t) => {
  const list = listOf(Array.from({ length: 2_000 }, (_, id) => ({ id: `log ${id}`, length: () => 0 })));
  const { next } = await list({});
  const cut = Array.from({ length: 60 }, (_, length) => next.slice(0, length));
  const random = Array.from({ length: 200 }, (_, seed) => hash('sha512', String(seed), 'base64url'));
  for (const after of [...cut, ...random, ...random.map((text) => `AAAA${text}`)])
    await t.throwsAsync(list({ after }), { code: 'BAD_REQUEST' });
});

const journalOf = (actions) => {
  const records = actions.map((action, sequence) => ({ action, sequence, atMs: sequence, host: 'a' }));
  return listOf([{ id: 'a', length: () => records.length, record: async (at) => records[at] }]);
};

test('events: paging backwards yields each wanted event once, however many others lie between', async (t) => {
  const noise = (count) => Array(count).fill('object.put');
  const list = journalOf([
    'server.create',
    ...noise(25_000),
    'image.create',
    'token.issue',
    'server.stop',
    'host.drain',
  ]);
  const pages = [await list({ limit: 2, except: 'object,token' })];
  while (pages[0].previous)
    pages.unshift(await list({ limit: 500, except: 'object,token', before: pages[0].previous }));
  t.deepEqual(
    pages.map(({ events }) => events.map(({ action }) => action)),
    [['server.create'], [], ['image.create'], ['server.stop', 'host.drain']],
  );
  await t.throwsAsync(list({ after: pages[3].next, before: pages[3].previous }), { code: 'BAD_REQUEST' });
});
