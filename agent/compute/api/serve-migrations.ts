/** Migration records: `os-migrations` lists all, and a server's own route its live migration while that runs. */

import { ShoalError, unlessMissing } from '../../../proto/error.ts';
import { migrationFilters } from '../../../proto/rest/compute/queries.ts';
import { hasParameter } from '../../../proto/rest/compute/versions.ts';
import type { Call } from '../../http/frame.ts';
import { limitIn, refuse } from '../../http/list/page.ts';
import { principalOf } from '../../http/port.ts';
import { hasReplicatedRoot } from '../disk/root-growth.ts';
import { failoverHostsMin } from '../limits.ts';
import type { Migration } from '../move/migration-log.ts';
import { disksOf, failsOver } from '../record/disks.ts';
import { isLeaving } from '../record/move-transitions.ts';
import type { Move, Server } from '../record/server.ts';
import { type Context, type Handlers, param, type Serve, serverIn } from './context.ts';
import { changedFilter, dialect, lastOf, linkedPage } from './list-dialect.ts';
import { downgrade, type View } from './microversion.ts';
import { hostNameOf, memberOf } from './server-view.ts';

const typeOf = ({ kind, oldFlavorId, newFlavorId }: Migration): string => {
  if (kind === 'cold') return oldFlavorId === newFlavorId ? 'migration' : 'resize';
  return kind === 'live' ? 'live-migration' : 'evacuation';
};

const statusByPhase: Readonly<Record<Move['kind'], Partial<Record<Move['phase'], string>>>> = {
  live: { preparing: 'preparing', copying: 'running', arriving: 'running' },
  cold: { preparing: 'migrating', copying: 'migrating', arriving: 'post-migrating', verifying: 'finished' },
  evacuation: { preparing: 'accepted', arriving: 'pre-migrating' },
};

/** A record without an ending whose move is over lost its last update. The server's epoch tells how it went. */
const statusOf = (migration: Migration, server: Server | undefined): string => {
  const move = server?.move?.id === migration.id ? server.move : undefined;
  if (move)
    return move.outcome === 'reverted' ? 'reverting' : (statusByPhase[move.kind][move.phase] ?? 'running');
  const ending = migration.ending ?? (server?.epoch === migration.epoch ? 'completed' : 'error');
  if (ending !== 'completed' || migration.kind === 'live') return ending;
  return migration.kind === 'cold' ? 'confirmed' : 'done';
};

const timeOf = (atMs: number): string => new Date(atMs).toISOString().replace('Z', '000');

const commonView = ({ members }: Context, migration: Migration, server: Server | undefined) => {
  const [source, target] = [hostNameOf(members, migration.source), hostNameOf(members, migration.target)];
  const apiUrl = memberOf(members, migration.target)?.card?.apiUrl;
  return {
    id: migration.id,
    uuid: migration.uuid,
    status: statusOf(migration, server),
    source_compute: source,
    source_node: source,
    dest_compute: target,
    dest_node: target,
    dest_host: apiUrl ? new URL(apiUrl).hostname : null,
    user_id: migration.userId,
    project_id: migration.projectId,
    created_at: timeOf(migration.createdAtMs),
    updated_at: timeOf(migration.updatedAtMs),
  };
};

const commonChanges = [
  { since: 59, added: ['uuid'] },
  { since: 80, added: ['user_id', 'project_id'] },
];

/** Nova shows the flavors' database keys. shoal has none, and shows ids that are numbers. */
const flavorKey = (id: string): number | null => (/^\d{1,9}$/.test(id) ? Number(id) : null);

/** A deletion ends a move where it stands. */
const serverBehind = async (context: Context, request: Call, id: string): Promise<Server | undefined> => {
  const server = await context.servers.show(principalOf(request), id).catch(unlessMissing);
  if (server) return server;
  const deleted = await context.history.findDeleted(id);
  return deleted && { ...deleted, move: undefined };
};

const listedView = async (context: Context, request: Call, migration: Migration) => {
  const { id, serverId, kind, ending } = migration;
  const server = ending ? undefined : await serverBehind(context, request, serverId);
  const href = `${request.origin}/compute/v2.1/servers/${serverId}/migrations/${id}`;
  return {
    ...commonView(context, migration, server),
    instance_uuid: serverId,
    migration_type: typeOf(migration),
    old_instance_type_id: flavorKey(migration.oldFlavorId),
    new_instance_type_id: flavorKey(migration.newFlavorId),
    ...(kind === 'live' &&
      server?.move?.id === id && { links: ['self', 'bookmark'].map((rel) => ({ rel, href })) }),
  };
};

