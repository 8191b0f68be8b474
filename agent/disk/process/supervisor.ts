/** Keeps one slot's disk process running for as long as it is needed, and attached to this agent. */

import { isDeepStrictEqual } from 'node:util';
import { asShoalError, ShoalError } from '../../../proto/error.ts';
import { hostFinding } from '../../../proto/finding.ts';
import { minuteMs, secondMs } from '../../../proto/units.ts';
import { backoffMs } from '../../base/backoff.ts';
import type { LogPlace } from '../log/placement.ts';
import type { AgentHosts } from '../parts.ts';
import type { DiskFinding, ExportStatus } from '../port.ts';
import { type Channel, openChannel, type Wire } from './channel.ts';
import {
  type AgentMethods,
  type ProcessMethods,
  protocolVersion,
  protocolVersionMin,
  type Report,
  type Setup,
} from './protocol.ts';
import { type Lender, serveProcess } from './serve-process.ts';
import { slotOf } from './slots.ts';
import { openViews, type View } from './view.ts';
import { type Activity, watchProcess } from './watchdog.ts';

export interface RunningProcess {
  readonly wire: Wire;
  activity(): Activity | undefined;
  kill(): void;
  /** Loads a successor first, so that the gap is short. */
  replace(): Promise<void>;
}

export interface Launcher {
  /** The number of slots. */
  readonly count: number;
  /** What a process that is started now reports. */
  readonly release: string;
  /** Called first. It ends the processes that run with another store or another number of slots. */
  prepare(storeId: string): Promise<void>;
  isRunning(slot: number): boolean;
  hasLogs(slot: number): boolean;
  /** Connects to the slot's process, and starts one if there is none. */
  open(slot: number, signal: AbortSignal): Promise<RunningProcess>;
}

export interface SupervisorParts extends Lender {
  readonly launcher: Launcher;
  readonly hosts: AgentHosts;
  readonly setup: Omit<Setup, 'exports' | 'count'>;
  readonly stopping: AbortSignal;
  details(): unknown;
  changed(status: ExportStatus): void;
}

export interface Attached extends Pick<RunningProcess, 'replace'> {
  readonly channel: Channel<ProcessMethods>;
  readonly isOutdated: boolean;
  pushView(): void;
}

export interface Supervisor {
  /** Starts the process if none runs. Throws UNREACHABLE if that fails. */
  attach(): Promise<Attached>;
  attached(): Attached | undefined;
  /** Waits for a start that is under way, or repeats one that has failed. Throws as `attach` does. */
  check(): Promise<void>;
  /** The slot has a process, an export or a log copy. */
  isNeeded(): boolean;
  /** The view holds this disk's placement until the work ends. */
  placing<T>(diskId: string, work: () => Promise<T>): Promise<T>;
  exports(): readonly ExportStatus[];
  logs(): readonly LogPlace[];
  problems(): DiskFinding[];
}

/** Health names a slot for a minute when its process has died three times in ten. */
const [deathsMax, deathsWindowMs, namedForMs] = [3, 10 * minuteMs, minuteMs];
/** A process that lived this long is started again at once. */
const steadyMs = 2 * secondMs;

