/** Drills on this host: its share of the job and, on one host, the choice of the next server and what health shows. */
import { ShoalError } from '../../../proto/error.ts';
import type { CheckResult } from '../../../proto/finding.ts';
import { newHexId, newUuid } from '../../../proto/ids.ts';
import { drillResult } from '../../../proto/restore-result.ts';
import { minuteMs } from '../../../proto/units.ts';
import { type JobRules, openJobRunner, type Perform } from '../../flow/job-runner.ts';
import type { Api } from '../../http/frame.ts';
import type { Gossip } from '../../peer/port.ts';
import { type Reconciler, startReconciler } from '../../runtime/reconciler.ts';
import type { Tables } from '../../table/port.ts';
import { shardOf } from '../../table/transaction/keys.ts';
import { openTransactions } from '../../table/transaction/open-store.ts';
import { ownShards } from '../../table/transaction/own-shards.ts';
import type { Site } from '../site/open-site.ts';
import { drillServer } from './drill-server.ts';
import { type DrillParts, drillable } from './parts.ts';
import {
  type Drill,
  drillId,
  drills,
  type Job,
  jobId,
  jobs,
  newDrill,
  storeSchema,
  withOutcome,
} from './records.ts';
import { type Candidate, drillFindings, nextDrill } from './schedule.ts';
import { serveDrills } from './serve-drills.ts';

const changedTopic = 'backup.drills';

export interface Drills {
  findings(): CheckResult[];
  /** Makes the host that chooses look now. */
  refresh(): void;
  start(): void;
  stop(): Promise<void>;
}

export const openDrills = (
  given: Omit<DrillParts, 'store' | 'screens'> & {
    readonly tables: Tables;
    readonly gossip: Gossip;
    readonly http: Api;
    /** No guest starts at a site that hands over. */
    readonly site?: Pick<Site, 'whyNoBackups' | 'hasLeft'>;
  },
): Drills => {
  const { runtime, members, formats, tables, gossip } = given;
  let watcher: Reconciler | undefined;
  let findings: CheckResult[] = [];
  /** When this host first saw the present job, in monotonic time, so that a wrong date raises no alert. */
  let seen: { readonly restoreId: string; readonly sinceMs: number } | undefined;

  const refresh = (): void => {
    gossip.publish(changedTopic, null);
    watcher?.poke();
  };
  const announce = (endedIds: readonly string[]): void => {
    if (endedIds.length > 0) refresh();
  };
  const checkWritable = (): void => formats.require('backupDrills', 'run a drill');
  const store = openTransactions({ runtime, tables, checkWritable, announce }, storeSchema);
  const parts: DrillParts = {
    ...given,
    store,
    screens: tables.rows({ name: 'backup-drill-screen', wide: 6 }),
  };

  const rules: JobRules<Job> = {
    name: 'drill',
    jobs,
    queueOf: () => jobId,
    mayClaim: async () => true,
    async conclude(tx, _, outcome) {
      const job = await jobs.get(tx, jobId);
      if (outcome instanceof ShoalError)
        return void (await jobs.set(tx, jobId, job && { ...job, attempt: null }));
      await outcome(tx);
      await jobs.set(tx, jobId, undefined);
      tx.announce([jobId]);
    },
  };
  const perform: Perform<Job> = async (job, attemptId, signal) => {
    const outcome = await drillServer(parts, job, attemptId, signal);
    if (outcome.status !== 'postponed')
      parts.journal.append({
        requestId: null,
        actor: null,
        action: 'backup.drilled',
        target: job.serverId,
        outcome: outcome.status === 'failed' ? 'failed' : 'done',
        detail: {
          status: outcome.status,
          backup: outcome.backup,
          reason: outcome.reason,
          ...drillResult(outcome),
        },
      });
    const id = drillId(job);
    return async (tx) =>
      drills.set(tx, id, withOutcome((await drills.get(tx, id)) ?? newDrill(job), outcome));
  };
  const runner = openJobRunner({ runtime, members, store }, rules, perform);

  /** Another host may have begun, or even ended, a drill since this one was chosen. */
  const begin = ({ id, serverId, targetId, tryCount }: Drill): Promise<boolean> =>
    store.transact(jobId, async (tx) => {
      if ((await jobs.get(tx, jobId)) || ((await drills.get(tx, id))?.tryCount ?? 0) !== tryCount)
        return false;
      await jobs.set(tx, jobId, {
        id: jobId,
        task: { kind: 'server' },
        attempt: null,
        attemptCount: 0,
        serverId,
        targetId,
        restoreId: newUuid(),
        projectId: newHexId(),
        backup: null,
        outcome: null,
      });
      return true;
    });

  const forget = async ({ id, serverId, targetId }: Drill): Promise<void> => {
    await parts.screens.delete(serverId, targetId);
    await store.transact(id, (tx) => drills.set(tx, id, undefined));
  };

  const runningMs = ({ restoreId }: Job): number => {
    const nowMs = runtime.clock.monotonicMs();
    if (seen?.restoreId !== restoreId) seen = { restoreId, sinceMs: nowMs };
    return nowMs - seen.sinceMs;
  };

  const reconcile = async (): Promise<void> => {
    if (!formats.has('backupDrills') || !ownShards(members).includes(shardOf(jobId))) {
      findings = [];
      return;
    }
    // First, so that a record without a server or a target is of one that is gone.
    const stored = new Map((await drills.all(store.reader())).map((drill) => [drill.id, drill]));
    const targets = await parts.targets.list();
    // A cluster without drills does not pay for reading all servers and watching the job.
    const isUsed = stored.size > 0 || targets.some(({ drillEveryMs }) => drillEveryMs);
    const job = await jobs.get(store.reader(), jobId);
    if (isUsed || job) runner.start();
    const candidates = (isUsed ? await drillable(parts, parts.servers.walk()) : []).flatMap((server) =>
      targets.map((target): Candidate => {
        const fresh = newDrill({ serverId: server.id, targetId: target.id });
        return {
          drill: stored.get(fresh.id) ?? fresh,
          target,
          serverName: server.name,
          runningMs: job && drillId(job) === fresh.id ? runningMs(job) : 0,
        };
      }),
    );
    findings = drillFindings(candidates);
    const next = nextDrill(candidates, runtime.clock.wallMs());
    if (next && !given.site?.whyNoBackups() && (await begin(next))) runner.launch(jobId);
    for (const { drill } of candidates) stored.delete(drill.id);
    for (const drill of stored.values()) await forget(drill);
  };

  gossip.subscribe(changedTopic, () => watcher?.poke());
  serveDrills(parts, given.http, refresh);

  return {
    refresh,
    // No drill could end them at a site that has left.
    findings: () => (given.site?.hasLeft() ? [] : findings),
    start() {
      watcher ??= startReconciler({ runtime, reconcile }, { name: 'backup drills', periodMs: minuteMs });
    },
    async stop() {
      await watcher?.stop();
      await runner.stop();
    },
  };
};
