/** Backup runs: starting one, following it and cancelling it. */
import { type Static, Type } from 'typebox';
import { route } from '../route.ts';

const Time = Type.Union([Type.Number(), Type.Null()]);
const Text = Type.Union([Type.String(), Type.Null()]);

/** incomplete: there is a backup, but it lacks what `problems` names. */
const RunStatus = Type.Enum(['running', 'succeeded', 'incomplete', 'failed', 'cancelled']);
export type RunStatus = Static<typeof RunStatus>;
const RunPhase = Type.Enum(['plan', 'capture', 'records', 'send', 'commit', 'cleanup']);
export type RunPhase = Static<typeof RunPhase>;

const ShownRun = Type.Object({
  /** Also the id of its backup. */
  id: Type.String(),
  status: RunStatus,
  /** Null once it has ended. Until then its status is `running`. */
  phase: Type.Union([RunPhase, Type.Null()]),
  isScheduled: Type.Boolean(),
  startedAtMs: Type.Number(),
  endedAtMs: Time,
  /** Servers, volumes and buckets, and one for the cloud's records. */
  itemCount: Type.Number(),
  itemsDone: Type.Number(),
  sentBytes: Type.Number(),
  /** Why a part of the work is being retried. */
  waitingFor: Text,
  error: Type.Union([Type.Object({ code: Type.String(), message: Type.String() }), Type.Null()]),
  /** The first few of `problemCount`. */
  problems: Type.Array(Type.String()),
  problemCount: Type.Number(),
  /** What the target's settings leave out of the backup, and why space at the target was not given back. */
  notes: Type.Array(Type.String()),
});
export type ShownRun = Static<typeof ShownRun>;

const ShownPrune = Type.Object({
  id: Type.String(),
  endedAtMs: Time,
  removedBackups: Type.Number(),
  removedObjects: Type.Number(),
  freedBytes: Type.Number(),
  /** Why space was not given back. */
  notes: Type.Array(Type.String()),
});
export type ShownPrune = Static<typeof ShownPrune>;

const TargetRuns = Type.Object({
  target: Type.String(),
  isPaused: Type.Boolean(),
  /** When the last complete backup was started. */
  lastSuccessAtMs: Time,
  nextAtMs: Time,
  /** A run that waits for the first of `runs` to end. */
  queuedId: Text,
  /** The last few, newest first. */
  runs: Type.Array(ShownRun),
  /** The last one that was asked for. */
  prune: Type.Optional(ShownPrune),
});
export type TargetRuns = Static<typeof TargetRuns>;

/** Without a name: all targets. */
const Choice = Type.Object(
  { target: Type.Optional(Type.String({ maxLength: 256 })) },
  { additionalProperties: false },
);
const RunIds = Type.Object({ runs: Type.Array(Type.Object({ target: Type.String(), id: Type.String() })) });

export const backupRunRoutes = {
  listBackupRuns: route({
    api: 'cluster',
    name: 'listBackupRuns',
    method: 'GET',
    path: '/v1/backup-runs',
    policy: 'admin',
    answer: Type.Object({ targets: Type.Array(TargetRuns) }),
    status: 200,
  }),
  /** Joins a run that was asked for and is under way, so it is safe to repeat. Otherwise it queues one. */
  startBackupRuns: route({
    api: 'cluster',
    name: 'startBackupRuns',
    method: 'POST',
    path: '/v1/backup-runs',
    policy: 'admin',
    body: Choice,
    answer: RunIds,
    status: 202,
  }),
  /** Applies the retention without making a backup. Joins a prune that is under way. */
  pruneBackups: route({
    api: 'cluster',
    name: 'pruneBackups',
    method: 'POST',
    path: '/v1/backup-runs/prune',
    policy: 'admin',
    body: Type.Object(
      {
        ...Choice.properties,
        /** Missing or damaged backups of one target, which are given up. */
        forgetIds: Type.Optional(Type.Array(Type.String({ minLength: 1, maxLength: 64 }), { maxItems: 100 })),
      },
      { additionalProperties: false },
    ),
    answer: RunIds,
    status: 202,
  }),
  /** Answer: the runs that were under way or queued. */
  cancelBackupRuns: route({
    api: 'cluster',
    name: 'cancelBackupRuns',
    method: 'POST',
    path: '/v1/backup-runs/cancel',
    policy: 'admin',
    body: Choice,
    answer: RunIds,
    status: 202,
  }),
} as const;
