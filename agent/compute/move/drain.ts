/** A host that is draining moves its own servers away, one at a time: live if they run. Those with local disks stay. */

import { asShoalError } from '../../../proto/error.ts';
import { type CheckResult, hostFinding } from '../../../proto/finding.ts';
import { secondMs } from '../../../proto/units.ts';
import type { Reconciler } from '../../flow/port.ts';
import { startReconciler } from '../../flow/reconciler.ts';
import type { Members } from '../../membership/port.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { hasLocalDisks } from '../host/description.ts';
import type { Server } from '../records.ts';
import type { Moves } from './moves.ts';
import { isLeaving } from './transitions.ts';

const drainPeriodMs = 2 * secondMs;
/** Before a server that is still here is tried again. */
const retryAfterMs = 30 * secondMs;

interface DrainParts {
  readonly runtime: Runtime;
  readonly members: Members;
  readonly moves: Pick<Moves, 'live' | 'cold'>;
  servers(): readonly Server[];
}

export const startDrain = ({
  runtime,
  members,
  moves,
  servers,
}: DrainParts): Reconciler & { findings(): CheckResult[] } => {
  const attempts = new Map<string, { readonly atMs: number; readonly problem?: string }>();

  const reconcile = async (): Promise<void> => {
    if (members.get(members.self)?.state !== 'draining') return attempts.clear();
    if (servers().some(isLeaving)) return;
    const atMs = runtime.clock.monotonicMs();
    const server = servers().find(
      (each) =>
        !hasLocalDisks(each) &&
        each.taskState === null &&
        atMs - (attempts.get(each.id)?.atMs ?? -Infinity) > retryAfterMs,
    );
    if (!server) return;
    attempts.set(server.id, { atMs });
    const moving =
      server.vmState === 'stopped' ? moves.cold(server, { isFinal: true }) : moves.live(server, {});
    await moving.catch((error: unknown) =>
      attempts.set(server.id, { atMs, problem: asShoalError(error).message }),
    );
  };

  return {
    ...startReconciler({ runtime, reconcile }, { name: 'drain', periodMs: drainPeriodMs }),
    findings: () =>
      servers().flatMap(({ id }) => {
        const problem = attempts.get(id)?.problem;
        return problem
          ? hostFinding('SERVER_CANNOT_MOVE', `Cannot move server ${id} away: ${problem}`, {
              type: 'server',
              id,
            })
          : [];
      }),
  };
};
