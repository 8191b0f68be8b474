/** Restoring one server, volume, bucket or project from a backup into the running cluster. */
import { type Static, Type } from 'typebox';
import { route } from '../route.ts';

const Text = Type.Union([Type.String(), Type.Null()]);
const Name = Type.Optional(Type.String({ minLength: 1, maxLength: 256 }));

export const ItemKind = Type.Enum(['server', 'volume', 'bucket']);
const RestoreKind = Type.Enum(['server', 'volume', 'bucket', 'project']);
export type RestoreKind = Static<typeof RestoreKind>;

/** Where to look. `target`, `cluster` and another project than the caller's are for admins. */
const choice = { backup: Name, target: Name, cluster: Name, project: Name };
export const BackupChoice = Type.Object(choice);
export type BackupChoice = Static<typeof BackupChoice>;

const NewRestore = Type.Object(
  {
    ...choice,
    kind: RestoreKind,
    /** Its name or id in the backup. */
    name: Type.String({ minLength: 1, maxLength: 256 }),
    /** The new name. With it, the original may still exist. */
    as: Type.Optional(Type.String({ minLength: 1, maxLength: 255 })),
    /** For admins: the project that gets it. Default: the one that had it. */
    into: Name,
    /** For a server or a project: start no server. Default: those start that were running. */
    stopped: Type.Optional(Type.Boolean()),
    /** For a server or a project: the guest gets a new instance id, and not the original's user data. */
    newInstance: Type.Optional(Type.Boolean()),
  },
  { additionalProperties: false },
);
export type NewRestore = Static<typeof NewRestore>;

const NewFork = Type.Object(
  {
    /** By name or id. Members fork the project of their token. */
    project: Type.String({ minLength: 1, maxLength: 256 }),
    /** The new project's name. */
    as: Type.String({ minLength: 1, maxLength: 64 }),
    /** A time, by default in UTC, or an age such as "10m ago". Default: now. */
    at: Type.Optional(Type.String({ maxLength: 100 })),
  },
  { additionalProperties: false },
);
export type NewFork = Static<typeof NewFork>;

const Lines = Type.Array(Type.String());

/** See `proto/copy-result.ts`. */
export const CopyResult = Type.Object({
  isComplete: Type.Boolean(),
  whole: Type.Record(Type.String(), Type.Number()),
  missing: Lines,
  changed: Lines,
  access: Lines,
});

/** An agent before 0.12.0 gives none. */
export const Result = Type.Optional(CopyResult);

const BackupContents = Type.Object({
  /** All that the caller may restore from, newest first. `isComplete` is for the project, if there is one. */
  backups: Type.Array(
    Type.Object({ id: Type.String(), startedAtMs: Type.Number(), isComplete: Type.Optional(Type.Boolean()) }),
  ),
  /** The one that `items` are of. */
  backup: Text,
  items: Type.Array(
    Type.Object({ kind: ItemKind, id: Type.String(), name: Type.String(), projectId: Type.String() }),
  ),
  warnings: Type.Array(Type.String()),
  result: Result,
});

const RestoredItem = Type.Object({
  /** Such as `server` or `security group`. */
  kind: Type.String(),
  /** As in the backup. */
  id: Type.String(),
  name: Type.String(),
  /** exists: the project has it or a restored copy of it. omitted: it cannot be restored from this backup. */
  status: Type.Enum(['restored', 'exists', 'omitted', 'failed']),
  newId: Text,
  /** What was changed or left out, or why it failed. */
  notes: Type.Array(Type.String()),
});
export type RestoredItem = Static<typeof RestoredItem>;

const ShownRestore = Type.Object({
  id: Type.String(),
  kind: RestoreKind,
  name: Type.String(),
  as: Text,
  /** It makes a new sealed project with this purpose, such as `fork`. */
  sealedAs: Type.Optional(Type.String()),
  /** The project that gets it. */
  projectId: Type.String(),
  /** Empty for a fork that reads no backup. */
  backup: Type.String(),
  backupAtMs: Type.Number(),
  /** incomplete: something is missing, because it has failed or the backup lacks it. */
  status: Type.Enum(['queued', 'running', 'succeeded', 'incomplete', 'failed', 'cancelled']),
  startedAtMs: Type.Number(),
  endedAtMs: Type.Union([Type.Number(), Type.Null()]),
  /** While it runs: what it works on, and how far that is. */
  progress: Type.Union([
    Type.Object({
      step: Type.String(),
      doneBytes: Type.Number(),
      totalBytes: Type.Number(),
      waitingFor: Text,
    }),
    Type.Null(),
  ]),
  error: Type.Union([Type.Object({ code: Type.String(), message: Type.String() }), Type.Null()]),
  warnings: Type.Array(Type.String()),
  /** Not in lists. */
  items: Type.Optional(Type.Array(RestoredItem)),
  result: Result,
});
export type ShownRestore = Static<typeof ShownRestore>;

const One = Type.Object({ restore: ShownRestore });

/** The handlers check the roles, because an admin's token may have no project. */
export const backupRestoreRoutes = {
  listBackupContents: route({
    api: 'cluster',
    name: 'listBackupContents',
    method: 'GET',
    path: '/v1/backup-contents',
    policy: 'token',
    query: {
      ...choice,
      server: Type.String({ description: 'An id. Only the backups that hold this server.' }),
    },
    answer: BackupContents,
    status: 200,
  }),
  /** Joins an equal restore that has not ended, so it is safe to repeat. */
  startRestore: route({
    api: 'cluster',
    name: 'startRestore',
    method: 'POST',
    path: '/v1/restores',
    policy: 'token',
    body: NewRestore,
    answer: One,
    status: 202,
  }),
  /** A fork is a restore, which is listed in the original project. It joins an equal one that has not ended. */
  forkProject: route({
    api: 'cluster',
    name: 'forkProject',
    method: 'POST',
    path: '/v1/forks',
    policy: 'token',
    body: NewFork,
    answer: One,
    status: 202,
  }),
  /** Newest first. An admin gets those of all projects. */
  listRestores: route({
    api: 'cluster',
    name: 'listRestores',
    method: 'GET',
    path: '/v1/restores',
    policy: 'token',
    answer: Type.Object({ restores: Type.Array(ShownRestore) }),
    status: 200,
  }),
  showRestore: route({
    api: 'cluster',
    name: 'showRestore',
    method: 'GET',
    path: '/v1/restores/:id',
    policy: 'token',
    answer: One,
    status: 200,
  }),
  /** What is complete by then stays. */
  cancelRestore: route({
    api: 'cluster',
    name: 'cancelRestore',
    method: 'POST',
    path: '/v1/restores/:id/cancel',
    policy: 'token',
    answer: One,
    status: 202,
  }),
} as const;
