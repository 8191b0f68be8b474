/**
 * Takes devices from the host's drivers, resets them and gives them back. A PCI device stays with VFIO between machines,
 * so that no driver of the host reads what a tenant has left on it.
 */
import { open } from 'node:fs/promises';
import { ShoalError } from '../../../proto/error.ts';
import { secondMs } from '../../../proto/units.ts';
import { deadline } from '../../base/deadline.ts';
import { orAbort } from '../../base/or-abort.ts';
import { programTimeoutMs } from '../limits.ts';
import { runProgram } from '../program.ts';
import { addressesOf, type FoundDevice, hasFunction, type PassedDevice, whyUnusable } from './device.ts';
import { findDevices, linkName } from './find-devices.ts';

const vfio = 'vfio-pci';
const folderOf = ({ address, pci }: FoundDevice): string =>
  `/sys/bus/${pci ? 'pci' : 'usb'}/devices/${address}`;
const groupNodeOf = ({ iommuGroup }: FoundDevice): string => `/dev/vfio/${iommuGroup}`;

/** What a machine's process must be able to open. */
export const vfioNodesOf = (functions: readonly FoundDevice[]): string[] =>
  functions.length > 0 ? ['/dev/vfio/vfio', ...new Set(functions.map(groupNodeOf))] : [];

/** Runs in the device's folder, with its address as $0. In a process, because a busy driver can block a write for good. */
const runScript = async (
  device: FoundDevice,
  verb: string,
  script: string,
  timeoutMs = programTimeoutMs,
): Promise<void> => {
  const action = `${verb} ${device.address}`;
  using limit = deadline(action, timeoutMs);
  const options = { cwd: folderOf(device), timeoutMs };
  const running = runProgram('bash', ['--norc', '-ec', script, device.address], options);
  const { status, stderr } = await orAbort(running, limit.signal);
  if (status !== 0) throw new ShoalError('CONFLICT', `Cannot ${action}: ${stderr.replace(/^.*: /, '')}`);
};

const unbindScript = 'if [ -e driver ]; then echo "$0" > driver/unbind; fi';
const probeScript = 'echo "$0" > /sys/bus/pci/drivers_probe';

/** An empty name lets the kernel choose. A driver that does not let go leaves no override behind. */
const rebindScript = (driver: typeof vfio | ''): string => `
${unbindScript}
echo ${driver} > driver_override
${probeScript}`;

const bind = async (device: FoundDevice): Promise<void> => {
  if (device.driver === vfio) return;
  await runScript(
    device,
    'take over',
    `PATH=$PATH:/usr/sbin modprobe -a ${vfio} vfio_iommu_type1${rebindScript(vfio)}`,
  );
  if ((await linkName(folderOf(device), 'driver')) === vfio) return;
  await runScript(device, 'give back', rebindScript(''));
  throw new ShoalError('CONFLICT', `${vfio} refuses ${device.address}. See the kernel's log`);
};

/** If one function has no reset of its own, QEMU resets their bus before the guest starts. That covers them all. */
const needsOwnReset = ({ address, pci }: FoundDevice, functions: readonly FoundDevice[]): boolean => {
  const onBus = functions.filter((other) => other.address.slice(0, -5) === address.slice(0, -5));
  const isBusReset =
    onBus.some((other) => !other.pci?.hasOwnReset) && !onBus.some((other) => other.pci?.lacksBusMethod);
  return Boolean(pci?.hasOwnReset) && !isBusReset;
};

const resetUsb = (device: FoundDevice): Promise<void> =>
  runScript(device, 'reset', 'echo 0 > authorized; echo 1 > authorized');

const reset = async (device: FoundDevice, functions: readonly FoundDevice[]): Promise<void> => {
  if (!device.pci) return resetUsb(device);
  // Only one process can open a group, so this never resets a device under a running machine.
  await using _group = await open(groupNodeOf(device));
  await runScript(device, 'reset', `echo 1 > reset || ${!needsOwnReset(device, functions)}`);
};

/** A reset takes up to a second or two. The operator's request must get its answer. */
const trialTimeoutMs = 6 * secondMs;

/** A reset of a whole bus cannot be tried, because sysfs has no way to ask for one. */
export const tryReset = async (functions: readonly FoundDevice[]): Promise<void> => {
  for (const device of functions) {
    if (!device.pci || !needsOwnReset(device, functions)) continue;
    // A group has its node only while VFIO has one of its devices. Then a machine that is not ours may be using it.
    await using _group = await open(groupNodeOf(device)).catch((error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT') return undefined;
      throw new ShoalError('CONFLICT', `Cannot reset ${device.address}: ${error.message}`);
    });
    const release =
      device.driver && device.driver !== vfio ? `${unbindScript}; trap '${probeScript}' EXIT; ` : '';
    await runScript(device, 'reset', `${release}echo 1 > reset`, trialTimeoutMs);
  }
};

/** For a machine that is about to start. Resolves with the PCI functions. Throws CONFLICT. */
export const takeDevices = async (devices: readonly PassedDevice[] = []): Promise<FoundDevice[]> => {
  const taken: FoundDevice[] = [];
  for (const device of devices) {
    const refuse = (why: string): never => {
      throw new ShoalError('CONFLICT', `Cannot use the device ${device.name}: ${why}`);
    };
    const all = await findDevices(addressesOf([device]));
    const why = whyUnusable(device, all);
    if (why) refuse(why);
    const functions = all.filter((found) => hasFunction(device, found));
    try {
      for (const found of functions) if (found.pci) await bind(found);
      for (const found of functions) await reset(found, functions);
    } catch (thrown) {
      refuse((thrown as Error).message);
    }
    taken.push(...functions.filter(({ pci }) => pci));
  }
  return taken;
};

export const giveBack = async (device: FoundDevice): Promise<void> => {
  // A process that was killed leaves a USB device without its drivers.
  if (device.usb && device.driver === null) await resetUsb(device);
  if (device.pci && (device.driver ?? vfio) === vfio) await runScript(device, 'give back', rebindScript(''));
};
