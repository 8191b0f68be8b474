/**
 * The layout of a machine's folder. The folder belongs to the agent, so the machine's process cannot replace its
 * entries. That process can create files only in `run/`, where the agent does nothing but connect to sockets, and
 * in `tpm/`, whose content the agent does not trust.
 */

import { hash } from 'node:crypto';
import { once } from 'node:events';
import { chmod, constants, open, rm } from 'node:fs/promises';
import { connect, type Socket } from 'node:net';
import { dirname, join, resolve } from 'node:path';
import { ShoalError } from '../../proto/error.ts';
import { makeFolder } from '../base/durable-path.ts';

export const machineFiles = {
  definition: 'machine.json',
  configDrive: 'config.iso',
  cdrom: 'cdrom.iso',
  extraCdrom: 'extra-cdrom.iso',
  kernel: 'kernel',
  ramdisk: 'ramdisk',
  uefiVariables: 'uefi-variables.fd',
  secureVariables: 'secure-variables.fd',
  /** A folder with the TPM's state. */
  tpm: 'tpm',
  /** Of a suspended guest. */
  memory: 'memory.state',
  /** While a snapshot is taken. */
  diskCopy: 'copy.qcow2',
  /** While a screenshot is taken. */
  screen: 'screen.ppm',
  /** Named pipes. QEMU adds the endings to the name of its character device. */
  toAgent: 'agent.in',
  fromAgent: 'agent.out',
  /** The guest's file systems may be frozen. */
  frozenMark: 'frozen',
  console: 'console.log',
  oldConsole: 'console.old.log',
  /** The process's own output since its last start. */
  output: 'qemu.log',
  pid: 'pid',
  run: 'run',
  monitor: 'run/monitor.sock',
  /** The monitor of a process that a release of format 1 started. Otherwise a link, for a rollback to find. */
  legacyMonitor: 'monitor.sock',
  serial: 'run/serial.sock',
  vnc: 'run/vnc.sock',
  tpmSocket: 'run/tpm.sock',
  incoming: 'run/incoming.sock',
  /** The agent listens here for the memory of a machine that leaves. */
  outgoing: 'outgoing.sock',
} as const;

/** The agent listens here with a disk's NBD server. */
export const diskSocketFile = (diskId: string): string => `${diskId}.sock`;

export const isMachineId = (name: string): boolean =>
  /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/.test(name);

export const machineFolder = (directory: string, id: string): string => {
  if (isMachineId(id)) return resolve(directory, id);
  throw new ShoalError('BAD_REQUEST', `Cannot use ${JSON.stringify(id)} as a machine id: expected a UUID`);
};

export const trialFolder = 'trial';

/** The same after a restart, and another for each agent of a machine. */
export const trialIdOf = (directory: string): string =>
  `00000000-0000-4000-8000-${hash('sha256', directory).slice(0, 12)}`;

/** A folder without a definition is left over from an interrupted attempt, and is emptied. */
export const createFolder = async ({ folder }: { readonly folder: string }): Promise<void> => {
  await rm(folder, { recursive: true, force: true });
  await makeFolder(folder);
  await chmod(dirname(folder), 0o700);
};

/** Linux's O_PATH, which Node does not export. */
const pathOnly = 0o10000000;

/**
 * Connects through a descriptor of the socket file. This refuses a symbolic link without a race, and lifts the
 * limit of 107 bytes on the path. Errors after connecting only close the socket.
 */
export const connectIn = async (folder: string, name: string): Promise<Socket> => {
  await using file = await open(join(folder, name), pathOnly | constants.O_NOFOLLOW);
  if (!(await file.stat()).isSocket()) throw new Error(`${name} in ${folder} is not a socket`);
  const socket = connect(`/proc/self/fd/${file.fd}`).on('error', () => undefined);
  await once(socket, 'connect');
  return socket;
};
