import { randomBytes } from 'node:crypto';
import test from 'ava';
import { GiB, KiB, MiB } from '../../proto/units.ts';
import { useVirtualTime } from '../fake/steady-time.ts';
import { startRig } from './rig.ts';

useVirtualTime(test);

test('an update keeps its gaps, and stores only the blocks that differ', async (t) => {
  await using rig = await startRig(1);
  const [{ disks }] = rig.hosts;
  const sizeBytes = 1024 * GiB;
  await disks.create({ id: 'd', projectId: 'p', sizeBytes });
  const update = async (snapshotId, ...changes) => {
    await disks.update('d', ReadableStream.from(changes));
    await disks.snapshot({ diskId: 'd', snapshotId });
    return disks.describe({ diskId: 'd', snapshotId });
  };
  const bytes = randomBytes(3 * MiB);
  const rest = { offset: 3 * MiB, zeroBytes: sizeBytes - 3 * MiB };
  const first = await update('a', { offset: 0, bytes }, { offset: 20 * MiB, bytes: randomBytes(4 * KiB) });
  bytes[MiB + 5] ^= 1;
  const second = await update('b', { offset: MiB, bytes: bytes.subarray(MiB) }, rest);
  const added = await Array.fromAsync(disks.chunksOf(second, first));
  t.true(added.reduce((sum, { length }) => sum + length, 0) < 32 * KiB);
  const extents = await Array.fromAsync(disks.read({ diskId: 'd', snapshotId: 'b' }));
  t.true(Buffer.concat(extents.map((extent) => extent.bytes)).equals(bytes));
  t.deepEqual(await update('c', { offset: 0, bytes }, rest), second);
});
