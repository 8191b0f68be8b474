/** The machine side of Compute on one host: its reconciler, its lease, and its part in failover and migration. */

import { ShoalError } from '../../../proto/error.ts';
import type { CheckResult } from '../../../proto/finding.ts';
import type { HostMoves } from '../../../proto/rest/cluster/host.ts';
import type { Fabric } from '../../fabric/port.ts';
import { isRemote } from '../../hypervisor/kinds.ts';
import type { Hypervisor, Refusal } from '../../hypervisor/port.ts';
import type { Formats } from '../../membership/formats.ts';
import type { Bulk, Rpc } from '../../peer/port.ts';
import type { Reconciler } from '../../runtime/reconciler.ts';
import type { LedKeys, Tables } from '../../table/port.ts';
import type { HostCalls } from '../calls/host-calls.ts';
import { type LeaseHolder, startLeaseHolder } from '../lease/holder.ts';
import { isHeldBy, openLeases, renewed } from '../lease/lease.ts';
import { handOffMsMax, hasGuest, stepsAside } from '../lease/step-aside.ts';
import { haltMachines } from '../machine/halt-machines.ts';
import { refusalText } from '../machine/host-fault.ts';
import { releaseExports } from '../machine/machine-disks.ts';
import { buildElsewhere } from '../move/alternates.ts';
import { openSourceCalls, serveDepartures } from '../move/departures.ts';
import { type Drain, startDrain } from '../move/drain.ts';
import { serveEndEvacuated } from '../move/end-evacuated.ts';
import { type Failover, serveTakeOver, startFailover } from '../move/failover.ts';
import { openMigrationLog } from '../move/migration-log.ts';
import { type Moves, openMoves } from '../move/moves.ts';
import { startOverdueHandOffs } from '../move/overdue.ts';
import type { ReturnParts } from '../move/returns.ts';
import type { TargetParts } from '../move/targets.ts';
import type { Maintenance } from '../place/maintenance.ts';
import type { ClusterStop } from '../power/cluster-stop.ts';
import { type GuestHold, type HeldGuests, heldGuests, openStarts } from '../power/guest-hold.ts';
import type { OwnGuests } from '../power/shut-down.ts';
import { openStartOrder } from '../power/start-order.ts';
import type { Server } from '../record/server.ts';
import { startFindings } from './findings.ts';
import { type Keeper, startKeeper } from './keeper.ts';
import type { KeeperParts } from './keeper-steps.ts';
import { serveHostCalls } from './serve-host-calls.ts';

type OwnParts =
  'hypervisor' | 'lease' | 'source' | 'departures' | 'migrations' | 'lookSoon' | 'firmware' | 'starts';

export interface HostParts
  extends Omit<KeeperParts, OwnParts | 'hosts'>,
    Pick<TargetParts, 'promises' | 'placer'>,
    Pick<ReturnParts, 'groups' | 'displaced'> {
  /** Of the lease. */
  readonly holder: string;
  leaseMs(): number;
  readonly maintenance: Maintenance;
  readonly clusterStop: ClusterStop;
  readonly hold: GuestHold;
  readonly tables: Tables & LedKeys;
  readonly rpc: Rpc;
  readonly bulk: Bulk;
  readonly hosts: HostCalls;
  readonly formats: Formats;
  readonly fabric?: Pick<Fabric, 'fence' | 'check'> | undefined;
}

export interface Host {
  readonly moves: Moves;
  readonly heldGuests: HeldGuests;
  /** When tables and images can be read. Idempotent. */
  start(): void;
  findings(): CheckResult[];
  /** For a build that its host has not begun. */
  buildElsewhere(server: Server, why: string): Promise<boolean>;
  /** As last read. */
  servers(): Server[];
  /** How far its drain or maintenance is. Throws BUSY while it starts. */
  report(): Promise<HostMoves>;
  /** In place of `start`: shuts the guests down, and ends the lease so that other hosts take them at once. */
  haltGuests(graceMs: number): Promise<void>;
  /** Machines run on, under a parked lease. */
  stop(): Promise<void>;
}

interface Running {
  readonly keeper: Keeper;
  readonly lease: LeaseHolder;
  readonly drain: Drain;
  readonly overdue: Reconciler;
  movable(): Server[];
  readonly reporters: readonly (Reconciler & Pick<Host, 'findings'>)[];
}

