/** Attaches and detaches disks and NICs, whether or not the machine is running. */
import { ShoalError } from '../../../../proto/error.ts';
import { checkDevices, findDevice, isNic, withDevice, withoutDevice } from '../devices.ts';
import { detachTimeoutMs, processPollMs } from '../limits.ts';
import type { Device } from '../port.ts';
import { removeBackendCommands, slotIds } from './components.ts';
import { isLegacyProcess } from './connections.ts';
import { assignSlots, type QemuDefinition, saveDefinition, slotOf } from './definition.ts';
import { createDisk, type Machine, prepareDevice, releaseDevice, requireDefinition } from './machine.ts';
import { powerOf } from './power.ts';

/** Whether a guest is running or paused. Throws CONFLICT if its process is too old for hot-plug and consoles. */
export const hasLiveGuest = async (machine: Machine): Promise<boolean> => {
  if (['stopped', 'off'].includes(await powerOf(machine))) return false;
  if (!isLegacyProcess(machine.folder)) return true;
  throw new ShoalError(
    'CONFLICT',
    `Server ${machine.id} was started by an earlier release of shoal. Reboot it through the API first.`,
  );
};

const isOccupied = async ({ qemu }: Machine, slot: number): Promise<boolean> => {
  const devices = (await qemu.execute('qom-list', { path: '/machine/peripheral' })) as { name: string }[];
  return devices.some(({ name }) => name === slotIds(slot).device);
};

/** QEMU frees a device's back end shortly after the device has left the bus. */
const hasBackend = async ({ qemu }: Machine, slot: number): Promise<boolean> => {
  const { backend, outbound } = slotIds(slot);
  const nodes = (await qemu.execute('query-named-block-nodes', { flat: true })) as { 'node-name': string }[];
  const sockets = (await qemu.execute('query-chardev')) as { label: string }[];
  return (
    nodes.some((node) => node['node-name'] === backend) || sockets.some(({ label }) => label === outbound)
  );
};

/** The request is repeated, because a guest that is still booting misses it. */
const clearSlot = async (machine: Machine, slot: number, signal?: AbortSignal): Promise<void> => {
  const { qemu, runtime } = machine;
  const endMs = runtime.clock.monotonicMs() + detachTimeoutMs;
  while (runtime.clock.monotonicMs() < endMs) {
    if (await isOccupied(machine, slot))
      await qemu.execute('device_del', { id: slotIds(slot).device }).catch(() => undefined);
    else {
      for (const command of removeBackendCommands(slot))
        await qemu.execute(...command).catch(() => undefined);
      if (!(await hasBackend(machine, slot))) return;
    }
    await runtime.timers.sleep(10 * processPollMs, signal);
  }
  throw new ShoalError(
    'TIMEOUT',
    `Cannot detach a device from machine ${machine.id}: the guest has not released it`,
  );
};

const plugIn = async (machine: Machine, definition: QemuDefinition, device: Device): Promise<void> => {
  try {
    for (const { command } of await prepareDevice(machine, definition, device))
      await machine.qemu.execute(...command);
    await machine.qemu.relayFrames(definition);
  } catch (error) {
    await clearSlot(machine, slotOf(definition, device)).catch(() => undefined);
    await releaseDevice(machine, definition, device);
    throw error;
  }
};

export const attach = async (machine: Machine, device: Device): Promise<void> => {
  const before = await requireDefinition(machine);
  if (findDevice(before, device.id)) return;
  const after = assignSlots(withDevice(before, device));
  const isLive = await hasLiveGuest(machine);
  checkDevices(machine.capabilities, after, isLive ? device : undefined);
  // An agent that died during an attach may have left a device in the slot.
  if (isLive) await clearSlot(machine, slotOf(after, device));
  if (!isNic(device)) await createDisk(machine, after, device);
  if (isLive) await plugIn(machine, after, device);
  await saveDefinition(machine.folder, after);
};

export const detach = async (machine: Machine, deviceId: string, signal?: AbortSignal): Promise<void> => {
  const before = await requireDefinition(machine);
  const device = findDevice(before, deviceId);
  if (!device) return;
  const after = assignSlots(withoutDevice(before, deviceId));
  if (await hasLiveGuest(machine)) await clearSlot(machine, slotOf(before, device), signal);
  // In this order a crash can leave an unused file, but never a definition whose disk is missing.
  await saveDefinition(machine.folder, after);
  await releaseDevice(machine, before, device);
};
