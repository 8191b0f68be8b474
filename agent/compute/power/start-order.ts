/**
 * After a failover or a power cut, a server starts once those of its project with a higher priority have had a head
 * start, on whichever hosts they are. No project waits for another.
 */
import { hasCode } from '../../../proto/error.ts';
import type { HostId } from '../../../proto/ids.ts';
import { minuteMs, secondMs } from '../../../proto/units.ts';
import type { Hypervisor } from '../../hypervisor/port.ts';
import type { Formats } from '../../membership/formats.ts';
import type { Members } from '../../membership/port.ts';
import type { Rpc } from '../../peer/port.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { reportUnexpected } from '../../runtime/unexpected.ts';
import { computeRpc } from '../calls/rpc.ts';
import { failsOver } from '../record/disks.ts';
import { priorityOf } from '../record/priority.ts';
import { projectServers, type Records } from '../record/records.ts';
import type { Server } from '../record/server.ts';

const headStartMs = 20 * secondMs;
/** A server that keeps failing to start holds the others back for this long. */
const waitMsMax = 5 * minuteMs;
/** A server that has not asked for this long has started, or no longer wants to. */
const waitKeptMs = minuteMs;
/** All waiting servers of a project share one look at it in this time. */
const lookKeptMs = 2 * secondMs;
const askTimeoutMs = 3 * secondMs;

interface StartParts {
  readonly runtime: Runtime;
  readonly rpc: Rpc;
  readonly members: Members;
  readonly formats: Formats;
  readonly records: Records;
  readonly hypervisor: Pick<Hypervisor, 'power'>;
  /** After a stop of the cluster, hosts that are down are expected back. */
  areHostsAwaited(): boolean;
}

export interface StartOrder {
  /** If false, ask again soon. */
  isDue(server: Server): Promise<boolean>;
  /** Runs the step that starts it. Its head start counts from the end of that. */
  start<T>(serverId: string, step: () => Promise<T>): Promise<T>;
}

export const openStartOrder = (parts: StartParts): StartOrder => {
  const { runtime, members, hypervisor } = parts;
  const rpc = computeRpc(parts.rpc);
  const nowMs = (): number => runtime.clock.monotonicMs();
  /** By server id: when its head start ends. */
  const headStarts = new Map<string, { readonly untilMs: number }>();
  const waits = new Map<string, { readonly sinceMs: number; readonly untilMs: number }>();
  const looks = new Map<string, { readonly pending: Promise<number>; untilMs: number }>();
  const forgetEnded = (): void => {
    for (const entries of [headStarts, waits, looks])
      for (const [key, { untilMs }] of entries) if (untilMs <= nowMs()) entries.delete(key);
  };

  rpc.handle('compute.haveStarted', async (_from, ids) => {
    const powers = await Promise.all(ids.map((id) => hypervisor.power(id)));
    forgetEnded();
    return ids.every((id, at) => (powers[at] ?? 'stopped') !== 'stopped' && !headStarts.has(id));
  });

  const isExpected = (server: Server): boolean => {
    const { wanted, vmState, host, move } = server;
    if (wanted !== 'running' || vmState === 'error' || vmState === 'building' || !host) return false;
    if (move?.kind === 'evacuation') return !move.problem;
    return members.isReachable(host as HostId) || failsOver(server) || parts.areHostsAwaited();
  };

  const haveStarted = async (host: HostId, servers: readonly Server[]): Promise<boolean> => {
    if (!members.isReachable(host)) return false;
    const ids = servers.map(({ id }) => id);
    // A host of an earlier release never knows this call. Nor does an agent that is still starting.
    return rpc
      .request(host, 'compute.haveStarted', ids, { timeoutMs: askTimeoutMs })
      .catch((error: unknown) => hasCode(error, 'NOT_IMPLEMENTED') && !parts.formats.has('clusterStop'));
  };

  /** The highest priority whose servers have not all started. Nobody waits for the lowest, so its hosts are not asked. */
  const pendingPriority = async (projectId: string): Promise<number> => {
    const servers = (await projectServers(parts.records, projectId)).filter(isExpected);
    const levels = [...Map.groupBy(servers, priorityOf)].sort(([a], [b]) => b - a);
    for (const [priority, level] of levels.slice(0, -1)) {
      const byHost = [...Map.groupBy(level, ({ host }) => host as HostId)];
      const answers = await Promise.all(byHost.map(([host, own]) => haveStarted(host, own)));
      if (answers.includes(false)) return priority;
    }
    return levels.at(-1)?.[0] ?? 0;
  };

  /** If the project cannot be read, all its servers wait. */
  const lookAt = (projectId: string): Promise<number> => {
    const known = looks.get(projectId);
    if (known) return known.pending;
    const pending = pendingPriority(projectId)
      .catch(reportUnexpected(runtime, 'read the start order of a project'))
      .then((priority) => priority ?? Number.POSITIVE_INFINITY);
    const look = { pending, untilMs: Number.POSITIVE_INFINITY };
    looks.set(projectId, look);
    return pending.finally(() => {
      look.untilMs = nowMs() + lookKeptMs;
    });
  };

  return {
    async isDue(server) {
      forgetEnded();
      const sinceMs = (parts.areHostsAwaited() ? undefined : waits.get(server.id)?.sinceMs) ?? nowMs();
      waits.set(server.id, { sinceMs, untilMs: nowMs() + waitKeptMs });
      return nowMs() - sinceMs >= waitMsMax || priorityOf(server) >= (await lookAt(server.projectId));
    },
    start(serverId, step) {
      headStarts.set(serverId, { untilMs: Number.POSITIVE_INFINITY });
      return step().finally(() => headStarts.set(serverId, { untilMs: nowMs() + headStartMs }));
    },
  };
};
