/**
 * Plugs the host's USB devices into a running machine, also after they were pulled out. QEMU could look for them itself,
 * but only with access to all of the host's.
 */
import { chown, rm } from 'node:fs/promises';
import { ShoalError } from '../../../proto/error.ts';
import { keyedSerial } from '../../base/serial.ts';
import { machineUid } from '../confine/machine-user.ts';
import { passedDevicesMax, programTimeoutMs } from '../limits.ts';
import { addressesOf, busOf, hasFunction, type PassedDevice, whyUnusable } from '../passthrough/device.ts';
import { findDevices } from '../passthrough/find-devices.ts';
import type { MachineDefinition } from '../port.ts';
import { runProgram } from '../program.ts';
import type { Machine } from './machine.ts';
import { sharedSlotPlace } from './shared-slot.ts';

const controller = 'passedUsb';
/** A start and the periodic pass may meet. */
const locks = keyedSerial('the USB devices of machine', 2);

const nodeCopyOf = ({ id }: Machine): string => `/dev/shoal-usb-${id}`;

const usbDevicesOf = ({ passedDevices = [] }: MachineDefinition): PassedDevice[] =>
  passedDevices.filter(({ functions }) => functions.some(({ address }) => busOf(address) === 'usb'));

export const passedUsbArguments = (definition: MachineDefinition): string[] =>
  usbDevicesOf(definition).length > 0
    ? [
        '-device',
        `qemu-xhci,id=${controller},p2=${passedDevicesMax},p3=${passedDevicesMax},${sharedSlotPlace(controller)}`,
      ]
    : [];

/** The machine's user gets a copy of the node until QEMU has opened it. The data directory may forbid nodes. */
const plug = async (machine: Machine, id: string, port: string, node: string): Promise<void> => {
  const hostdevice = nodeCopyOf(machine);
  try {
    const made = await runProgram('mknod', ['-m', '600', hostdevice, 'c', ...node.split(':')], {
      timeoutMs: programTimeoutMs,
    });
    if (made.status !== 0) throw new ShoalError('INTERNAL', `Cannot plug in a USB device: ${made.stderr}`);
    await chown(hostdevice, (await machineUid(machine.folder)) ?? 0, 0);
    await machine.qemu.execute('device_add', {
      driver: 'usb-host',
      id,
      bus: `${controller}.0`,
      port,
      hostdevice,
    });
  } finally {
    await rm(hostdevice, { force: true });
  }
};

/** A device's id in QEMU names its node, which tells a device that was plugged in again from the one that QEMU has. */
export const syncUsbDevices = async (machine: Machine, definition: MachineDefinition): Promise<void> => {
  const devices = usbDevicesOf(definition);
  if (devices.length === 0) return;
  await locks.run(machine.id, async () => {
    // An agent may have died with the copy in place.
    await rm(nodeCopyOf(machine), { force: true });
    const all = await findDevices(addressesOf(devices));
    const listed = (await machine.qemu.execute('qom-list', { path: '/machine/peripheral' })) as {
      name: string;
    }[];
    for (const [at, device] of devices.entries()) {
      // It may well be working in the guest.
      if (all.some(({ address, hungAt }) => hungAt && addressesOf([device]).includes(address))) continue;
      const prefix = `${controller}${at}-`;
      const node = all.find((found) => hasFunction(device, found))?.usb?.node;
      const wanted = `${prefix}${node?.replace(':', '-')}`;
      const plugged = listed.find(({ name }) => name.startsWith(prefix))?.name;
      if (plugged === wanted) continue;
      if (plugged) await machine.qemu.execute('device_del', { id: plugged });
      if (node && !whyUnusable(device, all)) await plug(machine, wanted, String(at + 1), node);
    }
  });
};

/** For the periodic pass, which a device that does not answer must not hold up. */
export const syncUsbDevicesSoon = (machine: Machine, definition: MachineDefinition): void => {
  if (locks.isIdle(machine.id))
    syncUsbDevices(machine, definition).catch((error: unknown) =>
      machine.runtime.log.warn('cannot plug in a USB device', { machine: machine.id, error }),
    );
};
