/** Gives the vCPUs of a running machine the bandwidth limit of its definition. */
import { limitVcpus } from '../confine/vcpu-groups.ts';
import type { MachineProcess } from '../machine-process.ts';
import type { QemuDefinition } from './definition.ts';
import type { Machine } from './machine.ts';

/** The process that was last limited. A new agent limits each once more, in case its predecessor died before it could. */
const limited = new WeakMap<Machine, string>();

/** As with the other cgroup limits, a host that cannot set this one still runs the machine. */
export const limitBandwidth = async (
  machine: Machine,
  { cpuLimits }: QemuDefinition,
  { pid, startTicks }: MachineProcess,
): Promise<void> => {
  const identity = `${pid} ${startTicks}`;
  if (!cpuLimits?.bandwidth || limited.get(machine) === identity) return;
  const cpus = (await machine.qemu.execute('query-cpus-fast')) as { readonly 'thread-id': number }[];
  const threads = cpus.map((cpu) => cpu['thread-id']);
  await limitVcpus(machine.folder, pid, threads, cpuLimits.bandwidth).catch((error: unknown) =>
    machine.runtime.log.warn('cannot limit the CPU time of a machine', {
      machine: machine.id,
      error: String(error),
    }),
  );
  limited.set(machine, identity);
};
