/** Backup targets, the backups at them, and reading one back. No answer has a secret. */
import { type Static, Type } from 'typebox';
import { certificates, secret } from '../../secret.ts';
import { dayMs, hourMs, KiB, MiB, minuteMs, secondMs } from '../../units.ts';
import { route } from '../route.ts';
import { Result } from './backup-restore.ts';

const strict = { additionalProperties: false } as const;
const count = (minimum: number) => Type.Integer({ minimum, maximum: 1_000 });
const text = (maxLength: number) => Type.String({ minLength: 1, maxLength });
const targetSecret = secret(
  'Backup credentials and recovery keys',
  'Step 3. The intruder could read the old backups, and change or delete them unless Object Lock prevented it',
);
const token = (maxLength: number, more = {}) => Type.String({ pattern: '^[!-~]+$', maxLength, ...more });

/** How many backups stay: the newest ones, and the newest of each day, week and month that has one, in UTC. */
const Retention = Type.Object(
  { last: count(1), daily: count(0), weekly: count(0), monthly: count(0) },
  strict,
);
export type Retention = Static<typeof Retention>;

export const timeOfDayPattern = /^([01]\d|2[0-3]):[0-5]\d$/;
const fixedTime = {
  /** `HH:MM`. null: the interval counts from the start of the last run. */
  timeOfDay: Type.Optional(Type.Union([Type.String({ pattern: timeOfDayPattern.source }), Type.Null()])),
  /** Such as `Europe/Berlin`. Default: UTC. */
  timeZone: Type.Optional(text(64)),
};

const shownSettings = {
  /** null: only on request. */
  everyMs: Type.Union([Type.Integer({ minimum: minuteMs, maximum: 366 * dayMs }), Type.Null()]),
  /** All data is read back within this time. null: only on request. Older agents send none. */
  verifyEveryMs: Type.Optional(
    Type.Union([Type.Integer({ minimum: minuteMs, maximum: 366 * dayMs }), Type.Null()]),
  ),
  /** Each server is booted from its backup this often. null: only on request. Older agents send none of these three. */
  drillEveryMs: Type.Optional(
    Type.Union([Type.Integer({ minimum: minuteMs, maximum: 366 * dayMs }), Type.Null()]),
  ),
  /** A server with more memory is not drilled. null: no limit. */
  drillMemoryBytes: Type.Optional(Type.Union([Type.Integer({ minimum: MiB }), Type.Null()])),
  /** The time that a drill gives a guest to answer. */
  drillTimeoutMs: Type.Optional(Type.Integer({ minimum: 10 * secondMs, maximum: hourMs })),
  /** For all hosts together. null: no limit. */
  bytesPerSecond: Type.Union([Type.Integer({ minimum: 64 * KiB }), Type.Null()]),
  /** `PROJECT_ID/BUCKET`, `PROJECT_ID/*`, `BUCKET` or `*`. */
  buckets: Type.Array(text(400), { maxItems: 1_000 }),
  isPaused: Type.Boolean(),
};
const server = { endpoint: text(1_024), region: Type.String({ pattern: '^[\\w.-]{1,64}$' }) };

const TargetChanges = Type.Partial(
  Type.Object({
    ...shownSettings,
    ...server,
    ...fixedTime,
    retention: Type.Partial(Retention, strict),
    caCertificate: Type.String({ minLength: 1, maxLength: 64 * KiB, ...certificates }),
    credentials: Type.Object(
      {
        accessKeyId: token(256),
        secretAccessKey: token(1_024, targetSecret),
        sessionToken: Type.Optional(token(8 * KiB, targetSecret)),
      },
      strict,
    ),
  }),
  strict,
);
export type TargetChanges = Static<typeof TargetChanges>;

const recoveryKey = Type.String({ pattern: '^[0-9a-f]{64}$', ...targetSecret });
const { endpoint, region, credentials, caCertificate } = TargetChanges.properties;
export const TargetAccess = Type.Object(
  { url: text(700), key: recoveryKey, endpoint, region, credentials, caCertificate },
  strict,
);

export const ShownTarget = Type.Object({
  name: Type.String(),
  url: Type.String(),
  ...Type.Partial(Type.Object(server)).properties,
  ...shownSettings,
  ...fixedTime,
  retention: Retention,
  /** It serves only to verify and restore. */
  isReadOnly: Type.Optional(Type.Boolean()),
  createdAtMs: Type.Number(),
  /** Removed hosts that know the recovery key. After a key rotation, no backup is made until the target is resumed. */
  exposedTo: Type.Optional(Type.Array(Type.String())),
});
export type ShownTarget = Static<typeof ShownTarget>;