/** A host without a hypervisor still starts moves, and watches the leases of others. */
export const openHost = (given: HostParts, hypervisor: Hypervisor | Refusal): Host => {
  const parts = {
    ...given,
    leases: openLeases(given.tables),
    migrations: openMigrationLog(given),
    source: openSourceCalls(given),
    starts: openStarts(given.hold),
  };
  const { selfCheck, runtime } = parts;
  const moves = openMoves(parts);
  let failover: Failover | undefined;
  let running: Running | undefined;

  const started = (): Running => {
    if (running) return running;
    throw new ShoalError('BUSY', 'This host is still starting');
  };
  const exclusively: Keeper['exclusively'] = async (serverId, work) =>
    started().keeper.exclusively(serverId, work);

  const isInMaintenance = (): boolean => parts.maintenance.current()?.hostId === parts.rpc.self;
  /** For servers that are new here: a placement that was decided just before the maintenance began must fail too. */
  const capacity: HostParts['capacity'] = (driver) => {
    if (isInMaintenance()) throw new ShoalError('NO_CAPACITY', 'The host is in maintenance');
    const refusal = selfCheck?.refusal(driver);
    if (refusal) throw new ShoalError('NO_CAPACITY', refusalText(parts, refusal));
    if (parts.clusterStop.isStoppingHere()) throw new ShoalError('NO_CAPACITY', 'The cluster is stopping');
    return parts.capacity(driver);
  };

  let movableSinceMs: number | undefined;
  /** The servers that a sick host should give away, and whether it has had a guest among them for too long. */
  const leaving = (): { readonly movable: Server[]; readonly isOverdue: boolean } => {
    const movable = (selfCheck?.sickness() && running?.movable()) || [];
    const nowMs = runtime.clock.monotonicMs();
    movableSinceMs = movable.some(hasGuest) ? (movableSinceMs ?? nowMs) : undefined;
    return { movable, isOverdue: nowMs - (movableSinceMs ?? nowMs) > handOffMsMax };
  };
  const isSteppingAside = (): boolean => {
    const { movable, isOverdue } = leaving();
    if (movable.length === 0) return false;
    const { keeper, lease } = started();
    return stepsAside(keeper.servers(), movable, isOverdue && lease.arePermitsLost());
  };
  const overdueGuests = (): Server[] => {
    const { movable, isOverdue } = leaving();
    return isOverdue && !isSteppingAside() ? movable.filter(hasGuest) : [];
  };

  const serveMachines = (driver: Hypervisor): (() => Running) => {
    const departures = serveDepartures({ ...parts, hypervisor: driver, exclusively });
    serveEndEvacuated({ ...parts, hypervisor: driver, exclusively });
    serveTakeOver({ ...parts, capacity, exclusively, lease: { hold: () => started().lease.hold() } });
    const startOrder = openStartOrder({
      ...parts,
      hypervisor: driver,
      areHostsAwaited: parts.clusterStop.isOn,
    });
    selfCheck?.watch('permits', async () => running?.lease.checkPermits());
    selfCheck?.watch('hypervisor', async () => driver.checkPrograms?.());
    for (const [name, each] of driver.drivers ?? [['qemu', driver] as const]) {
      if (isRemote(name)) continue;
      const trial = async (): Promise<void> => {
        await each.tryStart?.();
        await parts.fabric?.check();
      };
      selfCheck?.watch('machines', trial, name);
      for (const [need, check] of Object.entries(each.optionalChecks ?? {}))
        selfCheck?.watch('hypervisor', check, need);
    }
    return () => {
      const lease = startLeaseHolder({ ...parts, hypervisor: driver, isSteppingAside }, parts.rpc.self, () =>
        keeper.lookAtAll(),
      );
      const keeper = startKeeper({
        ...parts,
        hypervisor: driver,
        lease,
        departures,
        startOrder,
        isSteppingAside,
      });
      const own = {
        ...parts,
        moves,
        servers: keeper.servers,
        damaged: keeper.damaged,
        isHung: keeper.isHung,
        whyDown: keeper.whyDown,
        frozenCount: lease.frozenCount,
      };
      const drain = startDrain({ ...own, hypervisor: driver });
      const findings = startFindings(own);
      const overdue = startOverdueHandOffs({ ...parts, hypervisor: driver, lease }, overdueGuests);
      return { lease, keeper, drain, overdue, movable: findings.movable, reporters: [findings, drain] };
    };
  };
  const startMachines = 'refusal' in hypervisor ? undefined : serveMachines(hypervisor);

  const keeper: Pick<Keeper, 'poke' | 'reconcile'> = {
    poke: (serverId) => running?.keeper.poke(serverId),
    reconcile: async (serverId) => running?.keeper.reconcile(serverId),
  };
  serveHostCalls({
    ...parts,
    capacity,
    host: 'refusal' in hypervisor ? hypervisor : { hypervisor, keeper },
  });

  // A host that has booted without a quorum has no reconciler yet.
  const guestsOf = (driver: Hypervisor): OwnGuests & { readonly hypervisor: Hypervisor } => ({
    hypervisor: driver,
    find: async (id) => running?.keeper.find(id),
    exclusively: (id, work) => (running ? running.keeper.exclusively(id, work) : work()),
    releaseDisks: (id) => releaseExports({ ...parts, hypervisor: driver }, id),
  });
  const guests = 'refusal' in hypervisor ? undefined : guestsOf(hypervisor);
  parts.clusterStop.serve(guests);

  return {
    moves,
    heldGuests: heldGuests({ ...parts, guests, wake: () => running?.keeper.lookAtAll() }),
    start() {
      failover ??= startFailover(parts);
      running ??= startMachines?.();
      parts.clusterStop.start();
    },
    buildElsewhere: (server, why) => buildElsewhere(parts, server, { why }),
    servers: () => running?.keeper.servers() ?? [],
    findings: () => [...(running?.reporters ?? []), failover].flatMap((part) => part?.findings() ?? []),
    async report() {
      if (startMachines) return started().drain.report();
      await parts.maintenance.refresh();
      return { goal: isInMaintenance() ? 'maintenance' : 'return', servers: [] };
    },
    async haltGuests(graceMs) {
      if ('refusal' in hypervisor) return;
      await haltMachines(hypervisor, { graceMs });
      await parts.leases.change(parts.rpc.self, (lease) =>
        isHeldBy(lease, parts.holder, hypervisor.guard.permits().term) ? renewed(lease, 0) : lease,
      );
    },
    async stop() {
      const stoppable = [
        parts.clusterStop,
        running?.lease,
        running?.keeper,
        running?.overdue,
        ...(running?.reporters ?? []),
        failover,
      ];
      await Promise.all(stoppable.map((part) => part?.stop()));
      if (!('refusal' in hypervisor)) await hypervisor.close();
    },
  };
};
