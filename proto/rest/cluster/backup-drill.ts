/** Drills: booting servers from their backups. */
import { type Static, type TSchema, Type } from 'typebox';
import { route } from '../route.ts';
import { CopyResult } from './backup-restore.ts';

const orNull = <Schema extends TSchema>(schema: Schema) => Type.Union([schema, Type.Null()]);
const Name = Type.String({ minLength: 1, maxLength: 256 });

const DrillResult = Type.Object({
  /** unchecked: nothing shows whether the guest is alive. */
  status: Type.Enum(['passed', 'failed', 'unchecked']),
  /** What answered, or else why it has not passed. */
  reason: Type.String(),
  atMs: Type.Number(),
  backup: Type.String(),
  /** Until the copy was started. */
  restoreMs: orNull(Type.Number()),
  /** From then until it answered. */
  bootMs: orNull(Type.Number()),
  hasScreenshot: Type.Boolean(),
  /** The end of the copy's serial log, if the drill has failed. Only for members and admins. */
  consoleLog: Type.Optional(Type.String()),
  // Only a drill that has passed is complete.
  ...Type.Partial(CopyResult).properties,
});
export type DrillResult = Static<typeof DrillResult>;

/** Of one server at one target. */
const ShownDrill = Type.Object({
  serverId: Type.String(),
  name: Type.String(),
  projectId: Type.String(),
  /** Only admins see it. */
  target: orNull(Type.String()),
  state: Type.Enum(['idle', 'queued', 'running', 'postponed']),
  /** Why the last try ended without a result, such as a target that is down. */
  postponedBecause: orNull(Type.String()),
  result: orNull(DrillResult),
  /** When it last passed. */
  bootedAtMs: orNull(Type.Number()),
});
export type ShownDrill = Static<typeof ShownDrill>;

const Drills = Type.Object({ drills: Type.Array(ShownDrill) });
const drills = '/v1/backup/drills';

export const backupDrillRoutes = {
  /** Joins the drills that are queued or running, so it is safe to repeat. */
  startDrills: route({
    api: 'cluster',
    name: 'startDrills',
    method: 'POST',
    path: drills,
    policy: 'admin',
    body: Type.Object(
      {
        /** Needed if there are several. */
        target: Type.Optional(Name),
        /** Names or ids. Default: all. */
        servers: Type.Optional(Type.Array(Name, { minItems: 1, maxItems: 1_000 })),
      },
      { additionalProperties: false },
    ),
    answer: Drills,
    status: 202,
  }),
  /** An admin gets those of all projects. The handlers check the roles, because an admin's token may have no project. */
  listDrills: route({
    api: 'cluster',
    name: 'listDrills',
    method: 'GET',
    path: drills,
    policy: 'token',
    /** An id. */
    query: { server: Type.Optional(Name) },
    answer: Drills,
    status: 200,
  }),
  /** The newest, or an admin's choice of target. */
  showDrillScreenshot: route({
    api: 'cluster',
    name: 'showDrillScreenshot',
    method: 'GET',
    path: `${drills}/:server/screenshot`,
    policy: 'token',
    query: { target: Type.Optional(Name) },
    /** In base64. */
    answer: Type.Object({ png: Type.String() }),
    status: 200,
  }),
} as const;
