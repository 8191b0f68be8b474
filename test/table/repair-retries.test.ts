import test from 'ava';
import { mendTriesMax } from '../../agent/table/limits.ts';
import { openRowRepair } from '../../agent/table/recovery/row-repair.ts';
import { failing, openOwners, written } from './owner-rig.ts';

const mend = async (overrides) => {
  const owners = openOwners();
  for (const each of owners) await each.write({ x: written(1), y: written(2) });
  const [host] = owners;
  for (const key of ['x', 'y']) await host.damage(key);
  let pauses = 0;
  const repair = openRowRepair({
    ...host,
    timers: { sleep: async () => pauses++ },
    isWhole: () => true,
    ...overrides,
  });
  await repair.mend(0, new AbortController().signal);
  return { pauses, damaged: repair.damaged };
};

for (const [title, overrides, damaged] of [
  ['the other owners are down', { outbox: { ask: failing('UNREACHABLE') } }, 2],
  ['the host recovers its disk', { isWhole: () => false }, 0],
  ['the disk is full', { checkReady: failing('DISK_FULL') }, 0],
])
  test(`row repair: it is tried a limited number of times while ${title}`, async (t) => {
    t.deepEqual(await mend(overrides), { pauses: mendTriesMax, damaged });
  });

test('row repair: neither a success nor a permanent error is tried again', async (t) => {
  t.deepEqual(await mend({}), { pauses: 0, damaged: 0 });
  await t.throwsAsync(mend({ checkReady: failing('BAD_REQUEST') }), { code: 'BAD_REQUEST' });
});