const filterOf = (
  query: URLSearchParams,
  version: number,
): ((view: View, migration: Migration) => boolean) => {
  const isChanged = version >= 59 ? changedFilter(query, version) : undefined;
  const fields = [...query.keys()].filter((name) => hasParameter(migrationFilters, name, version));
  const host = lastOf(query, 'host');
  return (view, { updatedAtMs }) =>
    fields.every((name) => view[name] === lastOf(query, name)) &&
    (host === undefined || view.source_compute === host || view.dest_compute === host) &&
    (isChanged?.(updatedAtMs) ?? true);
};

const listMigrations: Serve<'listMigrations'> = async (context, request, version) => {
  const { origin, path } = request;
  const query = version >= 59 ? request.query : new URLSearchParams();
  const matches = filterOf(request.query, version);
  const limit = limitIn(query, dialect);
  const views: Awaited<ReturnType<typeof listedView>>[] = [];
  let marker = lastOf(query, 'marker');
  for await (const migration of context.moves.history.walk()) {
    if (marker) marker = migration.uuid === marker ? undefined : marker;
    else {
      const view = await listedView(context, request, migration);
      if (matches(view, migration) && views.push(view) > limit) break;
    }
  }
  if (marker) refuse(dialect.errors.marker?.(marker));
  const { items, links } = linkedPage(
    { query, origin, path },
    views,
    { idOf: ({ uuid }) => String(uuid) },
    { marker: 'ignored' },
  );
  const changes = [{ since: 23, added: ['migration_type', 'links'] }, ...commonChanges];
  const migrations = items.map((view) => downgrade(view, undefined, changes, version));
  return { body: { migrations, migrations_links: version >= 59 ? links : undefined } };
};

const liveView = async (context: Context, server: Server, version: number) => {
  const migration = server.move?.kind === 'live' && (await context.moves.history.get(server.move.id));
  if (!migration) return undefined;
  const progress = await context.moves.progress(server).catch(() => null);
  const view = {
    ...commonView(context, migration, server),
    server_uuid: server.id,
    memory_total_bytes: progress?.totalBytes ?? null,
    memory_processed_bytes: progress?.processedBytes ?? null,
    memory_remaining_bytes: progress?.remainingBytes ?? null,
    disk_total_bytes: 0,
    disk_processed_bytes: 0,
    disk_remaining_bytes: 0,
  };
  return downgrade(view, undefined, commonChanges, version);
};

const notFound = (request: Call): ShoalError =>
  new ShoalError(
    'NOT_FOUND',
    `In-progress live migration ${param(request, 'migrationId')} is not found for server ${param(request, 'serverId')}.`,
  );

/** The server, if the path names its live migration and the source still has it. */
const migratingServer = async (context: Context, request: Call): Promise<Server> => {
  const server = await serverIn(context, request);
  const id = param(request, 'migrationId');
  const migration = /^\d{1,16}$/.test(id) ? await context.moves.history.get(Number(id)) : undefined;
  if (migration?.serverId !== server.id) throw notFound(request);
  if (server.move?.id === migration.id && server.move.kind === 'live' && isLeaving(server)) return server;
  throw new ShoalError(
    'BAD_REQUEST',
    `Migration ${id} of instance ${server.id} is not a live migration in progress.`,
  );
};

export const migrationHandlers = {
  listMigrations,
  async listServerMigrations(context, request, version) {
    const view = await liveView(context, await serverIn(context, request), version);
    return { body: { migrations: view ? [view] : [] } };
  },
  async showServerMigration(context, request, version) {
    const migration = await liveView(context, await serverIn(context, request), version);
    if (!migration || String(migration.id) !== param(request, 'migrationId')) throw notFound(request);
    return { body: { migration } };
  },
  async abortServerMigration(context, request) {
    const server = await migratingServer(context, request);
    if (!(await context.moves.cancel(server)))
      throw new ShoalError('BAD_REQUEST', `The live migration of instance ${server.id} has finished.`);
    request.record('server.abortMigration', server.id);
    return {};
  },
  async completeServerMigration(context, request) {
    const server = await migratingServer(context, request);
    if (server.move?.phase !== 'copying')
      throw new ShoalError('BAD_REQUEST', `The live migration of instance ${server.id} is still preparing.`);
    await context.moves.forceComplete(server);
    request.record('server.completeMigration', server.id);
    return {};
  },
  async showServerDisks(context, request) {
    const server = await serverIn(context, request);
    const disks = disksOf(server).map(({ id, role, storage, state, sizeBytes }) => ({
      id,
      role,
      storage,
      state,
      size_bytes: sizeBytes,
    }));
    const growable = context.formats.has('rootDiskGrowth') && hasReplicatedRoot(server);
    const failover = failsOver(server) && context.members.list().length >= failoverHostsMin;
    return { body: { failover, growable, disks } };
  },
} as const satisfies Partial<Handlers>;
