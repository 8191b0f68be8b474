/** Restore points of servers and volumes, their policies and their quota. For the members of a project. */

import { type Static, type TSchema, Type } from 'typebox';
import { route } from '../route.ts';
import { Result } from './backup-restore.ts';

const Nullable = <Schema extends TSchema>(schema: Schema) => Type.Union([schema, Type.Null()]);
const Strict = { additionalProperties: false } as const;
const Text = Type.String({ minLength: 1, maxLength: 255 });

const RestorePoint = Type.Object({
  id: Type.String(),
  /** `undo` holds what a rewind has replaced. */
  kind: Type.Enum(['scheduled', 'manual', 'undo']),
  takenAt: Type.String(),
  expiresAt: Type.String(),
  /** Nothing deletes it before. Null: it is not locked. */
  lockedUntil: Nullable(Type.String()),
  /** The guest's file systems were frozen. */
  isQuiesced: Type.Boolean(),
});
export type RestorePoint = Static<typeof RestorePoint>;

const LockedPoints = Type.Object({
  kind: Type.Enum(['server', 'volume']),
  id: Type.String(),
  name: Type.String(),
  /** Or transferred. Its points can still be listed, locked, read and copied. */
  isDeleted: Type.Boolean(),
  /** Oldest first. */
  points: Type.Array(RestorePoint),
});
export type LockedPoints = Static<typeof LockedPoints>;

const ProjectRewind = Type.Object({
  /** The default for its servers and volumes. */
  policy: Type.String(),
  /** What only restore points keep, before replication. */
  usedBytes: Type.Integer(),
  /** -1: no limit. */
  quotaGiB: Type.Integer(),
});

const ProjectAnswer = Type.Object({
  ...ProjectRewind.properties,
  /** Says that servers cannot follow the policy. */
  problem: Nullable(Type.String()),
});

const Timeline = Type.Object({
  /** The one in effect: tiers such as `5m:2h,1h:1d`, or `off`. */
  policy: Type.String(),
  isDefaultPolicy: Type.Boolean(),
  /** Oldest first. */
  points: Type.Array(RestorePoint),
  usedBytes: Type.Integer(),
  nextPointAt: Nullable(Type.String()),
  /** Why points are missing, late or locked. */
  problem: Nullable(Type.String()),
  project: ProjectRewind,
});
export type Timeline = Static<typeof Timeline>;

const Rewind = Type.Object(
  {
    /** A point's id, `now`, an age such as `10m ago`, or a time in the past. It selects the newest point at or before it. */
    to: Text,
    /** Make a new one with this name, and leave the original alone. */
    as: Type.Optional(
      Type.String({ maxLength: 255, pattern: '^[^\\s\\x00-\\x1f]([^\\x00-\\x1f]*[^\\s\\x00-\\x1f])?$' }),
    ),
    /** For a server: leave it, or its copy, stopped. */
    stopped: Type.Optional(Type.Boolean()),
    /** For a server's copy: the guest gets a new instance id, and not the original's user data. */
    newInstance: Type.Optional(Type.Boolean()),
  },
  Strict,
);

const Rewound = Type.Object({
  /** Of the server or volume that gets the content. */
  id: Type.String(),
  point: RestorePoint,
  /** The point that the present becomes. Null for a copy, and after a rewind that has stopped halfway. */
  undoPointId: Nullable(Type.String()),
  /** A sentence for each thing that is not as in the point. */
  notes: Type.Array(Type.String()),
  /** Only for a copy. */
  result: Result,
});
export type Rewound = Static<typeof Rewound>;

/** Null: the project's default. */
const PolicyChange = Type.Object({ policy: Nullable(Text) }, Strict);

const routesOf = <Plural extends 'servers' | 'volumes'>(plural: Plural, noun: string) => ({
  list: route({
    ...({
      api: 'cluster',
      name: `list${noun}Points`,
      method: 'GET',
      policy: 'project',
      status: 200,
    } as const),
    path: `/v1/${plural}/:id/restore-points`,
    answer: Timeline,
  }),
  take: route({
    ...({ api: 'cluster', name: `take${noun}Point`, method: 'POST', policy: 'member', status: 201 } as const),
    path: `/v1/${plural}/:id/restore-points`,
    body: Type.Object({ keep: Type.Optional(Text) }, Strict),
    answer: RestorePoint,
  }),
  remove: route({
    ...({
      api: 'cluster',
      name: `delete${noun}Point`,
      method: 'DELETE',
      policy: 'member',
      status: 204,
    } as const),
    path: `/v1/${plural}/:id/restore-points/:pointId`,
  }),
  /** For at least this long from now, such as `7d`. A lock that ends later stays as it is. */
  lock: route({
    ...({ api: 'cluster', name: `lock${noun}Point`, method: 'PUT', policy: 'member', status: 200 } as const),
    path: `/v1/${plural}/:id/restore-points/:pointId/lock`,
    body: Type.Object({ for: Text }, Strict),
    answer: RestorePoint,
  }),
  unlock: route({
    ...({
      api: 'cluster',
      name: `unlock${noun}Point`,
      method: 'DELETE',
      policy: 'admin',
      status: 204,
    } as const),
    path: `/v1/${plural}/:id/restore-points/:pointId/lock`,
  }),
  setPolicy: route({
    ...({
      api: 'cluster',
      name: `set${noun}RewindPolicy`,
      method: 'PUT',
      policy: 'member',
      status: 200,
    } as const),
    path: `/v1/${plural}/:id/rewind-policy`,
    body: PolicyChange,
    answer: Timeline,
  }),
  /** A server's rewind goes on as its instance action `rewind`. A volume's is done when this answers. */
  rewind: route({
    ...({ api: 'cluster', name: `rewind${noun}`, method: 'POST', policy: 'member', status: 202 } as const),
    path: `/v1/${plural}/:id/rewind`,
    body: Rewind,
    answer: Rewound,
  }),
});

export const rewindRoutes = {
  server: routesOf('servers', 'Server'),
  volume: routesOf('volumes', 'Volume'),
  showProject: route({
    api: 'cluster',
    name: 'showProjectRewind',
    method: 'GET',
    path: '/v1/projects/:project/rewind',
    policy: 'project',
    answer: ProjectAnswer,
    status: 200,
  }),
  listLocked: route({
    api: 'cluster',
    name: 'listLockedPoints',
    method: 'GET',
    path: '/v1/projects/:project/locked-points',
    policy: 'project',
    answer: Type.Object({ locked: Type.Array(LockedPoints) }),
    status: 200,
  }),
  setDefault: route({
    api: 'cluster',
    name: 'setProjectRewindPolicy',
    method: 'PUT',
    path: '/v1/projects/:project/rewind-policy',
    policy: 'member',
    body: Type.Object({ policy: Text }, Strict),
    answer: ProjectAnswer,
    status: 200,
  }),
  setQuota: route({
    api: 'cluster',
    name: 'setProjectRewindQuota',
    method: 'PUT',
    path: '/v1/projects/:project/rewind-quota',
    policy: 'admin',
    /** Null: the default. */
    body: Type.Object({ quotaGiB: Nullable(Type.Integer({ minimum: -1, maximum: 2 ** 31 - 1 })) }, Strict),
    answer: ProjectAnswer,
    status: 200,
  }),
} as const;
