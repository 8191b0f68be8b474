import test from 'ava';
import { qemuArguments } from '../../agent/hypervisor/qemu/arguments.ts';

test('an emulated machine gets a memory size at which QEMU 7 tracks its writes during a migration', (t) => {
  const machine = { id: 'id', vcpus: 1, memoryMiB: 512, disks: [], nics: [] };
  const memoryOf = (accel) =>
    qemuArguments({ accel }, machine, []).find((_, at, all) => all[at - 1] === '-m');
  t.deepEqual([memoryOf('kvm'), memoryOf('tcg')], ['524288K', '524296K']);
});
