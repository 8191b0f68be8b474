/** For rigs that listen on sockets and so cannot use virtual time: polls and timers that let running work finish first. */
import { setTimeout as pause } from 'node:timers/promises';
import { orAbort } from '../../agent/base/or-abort.ts';
import { until } from '../until.ts';
import { fakeRuntime } from './http.ts';

const isBusy = () =>
  process.getActiveResourcesInfo().some((name) => /^(FSReq|CloseReq|Immediate)/.test(name));

let waiting: Promise<void> | undefined;

/** Resolves when no file operation and no immediate is pending. Bytes in a socket and child processes do not count. */
export const idle = (): Promise<void> => {
  waiting ??= (async () => {
    do await pause(1);
    while (isBusy());
    waiting = undefined;
  })();
  return waiting;
};

/** `until` for a poll that is expensive or that moves a clock. A slow machine then needs no more polls than a fast one. */
export const untilSettled = (what, look, withinMs?) => until(what, () => idle().then(look), withinMs);

/** Its time passes up to `speed` times faster, but only while the process is idle. Its wall clock is ahead by `aheadMs`. */
export const hurriedRuntime = (speed: number, aheadMs = 0) => {
  const dues = new Set<{ atMs: number; work(): void }>();
  const beatMs = 5;
  let nowMs = 0;
  let isBeating = false;
  const beat = async () => {
    isBeating = true;
    while (dues.size > 0) {
      await pause(beatMs).then(idle);
      nowMs += beatMs * speed;
      for (const due of [...dues].sort((a, b) => a.atMs - b.atMs))
        if (due.atMs <= nowMs && dues.delete(due)) due.work();
    }
    isBeating = false;
  };
  const after = (delayMs, work) => {
    const due = { atMs: nowMs + delayMs, work };
    dues.add(due);
    if (!isBeating) void beat();
    return () => void dues.delete(due);
  };
  const sleep = (delayMs, signal?) => {
    const { promise, resolve } = Promise.withResolvers<void>();
    return (signal ? orAbort(promise, signal) : promise).finally(after(delayMs, resolve));
  };
  return {
    ...fakeRuntime(),
    clock: { wallMs: () => Date.now() + aheadMs, monotonicMs: () => nowMs },
    timers: { after, sleep },
  };
};
