import test from 'ava';
import { compareRetryMs } from '../../agent/chunk/limits.ts';
import { comparisons } from '../../agent/chunk/repair/comparisons.ts';
import type { Ring } from '../../agent/ring/port.ts';
import type { HostId } from '../../proto/ids.ts';

const [a, b, c] = ['a', 'b', 'c'] as unknown as [HostId, HostId, HostId];
const everyMs = 600_000;

test('comparisons: with everybody once a period, in between with who came back or could not be asked', async (t) => {
  let nowMs = 0;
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
        nowMs += 1_000;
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
});
