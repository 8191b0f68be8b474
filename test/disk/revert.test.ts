/** Reverting a disk to another's snapshot, and by a caller that may have lost its right to. */
import { ShoalError } from '../../proto/error.ts';
import { disk, scripted } from './script.ts';

const snapshot = { diskId: 'd', snapshotId: 's' };

for (const sweepEnds of ['before', 'after'])
  scripted(`revert: borrowed chunks stay if a sweep of the old root ends ${sweepEnds} it`, async (t, s) => {
    const { a, b, c } = s;
    await s.guest.write(0, 1);
    await a.disks.snapshot(snapshot);
    await a.disks.delete('d');
    await a.disks.create({ ...disk, id: 'e' });
    await a.disks.write('e', [{ offset: 0, bytes: Buffer.alloc(4096, 2) }]);
    const pin = s.hold({ kind: 'change record', name: 'd', from: b.id }, { isDone: true });
    const reverted = b.disks.revert(snapshot, { into: 'e' });
    await pin.reached;
    const share = s.hold({ kind: 'share chunk' });
    await c.disks.deleteSnapshot({ diskId: 'e', snapshotId: 'only pokes the sweep' });
    await share.reached;
    const mend = s.block({ kind: 'share chunk' });
    const [first, second] = sweepEnds === 'before' ? [share, pin] : [pin, share];
    first.release();
    await s.sleep(1000);
    second.release();
    await reverted;
    await s.sleep(1000);
    t.is((await s.record()).pins.length, 1);
    await a.disks.deleteSnapshot(snapshot);
    mend();
    await s.until('the other disk is gone', async () => !(await s.record()));
    t.deepEqual(await (await c.attach(1, { diskId: 'e' })).read(1), [1]);
    await c.disks.delete('e');
    await s.until('all chunks are gone', () => s.chunks().length === 0);
  });

scripted('revert: writes that follow its check are not lost', async (t, { a, b }) => {
  await a.disks.snapshot(snapshot);
  await a.disks.release('d');
  let checks = 0;
  const confirm = async () => {
    if (++checks > 1) throw new ShoalError('CONFLICT', 'It is no longer this caller’s');
    const guest = await a.attach(2);
    await guest.write(0, 7);
    await a.disks.release('d');
  };
  await t.throwsAsync(b.disks.revert(snapshot, { confirm }), { code: 'CONFLICT' });
  t.deepEqual(await (await a.attach(3)).read(1), [7]);
});
