/** This host's disk processes as one: each call goes to the process of its disk. */

import { ShoalError } from '../../../proto/error.ts';
import type { HostId } from '../../../proto/ids.ts';
import { secondMs } from '../../../proto/units.ts';
import { orAbort } from '../../base/or-abort.ts';
import { within } from '../../runtime/within.ts';
import { callWaitMs } from '../limits.ts';
import type { LogPlace } from '../log/placement.ts';
import type { DiskExports, DiskFinding, ExportStatus } from '../port.ts';
import { retry } from '../retry.ts';
import { diskOfRequest, slotOf } from './slots.ts';
import { type Attached, type Supervisor, type SupervisorParts, superviseSlot } from './supervisor.ts';

export interface Processes extends DiskExports {
  /** Adopts the processes that run, and starts those that are needed. Resolves when their exports listen, or soon. */
  start(): Promise<void>;
  /** Throws while a process that was needed cannot start. */
  check(): Promise<void>;
  /** Answers a `disk.*` request. */
  relay(from: HostId, method: string, body: unknown, signal?: AbortSignal): Promise<unknown>;
  /** False if this host does not write the disk. */
  poke(diskId: string): boolean;
  moveLogs(signal: AbortSignal): Promise<void>;
  /** Replaces the running processes one at a time. */
  replace(matches?: (attached: Attached) => boolean): Promise<void>;
  logs(): LogPlace[];
  problems(): DiskFinding[];
}

/** The agent's start does not wait longer for a process that hangs. */
const startWaitMs = 3 * secondMs;
const pollMs = 100;

export const openProcesses = (parts: Omit<SupervisorParts, 'changed'>): Processes => {
  const { runtime, launcher, stopping } = parts;
  const listeners = new Set<(status: ExportStatus) => void>();
  const changed = (status: ExportStatus): void => {
    for (const listener of listeners) listener(status);
  };
  const slots = Array.from({ length: launcher.count }, (_, slot) =>
    superviseSlot({ ...parts, changed }, slot),
  );
  const slotFor = (diskId: string): Supervisor => slots[slotOf(diskId, slots.length)] as Supervisor;
  const hasExport = (diskId: string): boolean =>
    slotFor(diskId)
      .exports()
      .some((each) => each.diskId === diskId);

  /** Repeats the work if the process ends under it. */
  const persistently = (
    slot: Supervisor,
    work: (attached: Attached) => Promise<void>,
    signal = stopping,
  ): Promise<void> => {
    let attached: Attached | undefined;
    const shouldRetry = (): boolean => attached?.channel.closed.aborted ?? true;
    return retry(runtime, { signal, shouldRetry, forMs: callWaitMs }, async () => {
      attached = undefined;
      attached = await slot.attach();
      attached.pushView();
      await work(attached);
    });
  };
  const replaceOne = async (slot: Supervisor, old: Attached): Promise<void> => {
    const { channel } = old;
    // This also shows that the successor's takeovers will find their quorums. Until then the old process serves.
    await retry(runtime, { signal: channel.closed, shouldRetry: () => true }, () =>
      channel.call('checkpoint', null),
    );
    runtime.log.info('a disk process is replaced', { slot: slots.indexOf(slot) });
    await old.replace();
    const isDone = (): boolean =>
      channel.closed.aborted && slot.exports().every(({ state }) => state !== 'opening');
    for (let waitedMs = 0; !isDone() && waitedMs < callWaitMs; waitedMs += pollMs)
      await runtime.timers.sleep(pollMs, stopping);
  };
  const replace: Processes['replace'] = async (matches = () => true) => {
    for (const slot of slots.filter((each) => each.isNeeded())) {
      const old = await slot.attach().catch(() => undefined);
      if (!old || !matches(old)) continue;
      await replaceOne(slot, old).catch((error: unknown) => {
        if (!old.channel.closed.aborted) runtime.log.error('cannot replace a disk process', { error });
      });
    }
  };

  return {
    replace,
    async start() {
      const adopted = slots.filter((slot) => slot.isNeeded()).map((slot) => slot.attach());
      await within<unknown>(runtime, startWaitMs, Promise.allSettled(adopted), () => {});
      void replace(({ isOutdated }) => isOutdated);
    },
    check: async () => void (await Promise.all(slots.map((slot) => slot.check()))),
    export(request) {
      const slot = slotFor(request.diskId);
      return slot.placing(request.diskId, () =>
        persistently(slot, ({ channel }) => channel.call('export', request)),
      );
    },
    async release(diskId) {
      const slot = slotFor(diskId);
      if (slot.isNeeded()) await persistently(slot, ({ channel }) => channel.call('release', diskId));
    },
    exports: () => slots.flatMap((slot) => slot.exports()),
    onChange(listener) {
      listeners.add(listener);
      return () => void listeners.delete(listener);
    },
    async relay(from, method, body, signal) {
      stopping.throwIfAborted();
      const slot = slotFor(diskOfRequest(body));
      const answer = async (): Promise<unknown> =>
        (slot.attached() ?? (await slot.attach())).channel.call('relay', { from, method, body }, signal);
      return within(runtime, callWaitMs, answer(), () => {
        throw new ShoalError(
          'TIMEOUT',
          `The disk process of host ${parts.hosts.self} did not answer ${method}`,
        );
      });
    },
    poke(diskId) {
      const attached = hasExport(diskId) ? slotFor(diskId).attached() : undefined;
      attached?.channel.tell('poke', diskId);
      return attached !== undefined;
    },
    async moveLogs(signal) {
      for (const slot of slots.filter((each) => each.exports().length > 0))
        await orAbort(
          persistently(slot, ({ channel }) => channel.call('moveLogs', null, signal), signal),
          signal,
        );
    },
    logs: () => slots.flatMap((slot) => slot.logs()),
    problems: () => slots.flatMap((slot) => slot.problems()),
  };
};
