import { randomBytes } from 'node:crypto';
import test from 'ava';
import { listEvents } from '../../agent/cluster/events.ts';
import { headerBytesMax } from '../../agent/http/limits.ts';
import { readAfter, readNewest } from '../../agent/journal/merge.ts';
import { recordingRuntime } from '../peer/cluster.ts';

test('events: the cursor of 200 hosts with three logs each fits into a request and comes back whole', async (t) => {
  const hosts = Array.from({ length: 200 }, () => randomBytes(39).toString('base64url'));
  const cursor = Object.fromEntries(
    hosts.flatMap((host, at) => [1, 2, 3].map((log) => [`${host}.${1.8e12 + log * 4e9 + at}`, at * 512])),
  );
  const asked = [];
  const journal = {
    async read({ after }) {
      asked.push(after);
      return { records: [], next: cursor };
    },
  };
  const list = (query) =>
    listEvents({ journal, ...recordingRuntime() }, { query: new URLSearchParams(query) });
  const { next } = (await list({})).body;
  t.true(next.length < headerBytesMax * 0.75);
  await list({ after: next });
  t.deepEqual(asked, [undefined, cursor]);
  await t.throwsAsync(list({ after: next.slice(0, 99) }), { code: 'BAD_REQUEST' });
});

const journalOf = (actions) => {
  const records = actions.map((action, sequence) => ({ action, sequence, atMs: sequence, host: 'a' }));
  const logs = [{ id: 'a', length: () => records.length, record: async (at) => records[at] }];
  const read = ({ after, before, limit }) =>
    after ? readAfter(logs, after, limit) : readNewest(logs, limit, before);
  return async (query) =>
    (await listEvents({ journal: { read }, ...recordingRuntime() }, { query: new URLSearchParams(query) }))
      .body;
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
