/** Time that jumps from one timer to the next, as soon as the process has nothing else to do. */
import { setImmediate as turn } from 'node:timers/promises';
import { eventQueue } from '../sim/event-queue.ts';

const startMs = Date.UTC(2030, 0, 1);

export const openTime = () => {
  const queue = eventQueue();
  let nowMs = 0;
  /** Requests and answers that are in a real socket. */
  let travelling = 0;

  const after = (delayMs, work) => {
    let due = work;
    queue.push(nowMs + delayMs, () => due?.());
    return () => {
      due = undefined;
    };
  };
  const sleep = (delayMs, signal?) =>
    new Promise<void>((resolve, reject) => {
      signal?.throwIfAborted();
      const abort = () => reject(signal.reason);
      signal?.addEventListener('abort', abort, { once: true });
      after(delayMs, () => {
        signal?.removeEventListener('abort', abort);
        resolve();
      });
    });
  const isWaitingForSystem = () =>
    travelling > 0 || process.getActiveResourcesInfo().some((name) => /^(FS|Close)Req/.test(name));

  return {
    clock: { wallMs: () => startMs + Math.floor(nowMs), monotonicMs: () => nowMs },
    timers: { after, sleep },
    travel(count) {
      travelling += count;
    },
    /** Lets time pass until the work is done. */
    async run(work) {
      let isDone = false;
      const result = work().finally(() => {
        isDone = true;
      });
      result.catch(() => undefined);
      for (await turn(); !isDone; await turn()) {
        if (queue.size === 0 || isWaitingForSystem()) continue;
        nowMs = queue.nextMs();
        queue.pop()();
      }
      return result;
    },
  };
};
