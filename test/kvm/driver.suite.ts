/** The suite of the QEMU driver, under KVM. */
import assert from 'node:assert/strict';
import { probeQemu } from '../../agent/hypervisor/qemu/probe.ts';

// No test of its own: ava would start it, and refuse the tests that the suite declares later.
assert.partialDeepStrictEqual(await probeQemu('auto'), { accel: 'kvm' });

await import('../hypervisors/qemu.suite.ts');
