/** What every step of the start-up gets: the data directory, its settings, and hooks for shutdown and health. */

import { type CheckResult, hostFinding } from '../../proto/finding.ts';
import { hideKnownSecretsIn } from '../base/known-secrets.ts';
import { type DeletionEvents, deletionEvents } from '../cluster/deletion-events.ts';
import { type ClusterClock, clusterClock } from '../membership/clock/cluster-clock.ts';
import type { Runtime } from '../runtime/ports.ts';
import { type HostConfig, readConfig } from './host-config.ts';
import type { Machine, World } from './machine.ts';

export interface AgentContext {
  readonly runtime: Runtime & { readonly clock: ClusterClock };
  readonly machine: Machine;
  readonly deletions: DeletionEvents;
  readonly directory: string;
  /** The settings as they were when the agent started. */
  readonly config: HostConfig;
  /** Aborts when the agent stops. */
  readonly stopping: AbortSignal;
  /** Registers how to close a part. The part that was opened last closes first. */
  closing(part: string, close: () => unknown): void;
  /**
   * Adds a health check of this host. It returns one `hostFinding` or `clusterFinding` per problem, without I/O.
   * `shoal health` on any host shows them and is not green.
   */
  addHealthCheck(check: () => readonly CheckResult[]): void;
  /** What the health checks report now. */
  findings(): CheckResult[];
}

/** One check that throws must not hide the findings of the others. */
export const runCheck = (check: () => readonly CheckResult[]): readonly CheckResult[] => {
  try {
    return check();
  } catch (error) {
    return [hostFinding('CHECK_FAILED', `one of its health checks fails: ${error}`)];
  }
};

export const openContext = (
  { runtime, machine, directory, stopping }: Pick<AgentContext, 'directory' | 'stopping'> & World,
  parts: AsyncDisposableStack,
): AgentContext => {
  const checks: (() => readonly CheckResult[])[] = [];
  const deletions = deletionEvents(runtime.timers);
  return {
    runtime: { ...runtime, clock: clusterClock(runtime.clock), onDeleted: deletions.note },
    machine,
    deletions,
    directory,
    stopping,
    config: readConfig(directory, machine.files),
    closing: (part, close) =>
      parts.defer(async () => {
        const start = runtime.clock.monotonicMs();
        await close();
        runtime.log.debug('closed', { part, ms: Math.round(runtime.clock.monotonicMs() - start) });
      }),
    addHealthCheck: (check) => void checks.push(check),
    findings: () => hideKnownSecretsIn(checks.flatMap(runCheck)),
  };
};
