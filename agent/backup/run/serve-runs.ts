/** The operator API for backup runs. */
import { backupRunRoutes, type ShownRun, type TargetRuns } from '../../../proto/rest/cluster/backup-run.ts';
import type { Api } from '../../http/frame.ts';
import type { Formats } from '../../membership/formats.ts';
import type { Runtime } from '../../runtime/ports.ts';
import type { Store } from '../../table/transaction/port.ts';
import type { Target, Targets } from '../port.ts';
import { formatLevel } from './limits.ts';
import { newState, requestRun, stopRun } from './phases.ts';
import { type Job, openJobsOf, type Run, states } from './records.ts';
import { nextRunAtMs } from './schedule.ts';

const runView = (run: Run, open: readonly Job[] = []): ShownRun => ({
  id: run.id,
  status: run.endedAtMs === null ? 'running' : run.status,
  phase: run.endedAtMs === null ? run.phase : null,
  isScheduled: run.isScheduled,
  startedAtMs: run.startedAtMs,
  endedAtMs: run.endedAtMs,
  itemCount: Math.max(run.unitCount, run.unitsDone),
  itemsDone: run.unitsDone,
  sentBytes: open.reduce((sum, job) => sum + job.sentBytes, run.sentBytes),
  waitingFor: open.find(({ failing }) => failing)?.failing?.message ?? null,
  error: run.error,
  problems: run.problemCount > 0 ? run.problems.map(({ text }) => text) : [],
  problemCount: run.problemCount,
  notes: [...run.notes],
});

export const serveRuns = (parts: {
  readonly runtime: Runtime;
  readonly http: Api;
  readonly formats: Formats;
  readonly store: Store;
  readonly targets: Targets;
}): void => {
  const { runtime, http, formats, store, targets } = parts;

  /** Throws NOT_FOUND if there is none. */
  const chosen = async (name: string | undefined): Promise<Target[]> => {
    formats.require(formatLevel, 'run a backup');
    const all = name === undefined ? await targets.list() : [];
    return all.length > 0 ? all : [await targets.choose(name)];
  };

  const targetView = async (target: Target): Promise<TargetRuns> => {
    const reader = store.reader();
    const state = (await states.get(reader, target.id)) ?? newState(target);
    const current = state.current ? [runView(state.current, await openJobsOf(reader, state.current))] : [];
    return {
      target: target.name,
      isPaused: target.isPaused,
      lastSuccessAtMs: state.lastSuccess?.startedAtMs ?? null,
      nextAtMs: nextRunAtMs(target, state, runtime.clock.wallMs()),
      queuedId: state.queuedId,
      runs: [...current, ...state.ended.map((run) => runView(run))],
    };
  };

  http.serve(backupRunRoutes.listBackupRuns, async () => {
    const all = formats.level() < formatLevel ? [] : await targets.list();
    return { body: { targets: await Promise.all(all.map(targetView)) } };
  });

  http.serve(backupRunRoutes.startBackupRuns, async ({ body, record }) => {
    const runs = [];
    for (const target of await chosen(body.target)) {
      const id = await store.transact(target.id, async (tx) => {
        const state = (await states.get(tx, target.id)) ?? newState(target);
        return state.isRemoved ? undefined : requestRun(tx, state, false);
      });
      if (id === undefined) continue;
      record('backup.start', target.name, { backup: id });
      runs.push({ target: target.name, id });
    }
    return { body: { runs } };
  });

  http.serve(backupRunRoutes.cancelBackupRuns, async ({ body, record }) => {
    const runs = [];
    for (const target of await chosen(body.target)) {
      const ids = await store.transact(target.id, async (tx) => {
        const state = await states.get(tx, target.id);
        if (!state?.current || state.isRemoved) return [];
        await stopRun(tx, { ...state, queuedId: null }, state.current, null);
        return [state.current.id, ...(state.queuedId ? [state.queuedId] : [])];
      });
      for (const id of ids) record('backup.cancel', target.name, { backup: id });
      runs.push(...ids.map((id) => ({ target: target.name, id })));
    }
    return { body: { runs } };
  });
};
