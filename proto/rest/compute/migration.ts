/** Moving servers between hosts: the bodies of the actions, and the migration records. */
import { type Static, Type } from 'typebox';
import { computeRoute, Flag, Nullable, Strict } from './schema.ts';
import { Versioned } from './versions.ts';

const Host = Type.String({ minLength: 1, maxLength: 255 });

export const LiveMigrate = Type.Object(
  {
    host: Nullable(Host),
    block_migration: Type.Union([Flag, Versioned({ since: 25 }, Type.Literal('auto'))]),
    disk_over_commit: Type.Optional(Versioned({ until: 24, requiredSince: 1 }, Flag)),
    force: Type.Optional(Versioned({ since: 30, until: 67 }, Flag)),
  },
  Strict,
);
export type LiveMigrate = Static<typeof LiveMigrate>;

/** Before 2.56 Nova ignores the value. */
export const Migrate = Type.Union([
  Type.Null(),
  Versioned({ since: 56 }, Type.Object({ host: Type.Optional(Nullable(Host)) }, Strict)),
  Versioned({ until: 55 }, Type.Unknown()),
]);

export const Evacuate = Type.Object(
  {
    host: Type.Optional(Host),
    adminPass: Type.Optional(Type.String({ maxLength: 255 })),
    onSharedStorage: Type.Optional(Versioned({ until: 13, requiredSince: 1 }, Flag)),
    force: Type.Optional(Versioned({ since: 29, until: 67 }, Flag)),
  },
  Strict,
);
export type Evacuate = Static<typeof Evacuate>;

const ServerDisks = Type.Object({
  failover: Type.Boolean(),
  disks: Type.Array(
    Type.Object({
      id: Type.String(),
      role: Type.String(),
      storage: Type.String(),
      state: Type.String(),
      size_bytes: Type.Integer(),
    }),
  ),
});

const ofServer = '/v2.1/servers/:serverId/migrations';

export const migrationRoutes = {
  listMigrations: computeRoute({
    name: 'listMigrations',
    method: 'GET',
    path: '/v2.1/os-migrations',
    policy: 'admin',
    status: 200,
  }),
  listServerMigrations: computeRoute({
    name: 'listServerMigrations',
    method: 'GET',
    path: ofServer,
    policy: 'admin',
    status: 200,
    since: 23,
  }),
  showServerMigration: computeRoute({
    name: 'showServerMigration',
    method: 'GET',
    path: `${ofServer}/:migrationId`,
    policy: 'admin',
    status: 200,
    since: 23,
  }),
  abortServerMigration: computeRoute({
    name: 'abortServerMigration',
    method: 'DELETE',
    path: `${ofServer}/:migrationId`,
    policy: 'admin',
    status: 202,
    since: 24,
  }),
  completeServerMigration: computeRoute({
    name: 'completeServerMigration',
    method: 'POST',
    path: `${ofServer}/:migrationId/action`,
    policy: 'admin',
    body: Type.Object({ force_complete: Type.Null() }, Strict),
    status: 202,
    since: 22,
  }),
  showServerDisks: computeRoute({
    name: 'showServerDisks',
    method: 'GET',
    path: '/v2.1/servers/:serverId/shoal-disks',
    policy: 'project',
    answer: ServerDisks,
    status: 200,
  }),
} as const;
