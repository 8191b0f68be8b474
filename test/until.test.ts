import test from 'ava';
import { steadyClock, useVirtualTime } from './fake/steady-time.ts';
import { until } from './until.ts';

useVirtualTime(test);

const refuse = () => Promise.reject(new Error('refused'));

test.serial('a wait looks at the given pace, and resolves with the first truthy result', async (t) => {
  const startMs = steadyClock.monotonicMs();
  const looks = [];
  const look = () => looks.push(steadyClock.monotonicMs() - startMs) === 3 && 'found';
  t.is(await until('three looks', { firstAfterMs: 5, everyMs: 100 }, look), 'found');
  t.deepEqual(looks, [5, 105, 205]);
});

test.serial('an error ends a wait, unless that catches it and names it at its end', async (t) => {
  await t.throwsAsync(until('up', refuse), { message: 'refused' });
  await t.throwsAsync(until('up', { withinMs: 1_000, catches: true }, refuse), {
    message: 'after 1 s still not: up (refused)',
  });
});

test.serial('a look that hangs fails the wait, also one that catches errors', async (t) => {
  const hang = () => new Promise(() => {});
  await t.throwsAsync(until('up', { catches: true }, hang), { message: 'no answer to: up' });
});
