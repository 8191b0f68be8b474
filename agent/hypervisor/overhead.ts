/** The host memory that a machine takes besides its guest's. Pure, so that every host computes it for any other. */
import type { MachineDefinition } from './port.ts';

type SizedMachine = Pick<MachineDefinition, 'vcpus' | 'memoryMiB' | 'driver'>;

/** QEMU's heap, stacks and disk caches (80) and video memory (16). Emulation adds its code cache (128). */
const processMiB: ReadonlyMap<string, number> = new Map([
  ['qemu-kvm', 96],
  ['qemu-tcg', 224],
]);
/** A thread, KVM's state for it, and its queues in the virtio devices. */
const vcpuMiB = 4;
/** The process's page tables, KVM's, and KVM's reverse map each take 1/512. The rest is for dirty bitmaps. */
const tablesShare = 1 / 128;

/** `hypervisors` are the host's, as its vitals name them. Only QEMU's overhead is counted. */
const overheadMiBOf = (hypervisors: readonly string[], machine: SizedMachine): number => {
  const fixedMiB = hypervisors.map((name) => processMiB.get(name)).find(Boolean);
  if (!fixedMiB || (machine.driver ?? 'qemu') !== 'qemu') return 0;
  return fixedMiB + machine.vcpus * vcpuMiB + Math.ceil(machine.memoryMiB * tablesShare);
};

/** What the machine takes of such a host. */
export const withOverhead = <Machine extends SizedMachine>(
  hypervisors: readonly string[],
  machine: Machine,
): Machine => ({ ...machine, memoryMiB: machine.memoryMiB + overheadMiBOf(hypervisors, machine) });
