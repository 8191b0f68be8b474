import test from 'ava';
import { openBudget } from '../../agent/journal/budget.ts';
import { advance } from '../../agent/journal/cursor.ts';
import { absentLogsMax } from '../../agent/journal/limits.ts';
import { dayMs, KiB, minuteMs } from '../../proto/units.ts';

const start = () => {
  const [time, summaries] = [{ ms: 0 }, []];
  const budget = openBudget({ monotonicMs: () => time.ms }, (summary) => summaries.push(summary));
  /** How many of `count` events of 1 KiB reach the main log. */
  const send = (who, action, count) => {
    const actor = who && { userId: who, userName: who, projectId: who };
    const event = { atMs: time.ms, requestId: 'r', actor, action, target: 't', outcome: 'done' };
    return Array.from({ length: count }).filter(() => budget.admit({ event, bytes: KiB }, who === 'admin'))
      .length;
  };
  return { time, summaries, budget, send };
};

test("anonymous calls and an admin's uploads have a budget, and an admin's changes have none", (t) => {
  const { send } = start();
  t.is(send(null, 'container.update', 999), 256);
  t.is(send('admin', 'object.put', 999), 256);
  t.is(send('admin', 'user.delete', 999), 999);
});

test("a project that floods many actions hides neither a further one nor another project's", (t) => {
  const { send } = start();
  for (let index = 0; index < 30; index++) send('a', `thing${index}.update`, 300);
  t.is(send('a', 'server.delete', 100), 8);
  t.is(send('b', 'thing0.update', 100), 100);
});

test('any number of callers has a bounded number of events and summaries', (t) => {
  const { send, budget, summaries } = start();
  let kept = 0;
  for (let index = 0; index < 4000; index++) kept += send(`user${index}`, 'token.issue', 10);
  budget.summarise('all');
  t.true(kept <= 4096 + 2049 * 8 && summaries.length <= 2049);
  t.is(
    summaries.reduce((sum, { detail }) => sum + detail.count, kept),
    40_000,
  );
  t.is(send('admin', 'token.issue', 100), 100);
});

test('a day of flooding leaves seven summaries, and the next day has a new budget', (t) => {
  const { time, send, budget, summaries } = start();
  send('a', 'object.put', 256);
  while (time.ms < dayMs) {
    send('a', 'object.put', 1);
    time.ms += minuteMs;
    budget.summarise('due');
  }
  t.deepEqual(
    summaries.map(({ detail }) => detail.count),
    [1, 4, 16, 64, 256, 1024, 75],
  );
  t.is(send('a', 'object.put', 1), 1);
});

test("a follower's cursor forgets the logs that went first", (t) => {
  const old = Object.fromEntries(Array.from({ length: 600 }, (_, index) => [`h.${index}`, 1]));
  const next = advance(old, { 'h.0': 2 });
  t.deepEqual(
    [Object.keys(next).length, next['h.0'], next['h.1'], next['h.599']],
    [absentLogsMax + 1, 2, undefined, 1],
  );
});
