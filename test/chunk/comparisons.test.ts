import test from 'ava';
import { compareRetryMs } from '../../agent/chunk/limits.ts';
import { compareAsk } from '../../agent/chunk/repair/compare-ask.ts';
import { comparisons } from '../../agent/chunk/repair/comparisons.ts';
import type { Ring } from '../../agent/ring/port.ts';
import { ShoalError } from '../../proto/error.ts';
import type { HostId } from '../../proto/ids.ts';

const [a, b, c] = ['a', 'b', 'c'] as unknown as [HostId, HostId, HostId];
const everyMs = 600_000;

test('comparisons: with everybody once a period, in between with who came back or could not be asked', async (t) => {
  let nowMs = 0;
  let takesMs = 1_000;
  const compared: HostId[] = [];
  const silent = new Set<HostId>();
  const ring = {
    ...{ self: a, partitionCount: 2 },
    ownerSets: (partition: number) => [{ owners: partition === 0 ? [a, b] : [c, a], quorum: 2 }],
  } as unknown as Ring;
  const owners = comparisons(
    {
      ...{ ring, clock: { monotonicMs: () => nowMs }, members: { isReachable: () => true } },
      async compare(host) {
        nowMs += takesMs;
        if (silent.has(host)) throw new Error('silence');
        compared.push(host);
      },
      failed: () => {},
    },
    { everyMs },
  );
  const turn = async (): Promise<[string, number]> => {
    const leftMs = await owners.turn(new AbortController().signal);
    return [compared.splice(0).join(), leftMs];
  };
  t.deepEqual(await turn(), ['b,c', everyMs]);
  owners.cameBack(c);
  t.deepEqual(await turn(), ['c', everyMs - 1_000]);
  t.deepEqual(await turn(), ['', everyMs - 1_000]);
  silent.add(b);
  owners.hurry();
  t.deepEqual(await turn(), ['c', compareRetryMs]);
  silent.delete(b);
  t.deepEqual(await turn(), ['b', everyMs - 1_000]);
  nowMs += everyMs;
  t.deepEqual(await turn(), ['b,c', everyMs]);
  takesMs = 100_000;
  owners.hurry();
  t.deepEqual(await turn(), ['b,c', 2_000_000], 'a long round is followed by ten times as much rest');
});

/** The timeouts, in seconds, of five rounds of questions that a host does not answer. */
const timeoutsFor = async (member, atOnce = 1) => {
  const seconds = [];
  const rpc = {
    async request(_host, _method, _body, { timeoutMs }) {
      seconds.push(timeoutMs / 1_000);
      throw new ShoalError('TIMEOUT', 'no answer');
    },
  };
  const ask = compareAsk(rpc, { get: () => member }, 'chunk');
  for (let tries = 0; tries < 5; tries++)
    await Promise.allSettled(Array.from({ length: atOnce }, () => ask(b, 'differ', { digests: [] })));
  return seconds.filter((_, at) => at % atOnce === 0);
};

test('comparisons: a host gets more time if it holds more, or if it is alive and needed more', async (t) => {
  for (const state of ['alive', 'draining'])
    t.deepEqual(await timeoutsFor({ state }), [10, 40, 160, 600, 600]);
  t.deepEqual(await timeoutsFor({ state: 'alive' }, 4), [10, 40, 160, 600, 600]);
  const full = { state: 'suspect', vitals: { storageUsedBytes: 100 * 2 ** 30 } };
  t.deepEqual(await timeoutsFor(full), [110, 110, 110, 110, 110]);
});

test('comparisons: of many owners with only empty partitions, each period takes a few in turn', async (t) => {
  let nowMs = 0;
  const compared = [];
  const owners = comparisons(
    {
      ring: { self: a, partitionCount: 49, ownerSets: (partition) => [{ owners: [a, `h${partition}`] }] },
      clock: { monotonicMs: () => nowMs },
      members: { isReachable: () => true },
      isEmpty: async (partition) => partition > 0,
      compare: async (host) => compared.push(host),
    },
    { everyMs },
  );
  const rounds = [];
  for (; rounds.length < 4; nowMs += everyMs) {
    await owners.turn(new AbortController().signal);
    rounds.push(compared.splice(0));
  }
  t.deepEqual(
    rounds.map(({ length }) => length),
    [49, 17, 17, 17],
  );
  t.true(rounds.every((round) => round.includes('h0')));
  t.is(new Set(rounds.slice(1).flat()).size, 49);
});
