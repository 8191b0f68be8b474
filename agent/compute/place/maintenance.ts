/**
 * Which host is in maintenance. It is part of the fleet's register, so of two operators who race only one wins, and it
 * outlives every host. Each agent keeps a copy for the parts that must answer without a quorum: layout, health, readiness.
 */

import { ShoalError } from '../../../proto/error.ts';
import type { HostId } from '../../../proto/ids.ts';
import { secondMs } from '../../../proto/units.ts';
import { watchRecord } from '../../membership/bulletin.ts';
import type { Formats } from '../../membership/formats.ts';
import type { Members } from '../../membership/port.ts';
import type { Rpc } from '../../peer/port.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { type Reconciler, startReconciler } from '../../runtime/reconciler.ts';
import { computeRpc } from '../calls/rpc.ts';
import type { Fleet, FleetStore, MaintenanceRecord } from './fleet.ts';

export interface Maintenance {
  /** This agent's copy. A host that was removed is not in maintenance. */
  current(): MaintenanceRecord | undefined;
  /** Reads the register again. Throws QUORUM_MISSED. */
  refresh(): Promise<MaintenanceRecord | undefined>;
  /** Idempotent. Throws CONFLICT while another host is in maintenance. */
  begin(hostId: HostId, by: string): Promise<void>;
  /** Idempotent. */
  end(hostId: HostId): Promise<void>;
  /** Called when an operator has begun or ended this host's maintenance, also if nothing changed. */
  onRequest(listener: () => void): void;
  start(): void;
  stop(): Promise<void>;
}

interface MaintenanceParts {
  readonly runtime: Runtime;
  readonly rpc: Rpc;
  readonly members: Members;
  readonly formats: Formats;
  readonly fleet: FleetStore;
}

const changedMethod = 'compute.maintenanceChanged';
/** A host that misses the notice learns of it by its next read, long before the layout would give up a host. */
const refreshPeriodMs = 20 * secondMs;
const noticeTimeoutMs = 2 * secondMs;

export const maintenanceConflict = (
  members: Members,
  hostId: HostId,
  held: MaintenanceRecord,
): ShoalError => {
  const [name, other] = [hostId, held.hostId].map((id) => members.get(id)?.name);
  return new ShoalError(
    'CONFLICT',
    `Cannot put host ${name} into maintenance: ${other} is in maintenance. End that first with "shoal host maintain ${other} --end"`,
  );
};

export const openMaintenance = ({ runtime, rpc, members, formats, fleet }: MaintenanceParts): Maintenance => {
  const listeners: (() => void)[] = [];
  let copy: { readonly record: MaintenanceRecord | undefined; readonly read: number } = {
    record: undefined,
    read: 0,
  };
  let reads = 0;
  let refresher: Reconciler | undefined;

  const ofMember = (record: MaintenanceRecord | undefined): MaintenanceRecord | undefined =>
    record && members.get(record.hostId) && record;
  const current = (): MaintenanceRecord | undefined => ofMember(copy.record);

  const refresh: Maintenance['refresh'] = async () => {
    if (!formats.has('hostMaintenance')) return undefined;
    const read = ++reads;
    const { maintenance: record } = await fleet.get();
    if (read > copy.read) copy = { record, read };
    return current();
  };

  const watch = watchRecord(members, { name: 'maintenance', periodMs: refreshPeriodMs, read: refresh });

  computeRpc(rpc).handle(changedMethod, async (_from, hostId) => {
    await refresh();
    if (hostId === rpc.self) for (const listener of listeners) listener();
    return null;
  });

  const change = async (hostId: HostId, next: (fleet: Fleet) => Fleet): Promise<void> => {
    formats.require('hostMaintenance', 'begin or end the maintenance of a host');
    await fleet.change(next);
    const reachable = members.list().filter((member) => members.isReachable(member.hostId));
    await Promise.allSettled(
      reachable.map((member) =>
        computeRpc(rpc).request(member.hostId, changedMethod, hostId, { timeoutMs: noticeTimeoutMs }),
      ),
    );
  };

  return {
    current,
    refresh,
    begin(hostId, by) {
      const maintenance = { hostId, by, atMs: runtime.clock.wallMs() };
      return change(hostId, (known) => {
        const held = ofMember(known.maintenance);
        if (!held) return { ...known, maintenance };
        if (held.hostId === hostId) return known;
        throw maintenanceConflict(members, hostId, held);
      });
    },
    end: (hostId) =>
      change(hostId, (known) => {
        const { maintenance, ...rest } = known;
        return maintenance?.hostId === hostId ? rest : known;
      }),
    onRequest: (listener) => void listeners.push(listener),
    start() {
      const reconcile = async (): Promise<unknown> => watch.restMs(current()) || refresh();
      refresher ??= startReconciler(
        { runtime, reconcile },
        { name: 'maintenance', periodMs: refreshPeriodMs },
      );
    },
    stop: async () => refresher?.stop(),
  };
};
