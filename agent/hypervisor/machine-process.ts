/**
 * Which process is a machine's. The pid file (QEMU holds a lock on it) gives the number, /proc whether that number
 * is still this machine: its command line bears the machine's id. The start time, taken with it, keeps a signal
 * from ever reaching another process that got the number later.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ShoalError } from '../../proto/error.ts';
import type { Runtime } from '../runtime/ports.ts';
import { machineUid } from './confine/machine-user.ts';
import { processPollMs } from './limits.ts';
import { machineFiles } from './machine-folder.ts';

export interface MachineProcess {
  readonly pid: number;
  /** Clock ticks since the host booted. */
  readonly startTicks: string;
}

/** /proc/PID/stat from field 3 on. The second field is a name in parentheses that may hold anything. */
const statusFieldsOf = async (pid: number): Promise<string[]> => {
  const stat = await readFile(`/proc/${pid}/stat`, 'utf8').catch(() => '');
  return stat.slice(stat.lastIndexOf(')') + 2).split(' ');
};

export const isSuspended = async ({ pid }: MachineProcess): Promise<boolean> =>
  (await statusFieldsOf(pid))[0] === 'T';

const startTicksOf = async (pid: number): Promise<string | undefined> => {
  const fields = await statusFieldsOf(pid);
  return fields[0] === 'Z' ? undefined : fields[19];
};

/** A process can rewrite its command line, but it cannot change its user. */
const runsAsMachineUser = async (pid: number, folder: string): Promise<boolean> => {
  const status = await readFile(`/proc/${pid}/status`, 'utf8').catch(() => '');
  return Number(/^Uid:\s+(\d+)/m.exec(status)?.[1]) === (await machineUid(folder));
};

/** QEMU's name decides, because a restored copy has its original's id as its UUID. */
const namesMachine = (words: readonly string[], id: string): boolean =>
  words.includes(words.some((word) => word.startsWith('guest=')) ? `guest=${id}` : id);

export const findMachineProcess = async (folder: string, id: string): Promise<MachineProcess | undefined> => {
  const pid = Number(await readFile(join(folder, machineFiles.pid), 'utf8').catch(() => '0'));
  if (!Number.isInteger(pid) || pid <= 1) return undefined;
  const startTicks = await startTicksOf(pid);
  const command = await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '');
  const isMachine = namesMachine(command.split('\0'), id) || (await runsAsMachineUser(pid, folder));
  return startTicks && isMachine ? { pid, startTicks } : undefined;
};

const isAlive = async (machine: MachineProcess): Promise<boolean> =>
  (await startTicksOf(machine.pid)) === machine.startTicks;

export const killMachine = async (machine: MachineProcess): Promise<void> => {
  if (!(await isAlive(machine))) return;
  try {
    process.kill(machine.pid, 'SIGKILL');
  } catch (thrown) {
    if ((thrown as NodeJS.ErrnoException).code !== 'ESRCH') throw thrown;
  }
};

/** Throws TIMEOUT when it is still there after `timeoutMs`. */
export const waitGone = async (
  runtime: Pick<Runtime, 'clock' | 'timers'>,
  machine: MachineProcess,
  timeoutMs: number,
): Promise<void> => {
  const endMs = runtime.clock.monotonicMs() + timeoutMs;
  while (await isAlive(machine)) {
    if (runtime.clock.monotonicMs() > endMs)
      throw new ShoalError(
        'TIMEOUT',
        `Cannot end process ${machine.pid}: it is still there after ${timeoutMs} ms`,
      );
    await runtime.timers.sleep(processPollMs);
  }
};
