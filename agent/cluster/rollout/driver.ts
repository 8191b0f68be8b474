/** The job of a rollout: asks all hosts, decides with `advance`, and stores the result, until no host has work left. */
import { isDeepStrictEqual } from 'node:util';
import { asShoalError } from '../../../proto/error.ts';
import { type Finding, rollsBack } from '../../../proto/finding.ts';
import type { HostId } from '../../../proto/ids.ts';
import type { Health } from '../../../proto/rest/cluster/upkeep.ts';
import type { ContentStore } from '../../chunk/port.ts';
import type { JobRules, Perform } from '../../flow/job-runner.ts';
import type { Member } from '../../membership/port.ts';
import type { Rpc } from '../../peer/port.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { reportUnexpected } from '../../runtime/unexpected.ts';
import { shardOf } from '../../table/transaction/keys.ts';
import type { Store } from '../../table/transaction/port.ts';
import { beginMaintenance, type MaintenanceParts, movesOf, whyUnwell } from '../host-maintenance.ts';
import { advance, type HostSight, type Sight } from './advance.ts';
import { askTimeoutMs, restartMsMax, roundMs, roundMsPerHost } from './limits.ts';
import {
  idleMarkOf,
  jobs,
  needsJob,
  only,
  type Report,
  type RolloutJob,
  type RolloutRecord,
  rollouts,
  type Step,
} from './record.ts';

export interface DriverParts extends MaintenanceParts {
  readonly runtime: Runtime;
  readonly rpc: Rpc;
  readonly store: Store;
  readonly content: Pick<ContentStore, 'release'>;
}

export const lookMethod = 'cluster.rollout';

const faultsOf = ({ hostId, vitals }: Member, findings: readonly Finding[]): Map<string, string> => {
  const own = findings.filter(
    (found) => rollsBack(found) && (found.subject.hostId ?? found.subject.id) === hostId,
  );
  const faults = new Map(own.map(({ code, text }) => [code, text]));
  return vitals?.computeRefusal ? faults.set('compute', vitals.computeRefusal) : faults;
};

/** Why no host should restart now. `looks` is for `whyUnwell`. */
export const hazardOf = async (parts: MaintenanceParts, looks: number): Promise<string | undefined> => {
  const held = parts.maintenance.current();
  return held
    ? `${parts.members.get(held.hostId)?.name} is in maintenance`
    : whyUnwell(parts, undefined, looks);
};

export const jobRules: JobRules<RolloutJob> = {
  name: 'rollout',
  jobs: {
    ...jobs,
    // One read in the whole cluster, in place of a list of every shard.
    async all(reader, shards = []) {
      const job = shards.includes(shardOf(only)) ? await jobs.get(reader, only) : undefined;
      return job ? [job] : [];
    },
  },
  queueOf: () => only,
  mayClaim: async () => true,
  async conclude(tx, job, outcome) {
    const rollout = await rollouts.get(tx, only);
    // An undo may have come since the attempt ended.
    const isDone = typeof outcome === 'function' && !(rollout && needsJob(rollout));
    await jobs.set(tx, only, isDone ? undefined : { ...job, attempt: null });
  },
};

export const driveRollout =
  (parts: DriverParts): Perform<RolloutJob> =>
  async ({ task }, _attemptId, signal) => {
    const { runtime, rpc, members, store, maintenance } = parts;
    const restartingSinceMs = new Map<HostId, number>();

    const ask = async (hostId: HostId, idleMark: string | null = null): Promise<Report | undefined> => {
      if (!members.isReachable(hostId)) return undefined;
      const answer = rpc.request(hostId, lookMethod, idleMark, { timeoutMs: askTimeoutMs, signal });
      // A host that is still starting answers null.
      return ((await answer.catch(
        reportUnexpected(runtime, 'ask a host about the rollout', 'NOT_IMPLEMENTED'),
      )) ?? undefined) as Report | undefined;
    };

    /** Begins or ends the maintenance that the step needs. */
    const tend = async (member: Member, step: Step | undefined): Promise<HostSight['moves']> => {
      if (step !== 'vacating' && step !== 'finishing') return undefined;
      const isHeld = (await maintenance.refresh())?.hostId === member.hostId;
      if (step === 'vacating' && !isHeld) await beginMaintenance(parts, member, 'shoal host reboot');
      if (step === 'finishing' && isHeld) await maintenance.end(member.hostId);
      return movesOf(parts, member.hostId);
    };

    const see = async (rollout: RolloutRecord, health: Health): Promise<Sight> => {
      const { kind, hosts: turns } = rollout;
      const nowMs = runtime.clock.monotonicMs();
      const seeHost = async (member: Member): Promise<HostSight> => {
        const { hostId, name } = member;
        const step = turns.find((turn) => turn.hostId === hostId)?.step;
        if (step !== 'restarting' || !restartingSinceMs.has(hostId)) restartingSinceMs.set(hostId, nowMs);
        return {
          hostId,
          name,
          moves:
            kind === 'reboot'
              ? await tend(member, step).catch((error) => asShoalError(error).message)
              : undefined,
          report: await ask(hostId, hostId === members.self ? null : idleMarkOf(rollout, hostId)),
          faults: faultsOf(member, health.details ?? []),
          isOverdue: nowMs - (restartingSinceMs.get(hostId) ?? nowMs) > restartMsMax,
        };
      };
      // This host goes last, so that the job moves only once.
      const isSelf = ({ hostId }: Member): number => Number(hostId === members.self);
      const order = members.list().toSorted((a, b) => isSelf(a) - isSelf(b) || a.name.localeCompare(b.name));
      return {
        hosts: await Promise.all(order.map(seeHost)),
        hazard: await hazardOf({ ...parts, askHealth: async () => health }, 1),
        quorums: parts.quorums,
      };
    };

    /** False once nothing is left to do. */
    const round = async (): Promise<boolean> => {
      const seen = await rollouts.get(store.reader(), only);
      if (!seen || !needsJob(seen)) return false;
      const health = await parts.askHealth();
      // A host that rebooted now would stay on, and an installation would lose its power.
      if (health.details?.some(({ code }) => code === 'CLUSTER_STOPPING')) return true;
      const next = advance(seen, await see(seen, health));
      signal.throwIfAborted();
      if (!isDeepStrictEqual(next, seen))
        await store.transact(only, async (tx) => {
          // An operator or another driver may have been faster, and the reports are about the old record.
          if (isDeepStrictEqual(await rollouts.get(tx, only), seen)) await rollouts.set(tx, only, next);
        });
      return true;
    };
    const retry = (error: unknown): boolean => {
      if (!signal.aborted) runtime.log.warn('a round of the rollout failed', { error });
      return true;
    };

    while (await round().catch(retry))
      await runtime.timers.sleep(Math.max(roundMs, members.list().length * roundMsPerHost), signal);
    await Promise.all(members.list().map(({ hostId }) => ask(hostId)));
    if (task.package) await parts.content.release(task.package.content, task.package.user);
    return async () => {};
  };
