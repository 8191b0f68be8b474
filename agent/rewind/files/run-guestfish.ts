/**
 * Gives saved disks to libguestfs, which mounts them inside a virtual machine. A tenant's file system is hostile input.
 *
 *   block map <- NBD socket, read-only <- [ throwaway user, no network: overlay <- QEMU <- guestfish ]
 *
 * Rejected: grub-fstest and The Sleuth Kit. They start faster, but replay no journal, so a copy of a running server
 * would show old files or none.
 */
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { ShoalError } from '../../../proto/error.ts';
import { orAbort } from '../../base/or-abort.ts';
import { runConfined } from '../../base/run-confined.ts';
import { listenOnSocket } from '../../disk/nbd/listen.ts';
import type { Device } from '../../disk/nbd/port.ts';
import type { DiskReader } from '../../disk/port.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { openAppliance, scratchName } from './appliance.ts';
import { type Guestfish, GuestfishEnded, openGuestfish } from './guestfish.ts';
import { addressSpaceBytesMax, fetchMsMax, overlayBytesMax, stallMs } from './limits.ts';

const refuseWrite = (): Promise<never> =>
  Promise.reject(new ShoalError('BAD_REQUEST', 'The disk is read-only'));

/** A failed read ends the run, because a kernel may skip what it cannot read of a journal or a folder. */
const deviceOf = (disk: DiskReader, stop: AbortController): Device => ({
  sizeBytes: async () => disk.sizeBytes,
  read: (offset, length) =>
    disk.read(offset, length).catch((error: unknown) => {
      stop.abort(error);
      throw error;
    }),
  allocation: async (_offset, length) => [{ length, isHole: false }],
  write: refuseWrite,
  zero: refuseWrite,
  trim: refuseWrite,
  flush: async () => {},
});

const timedOut = (): ShoalError =>
  new ShoalError('TIMEOUT', 'Reading the disk has stalled or taken too long');

async function* untilStalled(
  { timers }: Runtime,
  output: AsyncIterable<Uint8Array>,
  stop: AbortController,
): AsyncGenerator<Uint8Array> {
  const watch = (): (() => void) => timers.after(stallMs, () => stop.abort(timedOut()));
  let cancel = watch();
  stop.signal.addEventListener('abort', () => cancel());
  for await (const bytes of output) {
    stop.signal.throwIfAborted();
    cancel();
    cancel = watch();
    yield bytes;
  }
}

/** An undefined disk is a blank one, which keeps the names of those after it. */
export const runGuestfish = async (
  runtime: Runtime,
  disks: readonly (DiskReader | undefined)[],
  work: (fish: Guestfish) => Promise<void>,
  callerSignal: AbortSignal,
): Promise<void> => {
  await using appliance = await openAppliance(runtime.clock.wallMs());
  using cleanUp = new DisposableStack();
  const stop = cleanUp.adopt(new AbortController(), (controller) => controller.abort());
  const signal = AbortSignal.any([callerSignal, stop.signal]);
  const { folder, groups, variables } = appliance;
  const sockets = disks.map((disk, index) => disk && { disk, name: `${index}.nbd` });
  const served = sockets.filter((socket) => socket !== undefined);
  for (const { disk, name } of served)
    cleanUp.defer(
      (await listenOnSocket(runtime.log)(join(folder, name), undefined, deviceOf(disk, stop))).close,
    );

  const input = new PassThrough();
  let stage = 'starting' as 'starting' | 'reading' | 'done';
  const converse = async (output: AsyncIterable<Uint8Array>): Promise<void> => {
    const fish = openGuestfish((text) => input.write(text), untilStalled(runtime, output, stop));
    for (const socket of sockets) {
      const where = socket ? ['', 'protocol:nbd', `server:unix:${join(folder, socket.name)}`] : ['/dev/null'];
      await fish.ask('add', ...where, 'format:raw', 'readonly:true');
    }
    await fish.ask('set-autosync', 'false');
    await fish.ask('run');
    stage = 'reading';
    await work(fish);
    stage = 'done';
    input.end();
  };
  const { status, stderr } = await runConfined(
    ['env', ...variables, 'guestfish', '--no-progress-bars'],
    {
      folder,
      files: [scratchName, ...served.map(({ name }) => name)],
      groups,
      input,
      timeoutMs: fetchMsMax,
      memoryBytes: addressSpaceBytesMax,
      fileBytes: overlayBytesMax,
      signal,
    },
    (output) =>
      orAbort(converse(output), signal).catch((error: unknown) => {
        if (!(error instanceof GuestfishEnded)) throw error;
      }),
  );
  if (stage === 'done') return;
  if (status === 'time') throw timedOut();
  if (stage === 'starting') throw new Error(`Cannot start libguestfs: ${stderr}`);
  const reason =
    stderr.split('libguestfs: error: ').at(-1)?.split('\n')[0] || `guestfish ended with ${status}`;
  throw new ShoalError('UNPROCESSABLE', `Cannot read the file system: ${reason.replaceAll(folder, '')}`);
};
