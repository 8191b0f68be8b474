/**
 * V8 gives back memory only once that runs out: an agent that has started goes on holding a dozen megabytes for what it needed
 * for that alone. So when it is idle for the first time its heap is collected as if there were no more: some 0.1 s, for which
 * no caller waits. Only once, for compiled code goes as well: after each rest the next thousand uploads would take half as much CPU
 * again. Without `--expose-gc` it is not.
 *
 * The C heap is trimmed periodically. Otherwise it stays at its peak size after a burst of buffers.
 */
import { performance } from 'node:perf_hooks';
import { native } from '../../base/native/native.ts';
import type { Timers } from '../ports.ts';
import { heapLookMs, idleShareMax } from './limits.ts';

export interface Heap {
  /** Of the time since it was last asked, the share in which JavaScript ran. */
  busyShare(): number;
  collect(): void;
  trim(): void;
}

export const systemHeap = (): Heap => {
  let last = performance.eventLoopUtilization();
  return {
    busyShare() {
      const now = performance.eventLoopUtilization();
      const { utilization } = performance.eventLoopUtilization(now, last);
      last = now;
      return utilization;
    },
    collect: () => globalThis.gc?.({ type: 'major', flavor: 'last-resort', execution: 'sync' }),
    trim: native.trimHeap,
  };
};

export const giveBackSpareHeap = (timers: Pick<Timers, 'after'>, heap = systemHeap()): void => {
  let hasCollected = false;
  const look = (): void => {
    if (!hasCollected && heap.busyShare() <= idleShareMax) {
      heap.collect();
      hasCollected = true;
    }
    heap.trim();
    timers.after(heapLookMs, look);
  };
  timers.after(heapLookMs, look);
};
