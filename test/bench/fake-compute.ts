/** Loaded with `--import`: the machine of dev agents gets the fake hypervisor and devices. Other programs of the cluster load nothing. */
import { agentMain } from '../../cli/agent-program.ts';

if (process.argv[1] === agentMain && process.argv[2] === 'run') {
  // The agent's own preloads come after this one, and change how much memory its code takes.
  await import('../../cli/erased.js');
  await import('../../cli/bundled.js');
  const { systemMachine } = await import('../../agent/compose/system-machine.ts');
  const { fakeComputeSystem } = await import('../fake/compute-system.ts');
  const pci = { hasOwnReset: true, hasOwnBus: true, usesSriov: false, barBytes: 0 };
  const devices = [
    ['0000:01:00.0', '10de:2684', 'VGA controller: <b>GPU</b>', '030000', 1],
    ['0000:01:00.1', '10de:22ba', 'Audio device', '040300', 1],
    ['0000:02:00.0', '8086:1533', 'Ethernet controller', '020000', 2],
  ].map(([address, id, description, code, iommuGroup]) => ({
    address,
    id,
    description,
    classes: [code],
    driver: null,
    iommuGroup,
    pci,
  }));
  const buses = { find: async () => devices, tryReset: async () => {}, giveBack: async () => {} };
  Object.assign(systemMachine, { hypervisor: { ...fakeComputeSystem, buses } });
}
