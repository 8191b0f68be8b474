/** QEMU's options for the processors' arrangement, the clock, the display and the small devices of a machine. Pure. */
import { chooseTopology } from '../cpu-topology.ts';
import type { MachineDefinition } from '../port.ts';
import { enlightenmentFlags } from './enlightenments.ts';
import { sharedSlotPlace } from './shared-slot.ts';
import { tpmArguments } from './tpm.ts';

/** To append to the value of `-cpu`. */
export const cpuFlagsOf = (machine: MachineDefinition): string =>
  [
    ...enlightenmentFlags(machine),
    ...(machine.hardware?.hidesHypervisor ? ['kvm=off', 'hv-vendor-id=shoal'] : []),
    ...(machine.hardware?.pmu === false ? ['pmu=off'] : []),
  ]
    .map((flag) => `,${flag}`)
    .join('');

/** The value of `-smp`. */
export const smpOf = ({ vcpus, hardware = {} }: MachineDefinition): string => {
  const isAsked = Object.keys(hardware).some((field) => /^cpu(Sockets|Cores|Threads)/.test(field));
  const topology = isAsked ? chooseTopology(vcpus, hardware) : undefined;
  return [vcpus, ...Object.entries(topology ?? {}).map((entry) => entry.join('='))].join();
};

export const platformArguments = ({ hardware = {}, hasTablet }: MachineDefinition): string[] => {
  const { osType, videoModel = 'std', watchdog, bootMenu, hpet } = hardware;
  return [
    ['-vga', videoModel === 'vmvga' ? 'vmware' : videoModel],
    // Windows counts the clock's interrupts, so those that it missed are delivered later.
    osType === 'windows' && ['-rtc', 'base=localtime,driftfix=slew'],
    // A tablet reports absolute positions, so the guest's pointer stays under the console's.
    hasTablet && ['-device', `qemu-xhci,id=usb,${sharedSlotPlace('usb')}`, '-device', 'usb-tablet,bus=usb.0'],
    watchdog && ['-device', `i6300esb,${sharedSlotPlace('watchdog')}`, '-action', `watchdog=${watchdog}`],
    bootMenu && ['-boot', 'menu=on'],
    hpet === false && ['-machine', 'hpet=off'],
    tpmArguments(hardware),
  ].flatMap((option) => option || []);
};
