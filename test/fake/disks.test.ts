import test from 'ava';
import { fakeDisks } from './disks.ts';

test('fake disks: a higher epoch fences the old host, and a lower one is refused', async (t) => {
  const a = fakeDisks('a');
  const request = (epoch) => ({ diskId: 'd', writer: { id: 'server', epoch }, socketPath: '/nbd' });
  await a.create({ id: 'd', projectId: 'p', sizeBytes: 4096 });
  await a.export(request(1));
  await a.onHost('b').export(request(2));
  t.like(a.exports(), [{ state: 'lost' }]);
  await t.throwsAsync(a.export(request(1)), { code: 'CONFLICT' });
});
