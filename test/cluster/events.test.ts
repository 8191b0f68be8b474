import { randomBytes } from 'node:crypto';
import test from 'ava';
import { listEvents } from '../../agent/cluster/events.ts';
import { headerBytesMax } from '../../agent/http/limits.ts';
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
