/** What an event says, and how long events and their queues are kept. */
import test from 'ava';
import { openTell } from '../../../agent/object/events/tell.ts';
import { openRecords } from '../../../agent/object/records.ts';
import { dayMs } from '../../../proto/units.ts';
import { fakeRuntime } from '../../fake/http.ts';
import { fakeTables } from '../../fake/tables.ts';
import { until } from '../../until.ts';
import { helloMd5, noon, noonMs } from '../outline.ts';
import { serveS3 } from '../s3/serve.ts';
import { fakeJournal } from '../serve.ts';
import { receiver, rules } from './receiver.ts';

const open = async (t) => {
  const [hook, clock] = [await receiver(t), { nowMs: noonMs }];
  const s3 = await serveS3(t, { webhooks: [{ name: 'reef', url: hook.url }], wallMs: () => clock.nowMs });
  await s3.call('PUT', '/reef', { headers: { 'x-amz-acl': 'public-read-write' } });
  const notify = (skip: string, body = rules(['s3:ObjectCreated:*', 's3:ObjectRemoved:*'])) =>
    s3.call('PUT', '/reef?notification', { body, headers: { 'x-amz-skip-destination-validation': skip } });
  return {
    ...s3,
    hook,
    clock,
    notify,
    next: () => until('an event', 20_000, () => hook.received.shift()?.event),
  };
};

test('events have the structure of Amazon’s', async (t) => {
  const { call, notify, next } = await open(t);
  const idOf = ({ headers }) => headers.get('x-amz-id-2');
  const RequestId = idOf(await notify('false'));
  t.deepEqual(await next(), {
    Service: 'Amazon S3',
    Event: 's3:TestEvent',
    Time: noon,
    Bucket: 'reef',
    RequestId,
    HostId: RequestId,
  });
  for (const [method, eventName, facts] of [
    ['PUT', 'ObjectCreated:Put', { size: 5, eTag: helloMd5 }],
    ['DELETE', 'ObjectRemoved:Delete', {}],
  ]) {
    const id = idOf(await call(method, '/reef/(a)!', { token: null, body: 'hello' }));
    const [record] = (await next()).Records;
    const { sequencer } = record.s3.object;
    t.regex(sequencer, /^[\dA-F]{21}$/);
    t.deepEqual(record, {
      eventVersion: '2.1',
      eventSource: 'aws:s3',
      awsRegion: 'us-east-1',
      eventTime: noon,
      eventName,
      userIdentity: { principalId: 'Anonymous' },
      requestParameters: { sourceIPAddress: '127.0.0.1' },
      responseElements: { 'x-amz-request-id': id, 'x-amz-id-2': id },
      s3: {
        s3SchemaVersion: '1.0',
        configurationId: 'all',
        bucket: { name: 'reef', ownerIdentity: { principalId: 'p1' }, arn: 'arn:aws:s3:::reef' },
        object: { key: '%28a%29%21', ...facts, sequencer },
      },
    });
  }
});

test('each way to make or remove an object has its event', async (t) => {
  const { call, notify, next, url, swift } = await open(t);
  await notify('TRUE');
  const told = async (answer, name: string) =>
    t.is((await answer.then(next)).Records[0].eventName, `Object${name}`);
  const send = (method, path, headers = {}) =>
    fetch(`${swift}/reef${path}`, { method, headers: { 'x-auth-token': 'member:p1', ...headers } });
  const body = new FormData();
  body.set('key', 'a');
  body.set('file', new Blob(['hello']));
  await told(fetch(`${url}/reef`, { method: 'POST', body }), 'Created:Post');
  await told(send('COPY', '/a', { destination: 'reef/b', range: 'bytes=1-' }), 'Created:Copy');
  const headers = { 'x-amz-copy-source': 'reef/a', 'x-amz-server-side-encryption': 'AES256' };
  await told(call('PUT', '/reef/b', { headers }), 'Created:Copy');
  await told(call('DELETE', '/reef/b', { headers: { 'if-match': '*' } }), 'Removed:Delete');
  await send('POST', '', { 'x-versions-enabled': 'true' });
  const { versionId } = (await send('PUT', '/b').then(next)).Records[0].s3.object;
  await told(send('DELETE', '/b?version-id=null'), 'Removed:Delete');
  await told(send('PUT', `/b?version-id=${versionId}`), 'Created:Copy');
});

test('a queue outlives its rules or its bucket by a day, and stays while a rule needs it', async (t) => {
  const { call, notify, objects, clock } = await open(t);
  const queuesAfter = async (ms: number) => {
    clock.nowMs += ms;
    await objects.delivery.look();
    return (await objects.records.eventQueues.range('queues', { limit: 9 })).entries.map(({ row }) => row);
  };
  const clear = () => notify('true', '<NotificationConfiguration/>');
  for (const end of [clear, () => call('DELETE', '/reef')]) {
    await notify('true').then(clear);
    await notify('true');
    await notify('true');
    t.deepEqual(await queuesAfter(2 * dayMs), [{ project: 'p1', container: 'reef', hook: 'reef' }]);
    await end();
    t.is((await queuesAfter(dayMs - 1)).length, 1);
    t.deepEqual(await queuesAfter(1), []);
  }
});

test('an event that is refused, or a day old, is dropped and stands in the journal', async (t) => {
  const { call, notify, hook, journal, clock } = await open(t);
  const dropped = (at: number) =>
    until('a drop', 20_000, () => journal.events.filter(({ action }) => action === 'event.drop')[at]);
  hook.answers(() => 400);
  await notify('false');
  t.like(await dropped(0), {
    target: 'p1/reef',
    outcome: 'failed',
    detail: { event: 'TestEvent', key: '', why: 'status 400' },
  });
  hook.answers(() => {
    clock.nowMs += dayMs / 2;
    return 503;
  });
  await call('PUT', '/reef/a');
  t.like((await dropped(1)).detail, { event: 'ObjectCreated:Put', key: 'a', why: 'it is too old' });
  t.is(hook.asked(), 3);
});

test('a full queue is measured once a second, and its losses are counted once a minute', async (t) => {
  const [journal, { events }] = [fakeJournal(), openRecords(fakeTables())];
  const state = { nowMs: 0, rows: 100_000, tallies: 0, queued: 0 };
  const runtime = { ...fakeRuntime(), clock: { wallMs: () => 0, monotonicMs: () => state.nowMs } };
  const tally = async () => ({ rows: state.rows, weight: state.tallies++ });
  const tell = openTell(
    { runtime, journal, records: { events: { ...events, tally } } },
    () => state.queued++,
  );
  const place = {
    project: 'p1',
    container: 'reef',
    id: 'i',
    name: 'a',
    rules: [{ hook: 'h', events: ['ObjectCreated:*'] }],
  };
  const changeAt = async (...times: number[]) => {
    for (state.nowMs of times)
      await tell(place, { name: 'ObjectCreated:Put' }, { wallMs: 0, count: 0, host: 'h' });
  };
  await changeAt(1, 2, 1001, 60_001, 60_002);
  t.like(state, { tallies: 2, queued: 1 });
  t.like(
    journal.events,
    [1, 3].map((dropped) => ({ target: 'p1/reef', outcome: 'failed', detail: { dropped } })),
  );
  state.rows--;
  await changeAt(70_000, 70_001);
  t.like(state, { tallies: 3, queued: 2 });
});