const Verification = Type.Object({
  id: Type.String(),
  target: Type.String(),
  clusterId: Type.String(),
  backupId: Type.String(),
  /** failed: it could not be finished, which says nothing about the backup. */
  state: Type.Enum(['running', 'intact', 'damaged', 'failed']),
  startedAtMs: Type.Number(),
  endedAtMs: Type.Union([Type.Number(), Type.Null()]),
  readBytes: Type.Number(),
  totalBytes: Type.Union([Type.Number(), Type.Null()]),
  damagedObjects: Type.Integer(),
  /** The first few. */
  errors: Type.Array(Type.String()),
  /** Once it has ended. An intact backup may still lack what it could not capture. */
  result: Result,
});
export type Verification = Static<typeof Verification>;

const ShownBackup = Type.Object({
  id: Type.String(),
  clusterId: Type.String(),
  clusterName: Type.String(),
  isOwn: Type.Boolean(),
  isDrill: Type.Boolean(),
  isPinned: Type.Boolean(),
  release: Type.String(),
  startedAtMs: Type.Number(),
  endedAtMs: Type.Number(),
  totalBytes: Type.Union([Type.Number(), Type.Null()]),
  sentBytes: Type.Union([Type.Number(), Type.Null()]),
  warnings: Type.Array(Type.String()),
  state: Type.Enum(['unverified', 'intact', 'damaged']),
});

const admin = { api: 'cluster', policy: 'admin' } as const;
const targets = '/v1/backup/targets';
const oneTarget = Type.Object({ target: ShownTarget });
const checkedTarget = Type.Object({ target: ShownTarget, warnings: Type.Array(Type.String()) });
const oneVerification = Type.Object({ verification: Verification });

export const backupTargetRoutes = {
  addBackupTarget: route({
    ...admin,
    name: 'addBackupTarget',
    method: 'POST',
    path: targets,
    body: Type.Object(
      {
        name: text(64),
        url: text(700),
        /** The recovery key. */
        key: recoveryKey,
        ...TargetChanges.properties,
      },
      strict,
    ),
    answer: checkedTarget,
    status: 201,
  }),
  listBackupTargets: route({
    ...admin,
    name: 'listBackupTargets',
    method: 'GET',
    path: targets,
    answer: Type.Object({ targets: Type.Array(ShownTarget) }),
    status: 200,
  }),
  showBackupTarget: route({
    ...admin,
    name: 'showBackupTarget',
    method: 'GET',
    path: `${targets}/:target`,
    answer: oneTarget,
    status: 200,
  }),
  changeBackupTarget: route({
    ...admin,
    name: 'changeBackupTarget',
    method: 'PATCH',
    path: `${targets}/:target`,
    body: TargetChanges,
    answer: checkedTarget,
    status: 200,
  }),
  removeBackupTarget: route({
    ...admin,
    name: 'removeBackupTarget',
    method: 'DELETE',
    path: `${targets}/:target`,
    status: 204,
  }),
  listBackups: route({
    ...admin,
    name: 'listBackups',
    method: 'GET',
    path: `${targets}/:target/backups`,
    answer: Type.Object({
      backups: Type.Array(ShownBackup),
      unreadable: Type.Array(
        Type.Object({ clusterId: Type.String(), id: Type.String(), error: Type.String() }),
      ),
    }),
    status: 200,
  }),
  /** A pinned backup does not expire. */
  pinBackup: route({
    ...admin,
    name: 'pinBackup',
    method: 'PATCH',
    path: `${targets}/:target/backups/:backup`,
    body: Type.Object({ isPinned: Type.Boolean() }, strict),
    status: 204,
  }),
  verifyBackup: route({
    ...admin,
    name: 'verifyBackup',
    method: 'POST',
    path: `${targets}/:target/verification`,
    /** Default: the newest backup. */
    body: Type.Object({ backupId: Type.Optional(text(64)) }, strict),
    answer: oneVerification,
    status: 202,
  }),
  showBackupVerification: route({
    ...admin,
    name: 'showBackupVerification',
    method: 'GET',
    path: `${targets}/:target/verification`,
    answer: oneVerification,
    status: 200,
  }),
} as const;
