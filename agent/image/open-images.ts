/** Image v2: joins records, stores, use cases and routes, and gives the other services their port. */
import { join } from 'node:path';
import { ShoalError } from '../../proto/error.ts';
import { imageRoutes } from '../../proto/rest/image.ts';
import type { Route } from '../../proto/rest/route.ts';
import type { ContentStore } from '../chunk/port.ts';
import type { ApiServer } from '../http/port.ts';
import { glanceShape } from '../http/shape.ts';
import type { Journal } from '../journal/port.ts';
import type { Formats } from '../membership/formats.ts';
import type { Context as Objects } from '../object/context.ts';
import type { Runtime } from '../runtime/ports.ts';
import type { LedKeys, Tables } from '../table/port.ts';
import { withGarbage } from './blobs.ts';
import type { Context, Handlers, Serve } from './context.ts';
import { openPreparer } from './disk/prepare.ts';
import { openGarbage } from './garbage.ts';
import { openImageRows } from './images.ts';
import { objectOpener } from './import/cluster-object.ts';
import { openImports } from './import/run-import.ts';
import { importHandlers } from './import/serve-import.ts';
import { openIngest } from './ingest.ts';
import { imageClaims, judgeImage } from './judge-image.ts';
import { openLeases } from './leases.ts';
import { openManifests } from './manifest.ts';
import { openNamespaces } from './metadefs/namespaces.ts';
import { metadefHandlers } from './metadefs/serve-metadefs.ts';
import type { Images } from './port.ts';
import { imagePartition, openRecords, type UpdateRow } from './records.ts';
import { fileHandlers } from './serve-file.ts';
import { recordHandlers } from './serve-images.ts';
import { memberHandlers } from './serve-members.ts';
import { imageService } from './service.ts';
import type { ImageSettings } from './settings.ts';
import { openClusterStore } from './store/cluster.ts';
import { openStores } from './store/stores.ts';
import { startSweeper } from './sweep.ts';
import { openUploads } from './upload.ts';

export interface ImageParts {
  readonly runtime: Runtime;
  readonly tables: Tables & LedKeys;
  readonly content: ContentStore;
  readonly journal: Journal;
  readonly http: ApiServer;
  readonly formats: Formats;
  readonly objects: Objects;
  /** The host's data directory. */
  readonly directory: string;
}

const handlers: Handlers<typeof imageRoutes> = {
  ...recordHandlers,
  ...fileHandlers,
  ...memberHandlers,
  ...importHandlers,
  ...metadefHandlers,
};

export const openImages = (
  parts: ImageParts,
  settings: ImageSettings = {},
): Images & { stop(): Promise<void> } => {
  const { runtime, tables, content, journal, http, formats } = parts;
  const { clock } = runtime;
  const log = runtime.log.with({ part: 'image' });
  const stopper = new AbortController();
  const stopping = stopper.signal;

  const records = openRecords(tables);
  const manifests = openManifests(records);
  content.judgeBy(imageClaims, judgeImage({ ...records, manifests }));
  const update: UpdateRow = (id, next) =>
    records.images.change(imagePartition, id, (old) => old && withGarbage(old, next(old)));
  const stores = openStores({ clock, cluster: openClusterStore({ content, manifests, log }) }, settings);
  const garbage = openGarbage({ ...records, stores, log, stopping });
  const rows = openImageRows({ clock, records, update, garbage });
  const base = { runtime, journal, formats, settings, rows, update, stores, garbage };
  const writing = {
    ...base,
    clock,
    content,
    stopping,
    ingest: openIngest(stores),
    withLease: openLeases(base),
  };
  const context: Context = {
    ...base,
    uploads: openUploads(writing, settings),
    imports: openImports(writing),
    namespaces: openNamespaces(tables, formats),
    openObject: objectOpener(parts.objects),
  };

  http.shapeErrors('image', glanceShape);
  for (const route of Object.values(imageRoutes))
    http.serve<Route>(route, (request) => (handlers[route.name] as Serve)(context, request));
  const sweeper = startSweeper(context, { tables, records });
  return {
    ...imageService(context, openPreparer(writing, join(parts.directory, 'image-conversion'))),
    async stop() {
      stopper.abort(new ShoalError('ABORTED', 'The agent is stopping'));
      await Promise.all([sweeper.stop(), context.imports.idle()]);
    },
  };
};
