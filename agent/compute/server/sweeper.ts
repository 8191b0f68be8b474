/**
 * Finishes or undoes the work of hosts that died. Each host sweeps its share of the servers and of their ports.
 *
 *   a deletion that no live host will finish     is finished
 *   a build that no live host is working on      fails, after `abandonedAfterMs`
 *   a build that its live host has not begun     goes to another, after `unbegunBuildMs`
 *   an index row without a server                is removed, after `abandonedAfterMs`
 *   a port of a deleted or failed server         is released
 *   a volume that no server's record lists       is freed, after `abandonedAfterMs`
 *   a volume whose status lags behind the record gets the right one, after `abandonedAfterMs`
 *   a detach from a server without a host        is finished, after `abandonedAfterMs`
 *   a server that was deleted long ago           is forgotten
 */

import { buildFaults } from '../../../proto/build-faults.ts';
import type { HostId } from '../../../proto/ids.ts';
import { hourMs } from '../../../proto/units.ts';
import { openRota } from '../../base/rota.ts';
import { throttle } from '../../chunk/pacing/throttle.ts';
import type { Members } from '../../membership/port.ts';
import { noteDeleted } from '../../runtime/deletion.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { type Reconciler, startReconciler } from '../../runtime/reconciler.ts';
import type { LedKeys } from '../../table/port.ts';
import { walkRows } from '../../table/rows/walk-rows.ts';
import type { ServerAttachment } from '../../volume/port.ts';
import { detachOffloaded } from '../disk/detach-offloaded.ts';
import type { VolumeAttachments } from '../disk/volume-reports.ts';
import {
  abandonedAfterMs,
  sweepPace,
  sweepPeriodMs,
  unbegunBuildMs,
  volumesAbandonedAfterMs,
  walkPageRows,
} from '../limits.ts';
import { beginDelete } from '../record/action-transitions.ts';
import { changeServer } from '../record/change-server.ts';
import { needsLease } from '../record/disks.ts';
import { hostStatusOf } from '../record/host-status.ts';
import { findServer, indexTable } from '../record/records.ts';
import type { Server } from '../record/server.ts';
import { failed } from '../record/server-state.ts';
import { findVolume, volumesOf } from '../record/volume-disks.ts';
import { type PurgeParts, purgeServer } from './purge-server.ts';

/** So that one project's many servers and ports leave the host its time for the requests of others. */
const recordsPerSecond = 500;

interface SweeperParts extends PurgeParts {
  readonly runtime: Runtime;
  readonly members: Members;
  readonly tables: LedKeys;
  readonly attachments: Pick<VolumeAttachments, 'complete'>;
  buildElsewhere(server: Server, why: string): Promise<unknown>;
}

