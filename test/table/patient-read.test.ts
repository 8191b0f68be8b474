import test from 'ava';
import type { Reply } from '../../agent/register/message.ts';
import { splitPatienceMs } from '../../agent/table/limits.ts';
import { poller } from '../../agent/table/quorum/poll.ts';
import { patientRead } from '../../agent/table/registers/patient-read.ts';
import { steadyClock, steadyTimers, useVirtualTime } from '../fake/steady-time.ts';
import { accepted, ballot, host, majority } from '../register/make.ts';

useVirtualTime(test);

const world = {
  timers: steadyTimers,
  poller: poller({
    self: host('a'),
    members: { isReachable: () => true },
    timers: steadyTimers,
    clock: steadyClock,
  }),
};
const read = (answers: Readonly<Record<string, unknown>>) =>
  patientRead(
    world,
    [majority('abc')],
    async (from) => ({ kind: 'state', accepted: answers[from] }) as Reply,
  );

test('patient read: owners that differ are waited for, and what a quorum holds by then is read', async (t) => {
  const [old, newer] = [accepted(ballot(1, 'p'), 'old'), accepted(ballot(2, 'p'), 'newer')];
  t.deepEqual(await read({ a: old, b: newer, c: newer }), { kind: 'chosen', accepted: newer });
  t.like(await read({ a: old, b: newer, c: null }), { kind: 'split', newest: newer });
});

test('patient read: answers that nothing can be made of are as good as none', async (t) => {
  const nonsense = { ballot: null };
  t.deepEqual(await read({ a: nonsense, b: nonsense, c: nonsense }), { kind: 'missed' });
});

test('patient read: when two owners differ, the wait for a slow third one is bounded', async (t) => {
  const [old, newer] = [accepted(ballot(1, 'p'), 'old'), accepted(ballot(2, 'p'), 'newer')];
  const outcome = await patientRead(world, [majority('abc')], async (from) => {
    if (from === 'c') await steadyTimers.sleep(2 * splitPatienceMs);
    return { kind: 'state', accepted: from === 'a' ? old : newer };
  });
  t.like(outcome, { kind: 'split', newest: newer });
});
