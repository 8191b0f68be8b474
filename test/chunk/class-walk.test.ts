import test from 'ava';
import { openClasses } from '../../agent/chunk/open-classes.ts';
import { memoryKeyValue } from '../../agent/store/memory-key-value.ts';
import { useVirtualTime } from '../fake/steady-time.ts';
import { fail, idOf, range, runtime, sleep } from './virtual-runtime.ts';

useVirtualTime(test);

test('the walk of the disk classes resumes at its saved cursor after a restart, and starts over once it has finished', async (t) => {
  const ids = range(2_500).map(idOf);
  const store = memoryKeyValue();
  const settings = {
    classify: async (path) => ({ path, class: path }),
    space: async () => ({ sizeBytes: 100, freeBytes: 100 }),
    firstTurnMs: 1,
  };
  const walkUpTo = async (last?) => {
    const seen = [];
    const files = {
      directories: [{ path: 'ssd' }, { path: 'hdd' }],
      list: (after = '') => ids.filter((id) => id > after),
      locate: (id) => void seen.push(id),
    };
    const pace = { run: (_, work) => (seen.at(-1) === last ? fail('ABORTED') : work()) };
    const fragments = { list: () => [] };
    const classes = await openClasses({ runtime, store, files, fragments, pace }, settings);
    classes.start();
    await sleep(10).then(classes.stop);
    return [seen[0], seen.at(-1)].map(Number);
  };
  t.deepEqual(await walkUpTo(idOf(1_500)), [0, 1_500]);
  t.deepEqual(await walkUpTo(), [1_000, 2_499]);
  t.deepEqual(await walkUpTo(), [0, 2_499]);
});