export const superviseSlot = (parts: SupervisorParts, slot: number): Supervisor => {
  const { runtime, launcher, saved, stopping } = parts;
  const { count } = launcher;
  const log = runtime.log.with({ slot });
  const nowMs = (): number => runtime.clock.monotonicMs();
  const viewOf = openViews(parts.hosts);
  const placing: string[] = [];
  let placed: { readonly saved: unknown; readonly diskIds: readonly string[] } | undefined;
  let attaching: Promise<Attached> | undefined;
  let attached: Attached | undefined;
  let report: Report | undefined;
  let told = new Map<string, ExportStatus['state']>();
  let deathsMs: number[] = [];
  let failures = 0;
  let hasStartFailed = false;
  let isSilent: (() => boolean) | undefined;

  const savedHere = () => saved.list().filter(({ request }) => slotOf(request.diskId, count) === slot);
  const hasWork = (): boolean => savedHere().length > 0 || launcher.hasLogs(slot);
  const exports = (): readonly ExportStatus[] =>
    report?.exports ??
    savedHere().map(({ request: { diskId, writer, socketPath } }) => ({
      diskId,
      writer,
      socketPath,
      state: told.get(diskId) === 'lost' ? 'lost' : 'opening',
    }));
  const setReport = (next: Report | undefined): void => {
    report = next;
    const [before, now] = [told, exports()];
    told = new Map(now.map(({ diskId, state }) => [diskId, state]));
    for (const status of now) if (before.get(status.diskId) !== status.state) parts.changed(status);
  };
  const currentView = (): View => {
    if (placed?.saved !== saved.list()) {
      const diskIds = [...savedHere().map(({ request }) => request.diskId), ...placing];
      placed = { saved: saved.list(), diskIds: [...new Set(diskIds)] };
    }
    return viewOf(placed.diskIds, {
      chunkPlacement: parts.chunks.placement(),
      details: parts.details(),
    });
  };

  /** `followsEnd`: the first try since a connected process ended. */
  const connect = async (followsEnd = false): Promise<Attached> => {
    const running = await launcher.open(slot, stopping);
    let pushed: View | undefined;
    let isReplaced = false;
    const pushView = (): void => {
      const view = currentView();
      if (!pushed) return;
      if (!isDeepStrictEqual(view, pushed)) channel.tell('view', view);
      // Also if it is equal, so that the next view shares its parts with this one.
      pushed = view;
    };
    const channel: Channel<ProcessMethods> = openChannel<ProcessMethods, AgentMethods>(
      { wire: running.wire, log, other: `disk process ${slot} of host ${parts.hosts.self}` },
      serveProcess(parts, { report: setReport, pushView }),
    );
    const close = (): void => channel.close();
    if (stopping.aborted) close();
    stopping.addEventListener('abort', close);
    isSilent = watchProcess({ runtime: { ...runtime, log }, channel, running, pushView });
    try {
      const { protocol, release } = await channel.call('identify', null);
      if (protocol < protocolVersionMin || protocol > protocolVersion)
        throw new ShoalError('UNREACHABLE', `Disk process ${slot} is of release ${release}`);
      await saved.settled();
      pushed = currentView();
      await channel.call('attach', { setup: { ...parts.setup, count, exports: savedHere() }, view: pushed });
      channel.closed.throwIfAborted();
      const sinceMs = nowMs();
      channel.closed.addEventListener('abort', () => {
        stopping.removeEventListener('abort', close);
        if (isReplaced || nowMs() - sinceMs >= steadyMs) failures = 0;
        ended(isReplaced ? undefined : 'it has ended');
      });
      const replace = (): Promise<void> => {
        isReplaced = true;
        return running.replace();
      };
      return { channel, pushView, replace, isOutdated: release !== launcher.release };
    } catch (error) {
      stopping.removeEventListener('abort', close);
      // A killed process may still listen for a moment. Reaching it must not count as a second death.
      if (followsEnd && !pushed && channel.closed.aborted && !stopping.aborted) return connect();
      if (!channel.closed.aborted) running.kill();
      close();
      throw error;
    }
  };
  /** `why` is undefined for an end that the agent wanted, and where no process was started. */
  const ended = (why: string | undefined): void => {
    [attaching, attached, isSilent] = [undefined, undefined, undefined];
    if (stopping.aborted) return;
    setReport(undefined);
    if (!hasWork()) return;
    if (why) {
      log.warn('a disk process is started again', { why });
      deathsMs = [...deathsMs, nowMs()].slice(-deathsMax);
    }
    const random = (): number => runtime.chance.random();
    const delayMs = failures === 0 ? 0 : backoffMs(failures, { baseMs: 50, capMs: 5 * secondMs, random });
    failures += 1;
    const rested = runtime.timers.sleep(delayMs, stopping);
    begin(rested.then(() => connect(!hasStartFailed)));
  };
  const begin = (connecting: Promise<Attached>): Promise<Attached> => {
    attaching = connecting.then(
      (value) => {
        hasStartFailed = false;
        if (!value.channel.closed.aborted) attached = value;
        return value;
      },
      (thrown: unknown) => {
        const { message } = thrown instanceof Error ? thrown : asShoalError(thrown);
        hasStartFailed = true;
        ended(thrown instanceof ShoalError && thrown.details.isDriveMissing ? undefined : message);
        throw new ShoalError('UNREACHABLE', `Cannot start disk process ${slot}: ${message}`, {
          cause: thrown,
        });
      },
    );
    attaching.catch(() => {});
    return attaching;
  };

  return {
    exports,
    logs: () => report?.logs ?? [],
    isNeeded: () => attached !== undefined || hasWork() || launcher.isRunning(slot),
    attach: () => attaching ?? begin(connect()),
    attached: () => attached,
    check: async () => void (await (attaching ?? (hasStartFailed && begin(connect())))),
    async placing(diskId, work) {
      placing.push(diskId);
      placed = undefined;
      try {
        return await work();
      } finally {
        placing.splice(placing.indexOf(diskId), 1);
        placed = undefined;
      }
    },
    problems() {
      const agesMs = deathsMs.map((atMs) => nowMs() - atMs).filter((ageMs) => ageMs < deathsWindowMs);
      const isDying = agesMs.length >= deathsMax && Math.min(...agesMs) < namedForMs;
      const own = isDying
        ? hostFinding('DISK_PROCESS_DYING', `disk process ${slot} keeps dying. The agent's log says why`)
        : isSilent?.() && hostFinding('DISK_PROCESS_SILENT', `disk process ${slot} does not answer`);
      const reported =
        report?.findings ?? report?.problems.map((text) => hostFinding('VOLUME_PROBLEM', text));
      return [...(own ? [own] : []), ...(reported ?? [])];
    },
  };
};
