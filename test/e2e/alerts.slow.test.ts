/** Three real agents, a real SMTP server and a webhook. `test/cluster/alerts/` covers the logic. */
import test from 'ava';
import { minuteMs } from '../../proto/units.ts';
import { startMailServer, startReceiver } from '../cluster/alerts/receivers.ts';
import { until } from '../until.ts';
import { startCloud } from './cloud.ts';

test('alerts: a death, the loss of the quorum and the recovery are each sent once', async (t) => {
  const [smtp, hook, cloud] = await Promise.all([startMailServer(t), startReceiver(t), startCloud(3)]);
  t.teardown(() => cloud.stop());
  await cloud.shoalOk('health', '--wait');
  t.regex((await cloud.shoal('alert', 'test')).err, /no destination is set/);
  const mail = { ...smtp.settings, user: 'shoal', password: 'right', allowClearPassword: true };
  const alerts = { mail, webhooks: [{ name: 'chat', url: hook.url }], delaySeconds: 4 };
  await cloud.shoalOk('config', 'set', 'alerts', JSON.stringify(alerts));
  t.notRegex(await cloud.shoalOk('config', 'get', 'alerts'), /right|http:/);

  hook.status = 503;
  const tested = await cloud.shoal('alert', 'test');
  t.is(tested.status, 1);
  t.regex(tested.out, /mail +mail +delivered.*\nchat +webhook +failed .*status 503/);
  hook.status = 200;
  smtp.mails.length = 0;

  const told = () =>
    hook.alerts
      .flatMap(({ changes }) => changes)
      .map(({ state, code, subject }) => `${state} ${subject.name ?? code}`);
  const hears = (...news) =>
    until(`${news}`, { withinMs: 2 * minuteMs, catches: true }, async () =>
      news.every((one) => told().includes(one)),
    );
  // The watchers die first, so each alert needs a takeover.
  const [first, second] = (await cloud.hosts())
    .toSorted((a, b) => (a.hostId < b.hostId ? -1 : 1))
    .map(({ name }) => name);
  await cloud.shoalOk('dev', 'kill', first);
  await hears(`firing ${first}`);
  await until('the mail', { withinMs: minuteMs, catches: true }, async () => smtp.mails.length > 0);
  t.is(hook.alerts.length, 1);
  t.regex(hook.alerts[0].title, /^\[shoal, dev cluster\] warning: /);
  await cloud.shoalOk('dev', 'kill', second);
  await hears('firing QUORUM_LOST', `firing ${second}`);
  await Promise.all([first, second].map((name) => cloud.shoalOk('dev', 'start', name)));
  const subjects = [first, second, 'QUORUM_LOST'];
  await hears(...subjects.map((name) => `resolved ${name}`));
  await until(
    'all mails',
    { withinMs: minuteMs, catches: true },
    async () => smtp.mails.length >= hook.alerts.length,
  );

  t.log(hook.alerts.map(({ text }) => text).join('\n\n'));
  t.deepEqual(told().sort(), subjects.flatMap((name) => [`firing ${name}`, `resolved ${name}`]).sort());
  t.deepEqual(
    smtp.mails.map(({ raw }) => /^Message-ID:\s+<(\w+)@/im.exec(raw)[1]),
    hook.alerts.map(({ id }) => id),
  );
});
