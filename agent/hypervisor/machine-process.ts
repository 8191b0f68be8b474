/**
 * Which process is a machine's. The pid file (QEMU holds a lock on it) gives the number, /proc whether that number
 * is still this machine: its command line bears the machine's id. The start time, taken with it, keeps a signal
 * from ever reaching another process that got the number later.
 *
 * The file is only a short cut. If it names no such process, all of /proc is searched, and the file is written again.
 */
import { readFile, realpath, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { ShoalError } from '../../proto/error.ts';
import { unlessAbsent } from '../base/absent.ts';
import { boundedMap } from '../base/bounded-map.ts';
import {
  allPids,
  leadsSession,
  oldestFirst,
  processLink,
  signalProcess,
  startTicksOf,
  statusFieldsOf,
  userOf,
} from '../base/processes.ts';
import type { Runtime } from '../runtime/ports.ts';
import { machineUid } from './confine/machine-user.ts';
import { processPollMs } from './limits.ts';
import { machineFiles } from './machine-folder.ts';

export interface MachineProcess {
  readonly pid: number;
  /** Clock ticks since the host booted. */
  readonly startTicks: string;
}

export const isSuspended = async ({ pid }: MachineProcess): Promise<boolean> =>
  statusFieldsOf(pid)[0] === 'T';

/** QEMU's name decides, because a restored copy has its original's id as its UUID. */
const namesMachine = (words: readonly string[], id: string): boolean =>
  words.includes(words.some((word) => word.startsWith('guest=')) ? `guest=${id}` : id);

/** A process can rewrite its command line, but it cannot change its user. */
const asMachine = async (pid: number, folder: string, id: string): Promise<MachineProcess | undefined> => {
  const startTicks = Number.isSafeInteger(pid) && pid > 1 ? startTicksOf(pid) : undefined;
  if (!startTicks) return undefined;
  // The read waits for the lock on the process's memory, which a stalled guest may hold.
  const command = (await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(unlessAbsent)) ?? '';
  const isMachine = namesMachine(command.split('\0'), id) || userOf(pid) === (await machineUid(folder));
  return isMachine ? { pid, startTicks } : undefined;
};

/** As /proc shows it, also when it has been deleted. */
const realPathOf = async (path: string): Promise<string> =>
  (await realpath(path).catch(unlessAbsent)) ?? join(await realPathOf(dirname(path)), basename(path));

/** The launcher gives the process a session of its own, and the machine's folder as its working directory. */
const search = async (folder: string, id: string): Promise<MachineProcess | undefined> => {
  const path = await realPathOf(folder);
  const inFolder = allPids().filter((pid) => [path, `${path} (deleted)`].includes(processLink(pid, 'cwd')));
  for (const pid of oldestFirst(inFolder.filter(leadsSession))) {
    const found = await asMachine(pid, folder, id);
    if (found) return found;
  }
  return undefined;
};

/** More than a host has machines. One that is forgotten costs another search. */
const machinesMax = 10_000;
/** For each machine, the last process that was seen. After a search has found none, only a start can bring one, and that writes the file. */
const lastSeen = boundedMap<string, MachineProcess | 'none'>(machinesMax);

/** Undefined only if there is none. Throws if /proc cannot be read. */
export const findMachineProcess = async (folder: string, id: string): Promise<MachineProcess | undefined> => {
  const [file, key] = [join(folder, machineFiles.pid), `${id} ${folder}`];
  const text = await readFile(file, 'utf8')
    .catch(unlessAbsent)
    .catch((error: Error) => error);
  const listed = await asMachine(Number(text), folder, id);
  if (listed) {
    lastSeen.set(key, listed);
    return listed;
  }
  const before = lastSeen.get(key);
  if (before === 'none' && !(text instanceof Error)) return undefined;
  const found = typeof before === 'object' && isAlive(before) ? before : await search(folder, id);
  // Another call may have seen a start meanwhile.
  if (found || lastSeen.get(key) === before) lastSeen.set(key, found ?? 'none');
  // For the guard and the next agent. If this fails, the next call tries again, and health names the file.
  if (found) await writeFile(file, `${found.pid}\n`).catch(() => undefined);
  return found;
};

const isAlive = (machine: MachineProcess): boolean => startTicksOf(machine.pid) === machine.startTicks;

export const killMachine = async (machine: MachineProcess): Promise<void> => {
  if (isAlive(machine)) signalProcess(machine.pid, 'SIGKILL');
};

/** Throws TIMEOUT when it is still there after `timeoutMs`. */
export const waitGone = async (
  runtime: Pick<Runtime, 'clock' | 'timers'>,
  machine: MachineProcess,
  timeoutMs: number,
): Promise<void> => {
  const endMs = runtime.clock.monotonicMs() + timeoutMs;
  while (isAlive(machine)) {
    if (runtime.clock.monotonicMs() > endMs)
      throw new ShoalError(
        'TIMEOUT',
        `Cannot end process ${machine.pid}: it is still there after ${timeoutMs} ms`,
      );
    await runtime.timers.sleep(processPollMs);
  }
};
