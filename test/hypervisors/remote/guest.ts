/** Boots a test host's VM in QEMU, with its disks on IDE as both Xen and Hyper-V emulate it. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';

export interface GuestSpec {
  readonly vcpus: number;
  readonly memoryMiB: number;
  /** The values of `-drive`. */
  readonly drives: readonly string[];
  readonly macAddresses: readonly string[];
  readonly more: readonly string[];
}

export type Guest = Awaited<ReturnType<typeof bootGuest>>;

export const bootGuest = async ({ vcpus, memoryMiB, drives, macAddresses, more }: GuestSpec) => {
  const args = [
    ...['-nodefaults', '-display', 'none', '-vga', 'std', '-qmp', 'stdio', '-accel', 'tcg'],
    ...['-smp', `${vcpus}`, '-m', `${memoryMiB}`, '-device', 'virtio-rng-pci'],
    ...drives.flatMap((drive) => ['-drive', `if=ide,${drive}`]),
    ...macAddresses.flatMap((mac, index) => [
      ...['-netdev', `user,id=nic${index},restrict=on`],
      ...['-device', `virtio-net-pci,netdev=nic${index},mac=${mac},romfile=`],
    ]),
    ...more,
  ];
  const child = spawn('setpriv', ['--pdeathsig=KILL', 'qemu-system-x86_64', ...args]);
  let errors = '';
  child.stderr.on('data', (piece) => (errors += piece));
  child.stdin.on('error', () => undefined);
  const ended = once(child, 'close');
  const waiting: (() => void)[] = [];
  createInterface(child.stdout).on('line', (line) => 'return' in JSON.parse(line) && waiting.shift()?.());
  const execute = (command: string) => {
    child.stdin.write(`${JSON.stringify({ execute: command })}\n`);
    return Promise.race([new Promise<void>((resolve) => waiting.push(resolve)), ended]);
  };
  await execute('qmp_capabilities');
  if (child.exitCode !== null) throw new Error(errors);
  const guest = {
    power: 'running' as 'running' | 'paused' | 'off',
    async setPaused(isPaused: boolean) {
      await execute(isPaused ? 'stop' : 'cont');
      guest.power = isPaused ? 'paused' : 'running';
    },
    /** Resolves when the guest is off. One that is still booting misses the button, so it is pressed again. */
    async shutDown() {
      const timer = setInterval(() => execute('system_powerdown'), 2_000);
      await execute('system_powerdown');
      await ended.finally(() => clearInterval(timer));
    },
    /** Runs `work` while the guest stands still, with its writes flushed. */
    async whileStill(work: () => Promise<unknown>) {
      await execute('stop');
      await work();
      if (guest.power === 'running') await execute('cont');
    },
    async kill() {
      child.kill();
      await ended;
    },
  };
  child.on('exit', () => (guest.power = 'off'));
  return guest;
};
