/** The suite of the QEMU driver, under KVM. */
import test from 'ava';
import { probeQemu } from '../../agent/hypervisor/qemu/probe.ts';

test.serial('the driver chooses KVM by itself', async (t) => {
  t.like(await probeQemu('auto'), { accel: 'kvm' });
});

await import('../hypervisors/qemu.suite.ts');
