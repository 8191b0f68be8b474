/** A standby site: how far behind it is, and its promotion. */

import { type Static, Type } from 'typebox';
import { route } from '../route.ts';
import { Result } from './backup-restore.ts';

const Text = Type.Union([Type.String(), Type.Null()]);

/** What a promotion would lose or leave off, one line each. An agent before 0.11.0 gives none. */
const Warnings = Type.Optional(Type.Array(Type.String()));

const Backup = Type.Object({
  id: Type.String(),
  /** When it was started. */
  atMs: Type.Number(),
  isComplete: Type.Boolean(),
  /** The first site had stopped its servers for a planned switch. */
  isHandedOver: Type.Boolean(),
});

const ShownStandby = Type.Object({
  /** promoted: it runs the cloud. left: it has given the cloud up and does not follow yet, and only `problem` says more. */
  phase: Type.Enum(['following', 'promoting', 'promoted', 'left']),
  /** Of the target. */
  url: Type.String(),
  /** Of the cluster that it follows. */
  clusterId: Type.String(),
  /** Those of which all has arrived, newest first. */
  backups: Type.Array(Backup),
  /** The age of the first of those. */
  behindMs: Type.Union([Type.Number(), Type.Null()]),
  /** The target has just answered, and has no newer backup. */
  isCurrent: Type.Boolean(),
  /** The newer one, and how much of it was fetched. */
  next: Type.Union([Backup, Type.Null()]),
  fetchedBytes: Type.Number(),
  /** Why following or the promotion does not go on. Both keep trying. */
  problem: Text,
  isPaused: Type.Optional(Type.Boolean()),
  warnings: Warnings,
  promoted: Type.Union([
    Type.Object({ atMs: Type.Number(), report: Type.String(), isDamaged: Type.Boolean(), result: Result }),
    Type.Null(),
  ]),
});
export type ShownStandby = Static<typeof ShownStandby>;

export const standbyRoutes = {
  showStandby: route({
    api: 'cluster',
    name: 'showStandby',
    method: 'GET',
    path: '/v1/standby',
    policy: 'admin',
    answer: Type.Object({ standby: ShownStandby }),
    status: 200,
  }),
  /** Starts the restore of a project, by its name or id in the newest backup, into a new sealed one. */
  testStandby: route({
    api: 'cluster',
    name: 'testStandby',
    method: 'POST',
    path: '/v1/standby/tests',
    policy: 'admin',
    body: Type.Object(
      { project: Type.String({ minLength: 1, maxLength: 255 }) },
      { additionalProperties: false },
    ),
    /** `leftOff`: the names of the project's servers for which a promotion would find no host. */
    answer: Type.Object({
      restoreId: Type.String(),
      warnings: Warnings,
      leftOff: Type.Optional(Type.Array(Type.String())),
    }),
    status: 202,
  }),
  /** Resuming also ends the hold on the backups from before one that has lost much of the cloud. */
  pauseStandby: route({
    api: 'cluster',
    name: 'pauseStandby',
    method: 'PUT',
    path: '/v1/standby/following',
    policy: 'admin',
    body: Type.Object({ isPaused: Type.Boolean() }, { additionalProperties: false }),
    answer: Type.Object({ standby: ShownStandby }),
    status: 200,
  }),
  /** Safe to repeat. `loss` says in words what this request has given up. */
  promoteStandby: route({
    api: 'cluster',
    name: 'promoteStandby',
    method: 'POST',
    path: '/v1/standby/promote',
    policy: 'admin',
    /** `backup`: the id of one that the standby has. Default: the newest. */
    body: Type.Object(
      {
        force: Type.Optional(Type.Boolean()),
        backup: Type.Optional(Type.String({ minLength: 1, maxLength: 64 })),
      },
      { additionalProperties: false },
    ),
    answer: Type.Object({ standby: ShownStandby, loss: Text }),
    status: 202,
  }),
} as const;
