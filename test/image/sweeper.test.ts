import test from 'ava';
import { sweepPeriodMs } from '../../agent/image/limits.ts';
import { startSweeper } from '../../agent/image/sweep.ts';
import { runtime, sleep } from '../chunk/virtual-runtime.ts';
import { useVirtualTime } from '../fake/steady-time.ts';

useVirtualTime(test);

test('the garbage of an image is not collected again once its row is gone', async (t) => {
  const rows = new Map([['a', { id: 'a', status: 'deleted', tasks: [] }]]);
  const collected = [];
  const garbage = { collect: async ({ id }) => collected.push(id) && rows.delete(id) };
  const sweeper = startSweeper(
    { runtime, garbage },
    {
      tables: { keysLed: () => ['images'] },
      records: { images: { get: async (_, id) => rows.get(id) } },
      index: { read: async () => [{ id: 'a' }], async repair() {}, async build() {} },
    },
  );
  await sleep(5 * sweepPeriodMs).then(sweeper.stop);
  t.deepEqual(collected, ['a']);
});
