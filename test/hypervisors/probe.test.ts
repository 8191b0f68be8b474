import test from 'ava';
import { chooseAccel } from '../../agent/hypervisor/qemu/probe.ts';

test('accelerator: KVM takes a device that opens and a CPU that virtualizes', (t) => {
  const intel = 'flags\t\t: fpu vme vmx sse\n';
  t.is(chooseAccel('auto', { kvmOpens: true, cpuinfo: intel }), 'kvm');
  t.is(chooseAccel('auto', { kvmOpens: true, cpuinfo: 'flags : fpu svm\n' }), 'kvm');
  t.is(chooseAccel('auto', { kvmOpens: true, cpuinfo: 'flags : fpu vmxish\n' }), 'tcg');
  t.is(chooseAccel('auto', { kvmOpens: false, cpuinfo: intel }), 'tcg');
  t.is(chooseAccel('tcg', { kvmOpens: true, cpuinfo: intel }), 'tcg');
  t.deepEqual(chooseAccel('kvm', { kvmOpens: false, cpuinfo: intel }), {
    refusal: 'KVM is asked for but /dev/kvm does not open',
  });
});
