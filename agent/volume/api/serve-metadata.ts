/** The metadata of volumes and snapshots. */
import { metadataRoutes } from '../../../proto/rest/volume.ts';
import { type Resources, snapshots, volumes } from '../model/collections.ts';
import { checkSingleItem, itemOf, withoutItem } from '../model/metadata.ts';
import type { Metadata } from '../port.ts';
import type { Resource } from '../records.ts';
import type { Call, Serve } from './call.ts';

const serveFor = <R extends Resource>(
  serve: Serve,
  title: 'Volume' | 'Snapshot',
  event: string,
  collection: Pick<Resources<R>, 'require' | 'save'>,
): void => {
  const routes = metadataRoutes(title);
  const read = async ({ reader, caller, id }: Call): Promise<Metadata> =>
    (await collection.require(reader, caller, id)).metadata;
  const write = ({ change, caller, id }: Call, next: (old: Metadata) => Metadata): Promise<Metadata> =>
    change(event, id, async (tx) => {
      const record = await collection.require(tx, caller, id);
      return (await collection.save(tx, { ...record, metadata: next(record.metadata) })).metadata;
    });

  serve(routes.show, async (call) => ({ body: { metadata: await read(call) } }));
  serve(routes.merge, async (call) => ({
    body: { metadata: await write(call, (old) => ({ ...old, ...call.body.metadata })) },
  }));
  serve(routes.replace, async (call) => ({
    body: { metadata: await write(call, () => call.body.metadata) },
  }));
  serve(routes.showItem, async (call) => ({
    body: { meta: itemOf(await read(call), call.key, `${title} metadata`) },
  }));
  serve(routes.setItem, async (call) => {
    const meta = checkSingleItem(call.body.meta, call.key);
    await write(call, (old) => ({ ...old, ...meta }));
    return { body: { meta } };
  });
  serve(routes.deleteItem, async (call) => {
    await write(call, (old) => withoutItem(old, call.key, `${title} metadata`));
    return {};
  });
};

export const serveMetadata = (serve: Serve): void => {
  serveFor(serve, 'Volume', 'volume.set_metadata', volumes);
  serveFor(serve, 'Snapshot', 'volume_snapshot.set_metadata', snapshots);
};
