import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { writeFileAtomic } from '../../agent/base/atomic-file.ts';
import { openGuard } from '../../agent/hypervisor/guard.ts';
import { secondMs } from '../../proto/units.ts';
import { loopDisksMissing, testDisk } from '../agents/loop-disk.ts';
import { skipIf } from '../skip.ts';

skipIf(test, loopDisksMissing())('renewing permits does not wait for a hung disk', async (t) => {
  const { path, disk } = await testDisk(t);
  mkdirSync(join(path, 'machines'));
  const guard = openGuard({}, join(path, 'machines'));
  const write = () => writeFileAtomic(join(path, 'file'), '');
  await write();

  // The first write hangs in the journal's commit. The next waits for that, and holds the folder's lock.
  await disk.hang(20 * secondMs);
  const writes = [];
  while (writes.length < 3) await sleep(100, writes.push(write()));
  await guard.setPermits({ term: 1, untilMs: 0, machines: { one: 1 } });
  await guard.setPermits({ term: 1, untilMs: 0, machines: {} });
  await disk.set('well');
  await t.notThrowsAsync(Promise.all(writes), 'the hang has not run out');
});
