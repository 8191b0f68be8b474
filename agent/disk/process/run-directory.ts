/**
 * `disk-run/` in the data directory: for each slot a lock, the sockets for calls and for packs, and the standard error
 * of its process. Nothing in it needs to survive a reboot.
 */
import { spawnSync } from 'node:child_process';
import { closeSync, constants, openSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ShoalError } from '../../../proto/error.ts';
import { secondMs } from '../../../proto/units.ts';
import { ifPresent } from '../../base/absent.ts';
import { signalProcess, statusFieldsOf } from '../../base/processes.ts';
import type { Activity } from './watchdog.ts';

export const runDirectoryOf = (dataDirectory: string): string => join(dataDirectory, 'disk-run');
export const logDirectoryOf = (dataDirectory: string): string => join(dataDirectory, 'disk-logs');
export const lockFileOf = (runDirectory: string, slot: number): string => join(runDirectory, `${slot}.lock`);

/** Through the open directory, so that its path may be of any length. */
export const socketOf = (directory: number, slot: number): string =>
  `/proc/self/fd/${directory}/${slot}.sock`;

export const packSocketOf = (directory: number, slot: number): string =>
  `/proc/self/fd/${directory}/${slot}.packs.sock`;

/** In place and always at one length, so that it works on a full disk once the file exists. */
export const overwrite = (file: string, line: string): void =>
  writeFileSync(file, `${line.padEnd(127)}\n`, {
    flag: constants.O_WRONLY | constants.O_CREAT,
    mode: 0o600,
  } as object);

/** With its start time and the boot, a pid names one process for good. */
export const identityOf = (pid: number): string =>
  `${pid} ${statusFieldsOf(pid)[19]} ${readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()}`;

export const activityOf = (pid: number): Activity | undefined => {
  const fields = statusFieldsOf(pid);
  const [letter] = fields;
  if (!letter || letter === 'Z' || letter === 'X') return undefined;
  const state = letter === 'S' ? 'asleep' : letter.toUpperCase() === 'T' ? 'stopped' : 'busy';
  return { state, cpuMs: 10 * (Number(fields[11]) + Number(fields[12])) };
};

/** The live process that has written itself into the slot's lock file. */
export const holderOf = (runDirectory: string, slot: number): number | undefined => {
  const file = lockFileOf(runDirectory, slot);
  const identity = ifPresent(() => readFileSync(file, 'utf8').trim()) ?? '';
  const pid = Number.parseInt(identity, 10);
  return pid > 0 && identityOf(pid) === identity && activityOf(pid) ? pid : undefined;
};

/** The kernel holds the lock until the descriptor is closed, or this process is dead. Undefined: another has it. */
export const lockSlot = (runDirectory: string, slot: number, waitMs: number): number | undefined => {
  const fd = openSync(lockFileOf(runDirectory, slot), constants.O_RDWR | constants.O_CREAT, 0o600);
  // Node has no flock. The lock belongs to the open file, and so outlasts the program that takes it.
  const { status, error } = spawnSync('flock', ['--wait', String(waitMs / secondMs), '3'], {
    stdio: ['ignore', 'ignore', 'inherit', fd],
  });
  if (status === 0) return fd;
  closeSync(fd);
  if (error) throw error;
  return undefined;
};

const slotsIn = (runDirectory: string): number[] =>
  (ifPresent(() => readdirSync(runDirectory)) ?? [])
    .filter((name) => name.endsWith('.lock'))
    .map((name) => Number.parseInt(name, 10));

export const diskProcessIds = (dataDirectory: string): number[] => {
  const runDirectory = runDirectoryOf(dataDirectory);
  return slotsIn(runDirectory).flatMap((slot) => holderOf(runDirectory, slot) ?? []);
};

export { signalProcess };

const killWaitMs = 30 * secondMs;
const pollMs = 10;

/** Resolves when they are dead. With `graceMs`, they may flush their disks first. No agent must be starting new ones. */
export const endDiskProcesses = async (dataDirectory: string, graceMs = 0): Promise<void> => {
  const runDirectory = runDirectoryOf(dataDirectory);
  if (graceMs > 0) for (const pid of diskProcessIds(dataDirectory)) signalProcess(pid, 'SIGTERM');
  for (let waitedMs = 0; waitedMs < graceMs && diskProcessIds(dataDirectory).length > 0; waitedMs += pollMs)
    await sleep(pollMs);
  for (const slot of slotsIn(runDirectory))
    for (let waitedMs = 0; ; waitedMs += 5 * pollMs) {
      signalProcess(holderOf(runDirectory, slot), 'SIGKILL');
      const lock = lockSlot(runDirectory, slot, 5 * pollMs);
      if (lock !== undefined) {
        closeSync(lock);
        break;
      }
      if (waitedMs >= killWaitMs)
        throw new ShoalError(
          'BUSY',
          `Cannot end disk process ${slot}: ${lockFileOf(runDirectory, slot)} stays locked`,
        );
    }
};
