/** Block Storage v3 (OpenStack Cinder). */
import { ShoalError } from '../../../proto/error.ts';
import { apiPrefix } from '../../../proto/rest/route.ts';
import { type VolumeRoute, versionRoutes } from '../../../proto/rest/volume.ts';
import { type Dialect, type Call as FrameCall, frame } from '../../http/frame.ts';
import { microversionHeaders } from '../../http/microversion.ts';
import type { ApiAnswer, ApiRequest, ApiServer } from '../../http/port.ts';
import type { Journal } from '../../journal/port.ts';
import { requireRoom } from '../../membership/storage-room.ts';
import type { Context } from '../context.ts';
import { quickJobMs } from '../limits.ts';
import type { Call, Serve } from './call.ts';
import { microversions } from './microversion.ts';
import { serveAttachments } from './serve-attachments.ts';
import { serveBackups } from './serve-backups.ts';
import { serveCloud } from './serve-cloud.ts';
import { serveData } from './serve-data.ts';
import { serveMetadata } from './serve-metadata.ts';
import { serveQos } from './serve-qos.ts';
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
  headers: microversionHeaders(microversions, 0),
  body: {
    versions: [
      {
        id: 'v3.0',
        status: 'CURRENT',
        min_version: '3.0',
        version: `3.${microversions.newest}`,
        updated: '2026-12-25T00:00:00Z',
        links: [{ rel: 'self', href: `${origin}${apiPrefix.volume}/v3/` }],
        'media-types': [
          { base: 'application/json', type: 'application/vnd.openstack.volume+json;version=3' },
        ],
      },
    ],
  },
});

const dialect: Dialect = {
  microversions,
  outcome: 'accepted',
  paths: (path) => [path, path.replace('/v3', '/v3/:project')],
  admit({ params, caller }) {
    if (params.project !== undefined && params.project !== caller.projectId)
      throw new ShoalError(
        'BAD_REQUEST',
        "Malformed request url: the project in the path is not the token's.",
      );
  },
};

const callOf = <Body>(context: Context, call: FrameCall<Body>): Call<Body> => ({
  ...context,
  ...call,
  id: call.params.id ?? '',
  key: call.params.key ?? '',
  reader: context.store.reader(),
  async change(action, target, work) {
    const needsRoom = actionsThatNeedRoom[action];
    if (needsRoom) requireRoom(context.members, needsRoom);
    const result = await context.store.transact(call.caller.projectId, work);
    const { id, name } = (result ?? {}) as { id?: string; name?: string | null };
    call.record(action, target, id === target && name ? { name } : undefined);
    await context.runner.idle(target, quickJobMs);
    return result;
  },
});

export const serveVolumeApi = (http: ApiServer, { journal, ...context }: ApiParts): void => {
  const api = frame(http, journal, dialect);
  const serve: Serve = (route, handler) => api.serve(route, (call) => handler(callOf(context, call)));
  for (const route of Object.values(versionRoutes)) http.serve<VolumeRoute>(route, versions);
  serveVolumes(serve);
  serveData(serve);
  serveSnapshots(serve);
  serveMetadata(serve);
  serveBackups(serve);
  serveAttachments(serve);
  serveTransfers(serve);
  serveTypes(serve);
  serveQos(serve);
  serveQuotas(serve);
  serveCloud(serve);
};
