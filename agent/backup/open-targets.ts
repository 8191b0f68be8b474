/**
 * Opens the targets with their API and their upkeep. The reachable host with the lowest id reports damaged backups to health,
 * and deletes the rows of removed targets.
 */
import { type CheckResult, clusterFinding } from '../../proto/finding.ts';
import type { HostId } from '../../proto/ids.ts';
import { secondMs } from '../../proto/units.ts';
import type { Api } from '../http/frame.ts';
import type { Formats } from '../membership/formats.ts';
import type { Members } from '../membership/port.ts';
import type { Rpc } from '../peer/port.ts';
import type { OwnRoster } from '../peer/roster/roster.ts';
import type { Runtime } from '../runtime/ports.ts';
import { type Reconciler, startReconciler } from '../runtime/reconciler.ts';
import type { Tables } from '../table/port.ts';
import { openArchives } from './archives.ts';
import { openChecks } from './checks.ts';
import { pauseExposed } from './exposed-targets.ts';
import type { Archives, Targets } from './port.ts';
import { openProbe } from './probe-target.ts';
import { serveTargets } from './serve-targets.ts';
import { openTargets } from './targets.ts';
import { openVerifier } from './verify.ts';

const lookMethod = 'backup.look-at-checks';
const lookMs = 15 * secondMs;

export interface BackupTargets {
  readonly targets: Targets;
  readonly archives: Archives;
  /** Call it before new keys are drawn. */
  pauseExposed(): Promise<void>;
  findings(): CheckResult[];
  start(): void;
  stop(): Promise<unknown>;
}

export const openBackupTargets = (parts: {
  readonly runtime: Runtime;
  readonly tables: Tables;
  readonly rpc: Rpc;
  readonly members: Members;
  readonly roster: Pick<OwnRoster, 'tale' | 'position'>;
  readonly formats: Pick<Formats, 'require' | 'level'>;
  readonly http: Api;
  readonly clusterId: string;
  readonly directory: string;
  readonly stopping: AbortSignal;
}): BackupTargets => {
  const { runtime, tables, rpc, members, formats } = parts;
  const reporter = (): HostId =>
    members
      .list()
      .map(({ hostId }) => hostId)
      .filter(members.isReachable)
      .sort()[0] ?? members.self;
  /** If this fails, health is late by one look. */
  const tellReporter = (): Promise<unknown> => rpc.request(reporter(), lookMethod, null).catch(() => {});

  const targets = openTargets(tables);
  const checks = openChecks(tables, tellReporter);
  const archives = openArchives({ ...parts, targets, checks });
  const verifier = openVerifier({ ...parts, archives, checks });
  serveTargets({
    ...parts,
    targets,
    checks,
    archives,
    verifier,
    probe: openProbe(parts),
    targetRemoved: tellReporter,
  });

  let findings: CheckResult[] = [];
  let removedIds: string[] = [];
  const look = async (): Promise<null> => {
    const isReporter = formats.level() >= 7 && reporter() === members.self;
    // Checks first: a target that is added in between must not pass for a removed one.
    const all = isReporter ? await checks.all() : new Map<string, never>();
    const live = all.size > 0 ? await targets.list() : [];
    removedIds = [...all.keys()].filter((id) => !live.some((target) => target.id === id));
    findings = live.flatMap(({ id, name }) => {
      const damage = all.get(id)?.damage;
      const text = `Backup ${damage?.backupId} at the target "${name}" is damaged. ${damage?.error}`;
      return damage ? [clusterFinding('BACKUP_DAMAGED', text, { type: 'backup-target', id, name })] : [];
    });
    return null;
  };
  rpc.handle(lookMethod, look);

  const reconcile = async (signal: AbortSignal): Promise<void> => {
    await look();
    for (const id of removedIds) await archives.forget(id, signal);
  };
  let upkeep: Reconciler | undefined;

  return {
    targets,
    archives,
    pauseExposed: () => pauseExposed(targets, parts.roster),
    findings: () => findings,
    start() {
      upkeep = startReconciler({ runtime, reconcile }, { name: 'backup targets', periodMs: lookMs });
    },
    stop: () => Promise.all([upkeep?.stop(), verifier.stopped()]),
  };
};