export const startSweeper = (parts: SweeperParts): Reconciler => {
  const { runtime, records, members, ports } = parts;
  /** When this host first saw each server or attachment stalled. Its monotonic clock measures the wait, so skew does not matter. */
  let stalledSince = new Map<string, number>();

  const pace = throttle(runtime, { perSecond: recordsPerSecond });
  /** Servers on a live host, and their ports, are read in turn while the same hosts are up. */
  const rota = openRota<string>(sweepPace);
  let hostsUp = '';
  let expiredAtMs = runtime.clock.monotonicMs();

  const hasWaited = (key: string, waitMs: number, stalled: Map<string, number>): boolean => {
    const sinceMs = stalledSince.get(key) ?? runtime.clock.monotonicMs();
    stalled.set(key, sinceMs);
    return runtime.clock.monotonicMs() - sinceMs >= waitMs;
  };

  const dropUnadmitted = async (seen: Server): Promise<void> => {
    const isUnplaced = ({ vmState, host }: Server): boolean => vmState === 'building' && host === null;
    const after = await changeServer(records, seen, isUnplaced, beginDelete);
    if (after) await purgeServer(parts, after);
  };

  const failBuild = async (seen: Server): Promise<void> => {
    // Its request was never answered, and as a server in ERROR it would exceed the quota.
    if (!(await parts.serverQuota.isAdmitted(seen))) return dropUnadmitted(seen);
    const after = await changeServer(
      records,
      seen,
      ({ vmState, host }) => vmState === 'building' && host === seen.host,
      (server) => ({ ...failed(server, buildFaults.hostDown, runtime.clock.wallMs()), host: null }),
    );
    if (seen.host !== null && after) await records.byHost.delete(seen.host, seen.id);
  };

  const sweepServer = async (id: string, projectId: string, stalled: Map<string, number>): Promise<void> => {
    const server = await records.servers.get(projectId, id);
    if (server && hostStatusOf(members, server) === 'up') {
      // A host writes its lease's term before it does anything for a server without local disks.
      const isUnbegun = server.vmState === 'building' && server.leaseTerm === undefined && needsLease(server);
      if (!isUnbegun) return rota.rest(id, hostsUp);
      if (hasWaited(`${id} ${server.epoch}`, unbegunBuildMs, stalled))
        await parts.buildElsewhere(
          server,
          `Host ${members.get(server.host as HostId)?.name} has not begun to build it`,
        );
      return;
    }
    if (server?.wanted === 'deleted') return purgeServer(parts, server);
    if (server?.host === null)
      for (const disk of volumesOf(server))
        if (disk.state === 'detaching' && hasWaited(`detach ${disk.attachmentId}`, abandonedAfterMs, stalled))
          await detachOffloaded(parts, server, disk);
    if (server && server.vmState !== 'building') return;
    const isBuilding = hostStatusOf(members, { host: server?.host ?? server?.builder ?? null }) === 'up';
    if (!hasWaited(id, isBuilding ? volumesAbandonedAfterMs : abandonedAfterMs, stalled)) return;
    await (server ? failBuild(server) : purgeServer(parts, { id, projectId, host: null }));
    noteDeleted(runtime, 'server.abandon', id);
  };

  /** A server is recorded before it gets a port, so a port without a server is never just early. */
  const sweepPort = async (portId: string, serverId: string): Promise<void> => {
    const server = await findServer(records, serverId);
    if (server && hostStatusOf(members, server) === 'up') rota.rest(portId, hostsUp);
    if (server && (server.vmState !== 'error' || server.host !== null)) return;
    await ports.release(portId, serverId);
    noteDeleted(runtime, 'port.orphan', portId);
  };

  /** A volume is attached after the record lists it, and freed before, so one that is attached needs no look. */
  const sweepAttachment = async (
    attachment: ServerAttachment,
    stalled: Map<string, number>,
  ): Promise<void> => {
    const { id, serverId, volumeId, status } = attachment;
    if (status === 'attached') return;
    const server = await findServer(records, serverId);
    const disk = server && findVolume(server, volumeId);
    // The server's host reports those that it is working on.
    const isOffloaded = server?.mode === 'shelved' && server.host === null;
    const isSettled = disk?.state === 'attached' || (disk?.state === 'attaching' && isOffloaded);
    if (server?.vmState === 'building' || (disk && !isSettled)) return;
    if (!hasWaited(id, abandonedAfterMs, stalled)) return;
    if (server && disk) return parts.attachments.complete(server, disk);
    await (server
      ? parts.volumes.attachments.detach(volumeId, serverId)
      : parts.volumes.attachments.terminate(serverId));
    noteDeleted(runtime, 'attachment.orphan', volumeId);
  };

  /** One partition without a quorum must not hold up the others. */
  const skip = (error: unknown): void => runtime.log.debug('skipped in this sweep', { error });

  const sweepPartition = async (
    partition: string,
    stalled: Map<string, number>,
    signal: AbortSignal,
  ): Promise<void> => {
    for await (const { sortKey, row } of walkRows(records.index, partition, { limit: walkPageRows })) {
      if (rota.isResting(sortKey, hostsUp)) continue;
      await pace.take(1, signal);
      await sweepServer(sortKey, row.projectId, stalled).catch(skip);
    }
  };

  const sweepAttachments = async (stalled: Map<string, number>, signal: AbortSignal): Promise<void> => {
    for await (const attachment of parts.volumes.attachments.walk(signal)) {
      signal.throwIfAborted();
      await sweepAttachment(attachment, stalled).catch(skip);
    }
  };

  const reconcile = async (signal: AbortSignal): Promise<void> => {
    const stalled = new Map<string, number>();
    rota.beginPass();
    hostsUp = members
      .list()
      .flatMap(({ hostId }) => (hostStatusOf(members, { host: hostId }) === 'up' ? hostId : []))
      .join();
    for await (const partition of parts.tables.keysLed(indexTable)) {
      signal.throwIfAborted();
      await sweepPartition(partition, stalled, signal).catch(skip);
    }
    await sweepAttachments(stalled, signal).catch(skip);
    stalledSince = stalled;
    for await (const port of ports.walk(signal)) {
      if (rota.isResting(port.id, hostsUp)) continue;
      await pace.take(1, signal);
      await sweepPort(port.id, port.deviceId).catch(skip);
    }
    if (runtime.clock.monotonicMs() - expiredAtMs < hourMs) return;
    await parts.history.expire(signal);
    expiredAtMs = runtime.clock.monotonicMs();
  };

  return startReconciler({ runtime, reconcile }, { name: 'server sweeper', periodMs: sweepPeriodMs });
};
