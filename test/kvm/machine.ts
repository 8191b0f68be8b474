/**
 * The nested machine: Debian 13 on its own kernel, in QEMU's emulation of an AMD CPU that can virtualize. It has KVM,
 * cgroup v2, AppArmor, vhost-net, bonds and VLANs whatever this machine has. It has no network, and keeps no change.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { cache as guestCache } from '../../cli/guest/cache.ts';
import { killIfFrozen } from '../hypervisors/nested-xen.ts';

export const nestedCache = join(guestCache, '../kvm');
/** Where the machine has the source tree. */
export const nestedTree = '/srv/shoal';

/** The machine's own clock runs slower the busier this machine is, so its timeouts are no bound here. */
const runMsMax = 60 * 60_000;
/** Of the emulator's CPU time. A guest that spins on a lock almost stops the machine's clock. */
const silentCpuMsMax = 8 * 60_000;
/** `init` prints it every 10 s on that clock, so a slow step that prints nothing does not count as a hang. */
const heartbeat = '\x06';

export interface NestedRun {
  /** Runs in bash as root, in the source tree. */
  readonly script: string;
  /** Whether systemd is the first process. That makes the start slower. */
  readonly hasSystemd: boolean;
  /** For further hardware. */
  readonly qemuOptions?: readonly string[];
  readonly onLine: (line: string) => void;
}

const kernelOptions =
  'console=ttyS0 loglevel=1 panic=-1 mitigations=off nowatchdog tsc=reliable cryptomgr.notests init_on_alloc=0 bonding.max_bonds=0 intel_iommu=on';

/** Has `init` print the machine's state and end it. Kills a machine that does not react. */
const endIfSilent = (qemu: ChildProcess, onSilent: () => void): void => {
  const cpuMs = (): number => {
    if (qemu.exitCode !== null || qemu.signalCode !== null) return 0;
    // User and system time of all threads, in ticks of 10 ms.
    const fields = readFileSync(`/proc/${qemu.pid}/stat`, 'utf8').split(') ')[1].split(' ');
    return 10 * (Number(fields[11]) + Number(fields[12]));
  };
  let heardMs = 0;
  let askedMs: number | undefined;
  qemu.stdout.on('data', () => (heardMs = cpuMs()));
  // The machine may end before it has read the line.
  qemu.stdin.on('error', () => undefined);
  const timer = setInterval(() => {
    if (askedMs === undefined && cpuMs() - heardMs > silentCpuMsMax) {
      askedMs = cpuMs();
      onSilent();
      qemu.stdin.write('\n');
    }
    if (askedMs !== undefined && cpuMs() - askedMs > 2 * 60_000) qemu.kill('SIGKILL');
  }, 5_000);
  qemu.once('close', () => clearInterval(timer));
};

const boot = async (disks: string, { script, hasSystemd, qemuOptions = [], onLine }: NestedRun) => {
  const words = [
    ...qemuOptions,
    // -icount ties the clock to the instructions. Without it, guests do not boot while this machine is busy.
    ...['-accel', 'tcg,tb-size=512', '-icount', 'shift=0', '-cpu', 'EPYC,+svm,+npt', '-m', '4096'],
    ...['-nodefaults', '-display', 'none', '-no-reboot', '-serial', 'stdio', '-device', 'virtio-rng-pci'],
    ...['-kernel', 'kernel', '-initrd', 'initrd', '-append', `${kernelOptions} hasSystemd=${hasSystemd}`],
    ...['root', 'srv', 'modules'].flatMap((name) => [
      '-drive',
      `file=${name}.raw,format=raw,if=virtio,snapshot=on`,
    ]),
    ...[
      '-virtfs',
      `local,path=${guestCache.replaceAll(',', ',,')},mount_tag=guests,security_model=none,readonly=on`,
    ],
    ...['-fw_cfg', `name=opt/shoal/script,string=${Buffer.from(`${script}\n`).toString('base64')}`],
  ];
  const qemu = spawn('setpriv', ['--pdeathsig=KILL', 'qemu-system-x86_64', ...words], {
    cwd: disks,
    timeout: runMsMax,
  });
  let isFrozen = false;
  killIfFrozen(qemu, () => (isFrozen = true));
  let output = '';
  const tell = (line: string): void => {
    output += `${line}\n`;
    onLine(line);
  };
  endIfSilent(qemu, () =>
    tell(`The machine's clock has almost stood still for ${silentCpuMsMax / 1_000} s of CPU time.`),
  );
  for (const stream of [qemu.stdout, qemu.stderr])
    createInterface({ input: stream, crlfDelay: Infinity }).on('line', (line) => {
      if (!line.includes("TCG doesn't support")) tell(line.replaceAll(heartbeat, ''));
    });
  await once(qemu, 'close');
  if (isFrozen) console.error('The emulated machine froze.');
  return { output, isFrozen };
};

/** `disks` is the folder that disks.ts has filled. Resolves with the console's output when the machine has ended. */
export const runNested = async (disks: string, run: NestedRun): Promise<string> => {
  const { output, isFrozen } = await boot(disks, run);
  // A test that has already failed is reported, and gets no second chance.
  if (!isFrozen || /^not ok /m.test(output)) return output;
  console.error('Starting it once more.');
  return (await boot(disks, run)).output;
};
