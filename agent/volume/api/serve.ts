/** Block Storage v3 (OpenStack Cinder). */
import { ShoalError } from '../../../proto/error.ts';
import { apiPrefix } from '../../../proto/rest/route.ts';
import { type VolumeRoute, versionRoutes } from '../../../proto/rest/volume.ts';
import {
  type ApiAnswer,
  type ApiRequest,
  type ApiServer,
  actorOf,
  isAdmin,
  principalOf,
} from '../../http/port.ts';
import type { Journal } from '../../journal/port.ts';
import { requireRoom } from '../../membership/storage-room.ts';
import type { Context } from '../context.ts';
import { quickJobMs } from '../limits.ts';
import type { Call, Serve } from './call.ts';
import { newestVersion, requestedVersion, versionHeaders } from './microversion.ts';
import { serveAttachments } from './serve-attachments.ts';
import { serveBackups } from './serve-backups.ts';
import { serveCloud } from './serve-cloud.ts';
import { serveMetadata } from './serve-metadata.ts';
import { serveQuotas } from './serve-quotas.ts';
import { serveSnapshots } from './serve-snapshots.ts';
import { serveTransfers } from './serve-transfers.ts';
import { serveTypes } from './serve-types.ts';
import { serveVolumes } from './serve-volumes.ts';

/** Refused while the cluster is nearly full, with these words. */
const actionsThatNeedRoom: Readonly<Record<string, string>> = {
  'volume.create': 'create the volume',
  'volume.extend': 'extend the volume',
  'volume.reimage': 'reimage the volume',
  'volume.restore': 'restore the backup',
  'volume_snapshot.create': 'create the snapshot',
  'volume_backup.create': 'create the backup',
};

type ApiParts = Context & { readonly journal: Pick<Journal, 'append'> };

const versions = async ({ origin }: ApiRequest): Promise<ApiAnswer> => ({
  headers: versionHeaders(0),
  body: {
    versions: [
      {
        id: 'v3.0',
        status: 'CURRENT',
        min_version: '3.0',
        version: `3.${newestVersion}`,
        updated: '2026-12-25T00:00:00Z',
        links: [{ rel: 'self', href: `${origin}${apiPrefix.volume}/v3/` }],
        'media-types': [
          { base: 'application/json', type: 'application/vnd.openstack.volume+json;version=3' },
        ],
      },
    ],
  },
});

const callOf = ({ journal, ...context }: ApiParts, request: ApiRequest, version: number): Call => {
  const { requestId, params, query, body } = request;
  const principal = principalOf(request);
  const projectId = principal.scope.kind === 'project' ? principal.scope.id : '';
  if (params.project !== undefined && params.project !== projectId)
    throw new ShoalError('BAD_REQUEST', "Malformed request url: the project in the path is not the token's.");
  return {
    ...context,
    request,
    version,
    query,
    body,
    actor: { projectId, requestId, userId: principal.user.id, isAdmin: isAdmin(principal) },
    id: params.id ?? '',
    key: params.key ?? '',
    reader: context.store.reader(),
    async change(action, target, work) {
      const needsRoom = actionsThatNeedRoom[action];
      if (needsRoom) requireRoom(context.members, needsRoom);
      const result = await context.store.transact(projectId, work);
      const { id, name } = (result ?? {}) as { id?: string; name?: string | null };
      const named = id === target && name ? { detail: { name } } : {};
      journal.append({ requestId, actor: actorOf(principal), action, target, outcome: 'accepted', ...named });
      await context.runner.idle(target, quickJobMs);
      return result;
    },
  };
};

export const serveVolumeApi = (http: ApiServer, parts: ApiParts): void => {
  const serve: Serve = (route, handler) => {
    for (const path of [route.path, route.path.replace('/v3', '/v3/:project')])
      http.serve<VolumeRoute>({ ...route, path }, async (request) => {
        const version = requestedVersion(request.headers);
        if (version < route.since)
          throw new ShoalError(
            'NOT_FOUND',
            `API version 3.${version} is not supported on this method. It needs 3.${route.since}.`,
          );
        const answer = await handler(callOf(parts, request, version) as Parameters<typeof handler>[0]);
        return { ...answer, headers: versionHeaders(version) };
      });
  };
  for (const route of Object.values(versionRoutes)) http.serve<VolumeRoute>(route, versions);
  serveVolumes(serve);
  serveSnapshots(serve);
  serveMetadata(serve);
  serveBackups(serve);
  serveAttachments(serve);
  serveTransfers(serve);
  serveTypes(serve);
  serveQuotas(serve);
  serveCloud(serve);
};
