/** A guest that writes, flushes and reads without pause, and whose every request must end in time. */
import { blockBytes } from '../../../agent/disk/port.ts';
import type { Boot } from '../check/disk-history.ts';
import type { Progress } from '../check/progress.ts';
import type { DiskService } from '../program/disk-host.ts';
import type { World } from '../world.ts';
import { contentOf, diskBytes } from './guests.ts';

export const sleep = (world: World, ms: number): Promise<void> =>
  new Promise((resolve) =>
    world.after(ms, () => {
      world.wake();
      resolve();
    }),
  );

export interface SteadyGuest {
  readonly boot: Boot;
  /** Resolves after a last flush. */
  stop(): Promise<void>;
}

export const socketOf = (diskId: string, epoch: number): string => `/${diskId}-${epoch}`;

/** The disk is exported already. */
export const bootSteadyGuest = async (
  { world, progress }: { readonly world: World; readonly progress: Progress },
  { service, isDead }: { readonly service: DiskService; isDead(): boolean },
  diskId: string,
  epoch: number,
): Promise<SteadyGuest> => {
  const random = world.random.fork();
  const device = service.devices.get(socketOf(diskId, epoch));
  const timed = (what, work) => progress.timed(`a ${what} of ${diskId}`, isDead, work);
  const read = async () => contentOf(await timed('read', device.read(0, diskBytes)));
  const boot: Boot = { epoch, states: [await read()], flushed: 0 };

  const write = async () => {
    const blocks = boot.states.at(-1).split(',');
    // The last two blocks keep what the disk was made with.
    const [block, value] = [random.int(blocks.length - 2), 1000 * epoch + boot.states.length];
    boot.states.push(blocks.with(block, String(value)).join());
    await timed('write', device.write(block * blockBytes, blockOf(value)));
  };
  const flush = async () => {
    await timed('flush', device.flush());
    boot.flushed = boot.states.length - 1;
  };
  const verify = async () => {
    const found = await read();
    if (found !== boot.states.at(-1))
      throw new Error(`${diskId} read ${found} after it wrote ${boot.states.at(-1)}`);
  };
  let isStopped = false;
  const run = async (): Promise<void> => {
    while (!isStopped && !isDead()) {
      await random.pick([write, write, write, flush, flush, verify])();
      await sleep(world, random.exponential(250));
    }
    if (!isDead()) await flush();
  };
  const ended = run().catch((thrown) => isDead() || world.fail(thrown));
  return {
    boot,
    async stop() {
      isStopped = true;
      if (!isDead()) await ended;
    },
  };
};

/** As `contentOf` reads it. */
export const blockOf = (value: number): Buffer =>
  Buffer.alloc(blockBytes, Buffer.from(value.toString(16).padStart(8, '0'), 'hex'));
