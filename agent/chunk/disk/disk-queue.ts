/**
 * Bounds the calls of one chunk directory in libuv's pool. That pool serves its calls in order, so without a bound a disk
 * that hangs would take every thread, also those for other disks and the flush of a volume.
 *
 * A directory with a call that does not return is stalled. Its callers are sent away until the call returns.
 */
import { ShoalError } from '../../../proto/error.ts';
import { directoryCallsMax, stallCheckMs, stallChecks } from '../limits.ts';
import { type Gate, gate } from '../pacing/gate.ts';

export interface DiskQueue {
  /**
   * For work that makes one call at a time, and does not enter again. Throws BUSY if the disk is or becomes stalled. The work
   * may then still run, so memory that it writes to must not be used again.
   */
  run<T>(work: () => Promise<T>): Promise<T>;
  /** Has places of its own, because guests wait for these. Work that has begun is waited for. */
  runPart<T>(work: () => Promise<T>): Promise<T>;
  readonly isStalled: boolean;
}

interface Call {
  /** Checks that it has outlasted. They are counted, not timed, so a process that was suspended sees no stall. */
  checks: number;
  giveUp?: ((reason: ShoalError) => void) | undefined;
}

const openQueue = (path: string): DiskQueue => {
  const [whole, parts] = [gate(directoryCallsMax), gate(directoryCallsMax)];
  const running = new Set<Call>();
  const waiting = new Set<(reason: ShoalError) => void>();
  let isWatching = false;
  let isStalled = false;
  const stalled = (): ShoalError =>
    new ShoalError('BUSY', `Cannot use ${JSON.stringify(path)}: its disk does not answer`);
  const hasStuckCall = (): boolean => running.values().some(({ checks }) => checks >= stallChecks);

  const check = (): void => {
    for (const call of running) call.checks += 1;
    isStalled = hasStuckCall();
    if (isStalled) {
      for (const { giveUp } of running) giveUp?.(stalled());
      for (const giveUp of waiting) giveUp(stalled());
      waiting.clear();
    }
    isWatching = running.size > 0;
    if (isWatching) setTimeout(check, stallCheckMs).unref();
  };

  const runIn = <T>(places: Gate, work: () => Promise<T>, mayAbandon: boolean): Promise<T> =>
    new Promise<T>((resolve, reject) => {
      if (isStalled) throw stalled();
      waiting.add(reject);
      void places.run(async () => {
        if (!waiting.delete(reject)) return;
        const call: Call = { checks: 0, giveUp: mayAbandon ? reject : undefined };
        running.add(call);
        if (!isWatching) setTimeout(check, stallCheckMs).unref();
        isWatching = true;
        await work().then(resolve, reject);
        running.delete(call);
        isStalled &&= hasStuckCall();
      });
    });

  return {
    run: (work) => runIn(whole, work, true),
    runPart: (work) => runIn(parts, work, false),
    get isStalled() {
      return isStalled;
    },
  };
};

const queues = new Map<string, DiskQueue>();

/** Chunks and fragments in one directory share a queue. */
export const diskQueue = (path: string): DiskQueue => {
  const queue = queues.get(path) ?? openQueue(path);
  queues.set(path, queue);
  return queue;
};
