/** Live migration. QEMU sends and receives on Unix sockets, and the agents carry the bytes between hosts. */

import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { open, readFile, rm } from 'node:fs/promises';
import { createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { addAbortSignal } from 'node:stream';
import { ShoalError } from '../../../proto/error.ts';
import { GiB } from '../../../proto/units.ts';
import { deadline } from '../../base/deadline.ts';
import { lastOutput } from '../console-log.ts';
import { checkDevices } from '../devices.ts';
import { migrationDowntimeMs, migrationPollMs, qmpTimeoutMs } from '../limits.ts';
import { connectIn, createFolder, machineFiles } from '../machine-folder.ts';
import type { MigrationProgress } from '../port.ts';
import { destroy, saveConfigDrive } from './define.ts';
import { type QemuDefinition, saveDefinition } from './definition.ts';
import { grant, type Machine, requireDefinition } from './machine.ts';
import { powerOf, start } from './power.ts';

export interface Twin {
  readonly definition: QemuDefinition;
  readonly cpu: string;
  readonly configDrive: Uint8Array | null;
}

interface MigrationInfo {
  readonly status?: string;
  readonly 'error-desc'?: string;
  readonly ram?: { readonly total: number; readonly transferred: number; readonly remaining: number };
}

/** With KVM a guest sees the host's CPU, so it can move only to one with the same features. */
const cpuOf = async ({ programs }: Machine): Promise<string> => {
  if (programs.accel === 'tcg') return 'an emulated CPU';
  const info = await readFile('/proc/cpuinfo', 'utf8');
  const features = /^flags\s*: (.*)$/m.exec(info)?.[1]?.split(' ').sort().join() ?? '';
  return `a CPU with feature set ${createHash('sha256').update(features).digest('hex').slice(0, 8)}`;
};

export const describe = async (machine: Machine): Promise<Twin> => {
  const definition = await requireDefinition(machine);
  const type = await machine.qemu.execute('qom-get', { path: '/machine', property: 'type' });
  const machineType = /^([\w.-]+)-machine$/.exec(String(type))?.[1];
  const drive = join(machine.folder, machineFiles.configDrive);
  return {
    definition: { ...definition, machineType },
    cpu: await cpuOf(machine),
    configDrive: definition.hasConfigDrive ? await readFile(drive) : null,
  };
};

export const defineTwin = async (machine: Machine, twin: Twin, epoch: number): Promise<void> => {
  const cpu = await cpuOf(machine);
  if (cpu !== twin.cpu)
    throw new ShoalError(
      'CONFLICT',
      `Cannot take machine ${machine.id}: it runs on ${twin.cpu}, and this host has ${cpu}`,
    );
  checkDevices(machine.capabilities, twin.definition);
  await destroy(machine);
  await createFolder(machine);
  if (twin.configDrive) await saveConfigDrive(machine, twin.configDrive);
  await saveDefinition(machine.folder, { ...twin.definition, epoch });
};

export const awaitMemory = async (machine: Machine): Promise<void> =>
  start(machine, await requireDefinition(machine), ['-S', '-incoming', `unix:${machineFiles.incoming}`]);

const migrationInfo = async ({ qemu }: Machine): Promise<MigrationInfo> =>
  (await qemu.execute('query-migrate')) as MigrationInfo;

/** Starts the migration and resolves with QEMU's connection. */
const startSending = async (machine: Machine, signal: AbortSignal): Promise<Socket> => {
  const { folder, qemu } = machine;
  await rm(join(folder, machineFiles.outgoing), { force: true });
  // The path through the descriptor fits a socket address, however long the folder's is.
  await using directory = await open(folder, 'r');
  const listener = createServer().listen(`/proc/self/fd/${directory.fd}/${machineFiles.outgoing}`);
  try {
    await once(listener, 'listening');
    await grant(machine, [machineFiles.outgoing]);
    // Auto-converge slows down a guest that changes its memory faster than the network carries it.
    await qemu.execute('migrate-set-capabilities', {
      capabilities: [{ capability: 'auto-converge', state: true }],
    });
    await qemu.execute('migrate-set-parameters', {
      'max-bandwidth': 10 * GiB,
      'downtime-limit': migrationDowntimeMs,
    });
    using limit = deadline('start the migration', qmpTimeoutMs, signal);
    const [[socket]] = await Promise.all([
      once(listener, 'connection', { signal: limit.signal }),
      qemu.execute('migrate', { uri: `unix:${machineFiles.outgoing}` }),
    ]);
    return socket;
  } finally {
    listener.close();
  }
};

/** Closing the socket fails a migration that is not complete, and QEMU then lets the guest run on. */
export const sendMemory = async (
  machine: Machine,
  signal: AbortSignal,
): Promise<AsyncIterable<Uint8Array>> => {
  const socket = addAbortSignal(
    signal,
    (await machine.guest.thawedFor(() => startSending(machine, signal))).on('error', () => undefined),
  );
  return (async function* () {
    yield* socket;
    const { status, 'error-desc': reason } = await migrationInfo(machine);
    if (status !== 'completed')
      throw new ShoalError('INTERNAL', `Cannot migrate machine ${machine.id}: ${reason ?? status}`);
  })();
};

export const receiveMemory = async (
  machine: Machine,
  bytes: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): Promise<void> => {
  const failure = async (): Promise<ShoalError> =>
    new ShoalError(
      'INTERNAL',
      `Cannot load the memory of machine ${machine.id}: ${(await lastOutput(machine.folder)) || 'QEMU exited'}`,
    );
  const socket = addAbortSignal(signal, await connectIn(machine.folder, machineFiles.incoming));
  try {
    // QEMU closes the socket when it has what it needs, which may be before the end. Its state tells the outcome.
    for await (const piece of bytes)
      if (!socket.destroyed) await new Promise((written) => socket.write(piece, written));
    socket.end();
    while ((await powerOf(machine)) === 'incoming')
      await machine.runtime.timers.sleep(migrationPollMs, signal);
  } finally {
    socket.destroy();
  }
  signal.throwIfAborted();
  if ((await powerOf(machine)) !== 'paused') throw await failure();
};

export const migrationProgress = async (machine: Machine): Promise<MigrationProgress | undefined> => {
  const { status, ram } = await migrationInfo(machine);
  if (status !== 'active' || !ram) return undefined;
  return { totalBytes: ram.total, processedBytes: ram.transferred, remainingBytes: ram.remaining };
};
