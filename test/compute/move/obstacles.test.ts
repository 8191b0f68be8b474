import test from 'ava';
import { stuck } from '../../../agent/compute/move/mover.ts';

test('a server that is deleted while it is put away may still run', (t) => {
  const deleting = { driver: 'qemu', wanted: 'deleted', taskState: 'deleting' };
  for (const mode of ['shelved', 'suspended']) {
    t.is(stuck({ ...deleting, mode, vmState: 'active' }, '').state, 'blocked');
    t.is(stuck({ ...deleting, mode, vmState: 'stopped' }, '').state, 'staying');
  }
});
