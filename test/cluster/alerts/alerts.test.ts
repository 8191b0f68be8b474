/** Whole hosts in one process, in virtual time, against real receivers. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import test from 'ava';
import { finding, hostSubject } from '../../../proto/finding.ts';
import { steadyClock, steadyTimers, useVirtualTime } from '../../fake/steady-time.ts';
import { until } from '../../until.ts';
import { filling, quiet, slowly, startHosts, undelivered } from './hosts.ts';
import { startMailServer, startReceiver } from './receivers.ts';

useVirtualTime(test);

const hooked = async (t, ids) => {
  const hook = await startReceiver(t);
  const world = await startHosts(t, [...ids], { webhooks: [{ name: 'chat', url: hook.url }] });
  const told = () =>
    hook.alerts.flatMap(({ seenBy, changes }) =>
      changes.map(({ state, code, subject }) => `${seenBy}: ${state} ${subject.name ?? code}`),
    );
  return {
    hook,
    world,
    told,
    hears: (count) => until(`${count} changes`, slowly, () => told().length >= count),
  };
};

test.serial(
  'alerts: one host of many reports a finding, and neither a takeover nor a lost ledger repeats it',
  async (t) => {
    const { world, told, hears } = await hooked(t, 'abcdefghijkl');
    world.findings = [filling];
    await hears(1);
    await world.stop('a');
    await hears(2);
    await writeFile(join(world.root, 'a', 'alerts.json'), '{"version":');
    await world.start('a');
    await hears(3);
    await quiet();
    t.deepEqual(
      told().map((line) => line.slice(3)),
      ['firing STORAGE_FILLING', 'firing a', 'resolved a'],
    );
    world.askedBy.clear();
    await quiet();
    t.deepEqual([...world.askedBy], ['a']);
  },
);

test.serial(
  'alerts: a host that has just joined gets time for its first start, but not once it has run',
  async (t) => {
    const { world, hook, told, hears } = await hooked(t, 'a');
    const addedAtMs = steadyClock.wallMs();
    world.joined = ['new', 'ran'].map((hostId) => ({ hostId, addedAtMs }));
    world.findings = ['new', 'ran'].map((id) => finding('HOST_DEAD', '', hostSubject(id, id)));
    await hears(2);
    t.deepEqual(told().toSorted(), ['a: firing new', 'a: firing ran']);
    const { time } = hook.alerts
      .flatMap(({ changes }) => changes)
      .find(({ subject }) => subject.id === 'new');
    t.true(Date.parse(time) >= addedAtMs + 600_000);
  },
);

test.serial('alerts: a host that takes over does not repeat the alert that is being sent', async (t) => {
  const { world, hook, hears } = await hooked(t, 'abc');
  const answer = Promise.withResolvers();
  // Time must go on while the answer is held, and an open socket would stop it.
  const sockets = [];
  const note = ({ socket }) => sockets.push(socket);
  subscribe('net.client.socket', note);
  t.teardown(() => unsubscribe('net.client.socket', note));
  hook.hold = async () => {
    for (const socket of sockets) socket.unref();
    await answer.promise;
    for (const socket of sockets) socket.ref();
  };
  await world.stop('a');
  await until('the attempt', slowly, () => hook.requests.length > 0);
  world.askedBy.clear();
  await world.start('a');
  await until('the takeover', slowly, () => world.askedBy.has('a'));
  await quiet();
  answer.resolve();
  await hears(2);
  t.deepEqual(
    hook.alerts.map(({ changes }) => changes[0].state),
    ['firing', 'resolved'],
  );
});

test.serial('alerts: both sides of a partition say what they see, and each problem ends once', async (t) => {
  const { world, told, hears } = await hooked(t, 'abc');
  world.cutOff = ['c'];
  await hears(4);
  t.deepEqual(told().sort(), ['a: firing c', 'c: firing QUORUM_LOST', 'c: firing a', 'c: firing b']);
  world.cutOff = [];
  await hears(8);
  await quiet();
  t.deepEqual(
    told().slice(4).sort(),
    ['QUORUM_LOST', 'a', 'b', 'c'].map((name) => `a: resolved ${name}`),
  );
});

test.serial(
  'alerts: a destination that is down shows in health, holds up no other, and is served after a restart',
  async (t) => {
    const [hook, smtp] = [await startReceiver(t), await startMailServer(t)];
    hook.status = 503;
    const world = await startHosts(t, ['a'], {
      mail: smtp.settings,
      webhooks: [{ name: 'chat', url: hook.url }],
    });
    world.findings = [filling];
    await until('the mail and a retry', slowly, () => smtp.mails.length === 1 && hook.requests.length > 1);
    t.is(world.hosts.get('a').findings()[0].text, 'Cannot send 1 alert to the destination chat: status 503');
    await world.stop('a');
    hook.status = 200;
    await world.start('a');
    await until('the webhook', slowly, () => hook.alerts.length > 0);
    await quiet();
    t.deepEqual([hook.alerts.length, smtp.mails.length, world.hosts.get('a').findings()], [1, 1, []]);
    t.is(new Set(hook.requests.map(({ body }) => body)).size, 1);
  },
);

test.serial('alerts: no host asks a webhook during the pause that it has asked for', async (t) => {
  const { world, hook, hears } = await hooked(t, 'abc');
  Object.assign(hook, { status: 429, headers: { 'retry-after': '600' } });
  world.findings = [filling];
  await until('an attempt', slowly, () => undelivered(world).length > 0);
  hook.status = 200;
  await steadyTimers.sleep(590_000);
  t.is(hook.requests.length, 1);
  await hears(1);
});

test.serial('alerts: a refusal is a finding for as long as it lasts, also after a restart', async (t) => {
  const { world, hook, told } = await hooked(t, 'a');
  hook.status = 400;
  world.findings = [filling];
  await until('a refusal', slowly, () => undelivered(world).length > 0);
  await world.stop('a');
  await world.start('a');
  await quiet();
  t.deepEqual(
    [undelivered(world), hook.requests.length],
    [['The destination chat refused the last alert: status 400'], 2],
  );
  hook.status = 200;
  await until('its end', slowly, () => undelivered(world).length === 0);
  t.deepEqual(told(), ['a: firing STORAGE_FILLING']);
});

test.serial(
  'alerts: an alert that is refused for its own sake gives way to the next, and to a test',
  async (t) => {
    const { world, hook, told } = await hooked(t, 'a');
    hook.hold = () => {
      hook.status = /"state":"firing"/.test(hook.requests.at(-1).body) ? 413 : 200;
    };
    world.findings = [filling];
    await until('a refusal', slowly, () => undelivered(world).length > 0);
    world.findings = [];
    await quiet();
    t.deepEqual([told(), undelivered(world)], [['a: resolved STORAGE_FILLING'], []]);
    world.findings = [finding('CLOCK_WRONG', 'It is late')];
    await until('a refusal', slowly, () => undelivered(world).length > 0);
    await world.hosts.get('a').test(new AbortController().signal);
    await quiet();
    t.deepEqual(undelivered(world), []);
  },
);

test.serial('alerts: the finding of a refusal does not end while the next alert is tried', async (t) => {
  const { world, hook } = await hooked(t, 'a');
  hook.status = 400;
  world.findings = [filling];
  await until('a refusal', slowly, () => undelivered(world).length > 0);
  const counts = [];
  hook.hold = () => void counts.push(undelivered(world).length);
  world.findings = [filling, finding('CLOCK_WRONG', 'It is late')];
  await quiet();
  t.true(counts.length >= 2);
  t.deepEqual(new Set(counts), new Set([1]));
});

test.serial('alerts: a mail is repeated only for the recipient that was refused', async (t) => {
  let refusals = 2;
  const onRcptTo = ({ address }, _, done) =>
    done(address.startsWith('c@') && refusals-- > 0 ? new Error('no') : null);
  const smtp = await startMailServer(t, { onRcptTo });
  const world = await startHosts(t, ['a'], {
    mail: { ...smtp.settings, to: ['b@example.org', 'c@example.org'] },
  });
  world.findings = [filling];
  await until('a refusal', slowly, () => undelivered(world).length > 0);
  await steadyTimers.sleep(5_400_000);
  t.regex(undelivered(world)[0], /refused the last alert/);
  await until('its end', slowly, () => undelivered(world).length === 0);
  t.deepEqual(
    smtp.mails.map(({ to }) => to),
    [['b@example.org'], ['c@example.org']],
  );
});

test.serial('alerts: another host sends what the watcher cannot', async (t) => {
  const { world, hook, told, hears } = await hooked(t, 'abc');
  const blocked = Object.assign(await startReceiver(t), { status: 502 });
  world.own.a = { webhooks: [{ name: 'chat', url: blocked.url }] };
  world.findings = [filling];
  await hears(1);
  await quiet();
  t.deepEqual([told(), blocked.requests.length], [['a: firing STORAGE_FILLING'], 1]);
  const [result] = await world.hosts.get('a').test(new AbortController().signal);
  t.like(result, { isDelivered: true, attempts: [{ host: 'a', error: 'status 502' }, { error: null }] });
  t.true(hook.alerts[1].isTest);
});

test.serial('alerts: failovers are summarised, and each failed backup is an alert', async (t) => {
  const { world, hook } = await hooked(t, 'abc');
  const { follow } = world.hosts.get('c');
  for (let n = 0; n < 30; n++)
    follow({ action: 'server.failover', target: `s${n}`, outcome: 'accepted', detail: { name: 'web' } });
  follow({ action: 'server.create', target: 's', outcome: 'failed' });
  await until('the failovers', slowly, () => hook.alerts.length === 1);
  t.deepEqual(hook.alerts[0].omitted, [{ code: 'SERVER_FAILOVER', state: 'event', count: 10 }]);
  for (const count of [2, 3]) {
    follow({ action: 'backup.run', target: 'offsite', outcome: 'failed', detail: { error: 'it is full' } });
    await until('the backup', slowly, () => hook.alerts.length === count);
    world.findings = [{ ...filling, code: 'BACKUP_FAILED', subject: { type: 'target', id: 'offsite' } }];
  }
  await quiet();
  t.deepEqual(
    hook.alerts.slice(1).map(({ changes }) => changes.map(({ text }) => text)),
    Array(2).fill(['The backup to offsite has failed: it is full']),
  );
});

test.serial(
  'alerts: Alertmanager hears of the beginning and the end of more problems than an alert lists',
  async (t) => {
    const hook = await startReceiver(t);
    const world = await startHosts(t, ['a'], {
      webhooks: [{ name: 'am', url: hook.url, format: 'alertmanager' }],
    });
    world.findings = Array.from({ length: 25 }, (_, n) => ({
      ...filling,
      subject: { type: 'host', id: `h${n}` },
    }));
    await until('the problems', slowly, () => hook.alerts.length === 1);
    world.findings = [];
    await until('their end', slowly, () => hook.alerts.length === 2);
    const [begun, ended] = hook.alerts;
    const labelsOf = (alerts) => alerts.map(({ labels }) => JSON.stringify(labels)).sort();
    t.is(begun.length, 25);
    t.deepEqual(labelsOf(ended), labelsOf(begun));
    t.like(begun[0].labels, { alertname: 'STORAGE_FILLING', severity: 'warning', cluster: 'prod' });
    t.true(begun.every(({ endsAt }) => Date.parse(endsAt) > steadyClock.wallMs()));
    t.true(begun.every(({ startsAt }) => Date.parse(startsAt) <= steadyClock.wallMs()));
    t.true(ended.every(({ endsAt }) => Date.parse(endsAt) < steadyClock.wallMs()));
  },
);

test.serial('alerts: a host that cannot store its ledger still sends, once', async (t) => {
  const { world, told, hears } = await hooked(t, 'a');
  await rm(join(world.root, 'a'), { recursive: true });
  world.findings = [filling];
  await hears(1);
  await quiet();
  t.is(told().length, 1);
});

test.serial('alerts: nothing runs without a destination', async (t) => {
  const world = await startHosts(t, [...'ab'], {});
  await quiet();
  t.deepEqual([world.requests, world.askedBy.size], [0, 0]);
  await t.throwsAsync(world.hosts.get('a').test(), { message: /no destination/ });
});
