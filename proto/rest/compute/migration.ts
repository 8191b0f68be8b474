/** Moving servers between hosts: the bodies of the actions, and the migration records. */

import { type Static, Type } from 'typebox';
import {
  each,
  Int,
  IntOrNull,
  Links,
  Many,
  Nullable,
  One,
  optional,
  Page,
  Str,
  StrOrNull,
} from '../answer.ts';
import { queries } from './queries.ts';
import { AdminPass, call, Flag, Strict } from './schema.ts';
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
    adminPass: Type.Optional(AdminPass),
    onSharedStorage: Type.Optional(Versioned({ until: 13, requiredSince: 1 }, Flag)),
    force: Type.Optional(Versioned({ since: 29, until: 67 }, Flag)),
  },
  Strict,
);
export type Evacuate = Static<typeof Evacuate>;

const ServerDisks = Type.Object({
  failover: Type.Boolean(),
  /** Whether `shoal-growRootDisk` works for this server. Agents before 0.12.0 leave it out. */
  growable: Type.Optional(Type.Boolean()),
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

const ofServer = '/servers/:serverId/migrations';

const migration = {
  id: Int,
  ...each(Str, 'status', 'created_at', 'updated_at'),
  ...each(StrOrNull, 'source_compute', 'source_node', 'dest_compute', 'dest_node', 'dest_host'),
  ...optional({ uuid: Str, ...each(StrOrNull, 'user_id', 'project_id') }),
};
const Migration = Type.Object({
  ...migration,
  instance_uuid: Str,
  ...each(IntOrNull, 'old_instance_type_id', 'new_instance_type_id'),
  ...optional({ migration_type: Str, links: Links }),
});
const LiveMigration = Type.Object({
  ...migration,
  server_uuid: Str,
  ...each(IntOrNull, 'memory_total_bytes', 'memory_processed_bytes', 'memory_remaining_bytes'),
  ...each(Int, 'disk_total_bytes', 'disk_processed_bytes', 'disk_remaining_bytes'),
});

export const migrationRoutes = {
  listMigrations: call('listMigrations', 'GET /os-migrations', 'admin', {
    query: queries.migrations,
    answer: Page('migrations', Migration),
  }),
  listServerMigrations: call('listServerMigrations', `GET ${ofServer}`, 'admin', {
    since: 23,
    answer: Many('migrations', LiveMigration),
  }),
  showServerMigration: call('showServerMigration', `GET ${ofServer}/:migrationId`, 'admin', {
    since: 23,
    answer: One('migration', LiveMigration),
  }),
  abortServerMigration: call('abortServerMigration', `DELETE ${ofServer}/:migrationId`, 'admin', {
    status: 202,
    since: 24,
  }),
  completeServerMigration: call('completeServerMigration', `POST ${ofServer}/:migrationId/action`, 'admin', {
    body: Type.Object({ force_complete: Type.Null() }, Strict),
    status: 202,
    since: 22,
  }),
  showServerDisks: call('showServerDisks', 'GET /servers/:serverId/shoal-disks', 'project', {
    answer: ServerDisks,
  }),
} as const;
