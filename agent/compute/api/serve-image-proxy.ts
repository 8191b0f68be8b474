/** `/images`: the Image service in Nova's oldest words. */
import type { Call } from '../../http/frame.ts';
import { principalOf } from '../../http/port.ts';
import type { Image } from '../../image/port.ts';
import { checkLimit } from '../quota/quotas.ts';
import { isTrue } from '../server/server-request.ts';
import { callerFrom } from '../server/servers.ts';
import { type Context, param, type Serve } from './context.ts';
import { lastOf, linkedPage, numberOf, timeOf } from './list-dialect.ts';
import { metadataHandlers } from './metadata-handlers.ts';
import { linksOf, timeText } from './server-view.ts';

const statuses: Readonly<Record<string, readonly [status: string, progress: number]>> = {
  queued: ['SAVING', 25],
  saving: ['SAVING', 50],
  active: ['ACTIVE', 100],
};
const statusOf = (image: Image) => statuses[image.status] ?? (['UNKNOWN', 0] as const);

const viewBrief = ({ id, name }: Image, origin: string) => ({
  id,
  name,
  links: [
    ...linksOf(origin, `images/${id}`),
    { rel: 'alternate', type: 'application/vnd.openstack.image', href: `${origin}/image/images/${id}` },
  ],
});

const viewDetail = (image: Image, origin: string) => {
  const { instance_uuid: serverId, auto_disk_config: isAuto } = image.properties;
  const [status, progress] = statusOf(image);
  return {
    ...viewBrief(image, origin),
    status,
    progress,
    minRam: image.minRamMiB,
    minDisk: image.minDiskGiB,
    metadata: image.properties,
    created: timeText(image.createdAtMs),
    updated: timeText(image.updatedAtMs),
    server: serverId && { id: serverId, links: linksOf(origin, `servers/${serverId}`) },
    'OS-EXT-IMG-SIZE:size': image.data?.bytes ?? 0,
    'OS-DCF:diskConfig': isAuto && (isTrue(isAuto) ? 'AUTO' : 'MANUAL'),
  };
};

const filterOf = (query: URLSearchParams): ((image: Image) => boolean) => {
  const [name, status, type, server] = ['name', 'status', 'type', 'server'].map((key) => lastOf(query, key));
  const [minRam = 0, minDisk = 0] = [numberOf(query, 'minRam'), numberOf(query, 'minDisk')];
  const sinceMs = timeOf(query, 'changes-since') ?? 0;
  const is = (wanted: string | undefined, value: unknown): boolean =>
    wanted === undefined || wanted === value;
  return (image) =>
    is(name, image.name) &&
    (is(status?.toUpperCase(), statusOf(image)[0]) || is(status, image.status)) &&
    is(type, image.properties.image_type) &&
    is(server?.replace(/^.*\//, ''), image.properties.instance_uuid) &&
    image.minRamMiB >= minRam &&
    image.minDiskGiB >= minDisk &&
    image.updatedAtMs >= sinceMs;
};

const listing =
  <Shown>(view: (image: Image, origin: string) => Shown) =>
  async ({ images }: Context, request: Call) => {
    const found = (await images.list(principalOf(request))).filter(filterOf(request.query));
    const { items, links } = linkedPage(request, found, { idOf: ({ id }) => id });
    return { body: { images: items.map((image) => view(image, request.origin)), images_links: links } };
  };

const imageOf = ({ images }: Context, request: Call): Promise<Image> =>
  images.get(principalOf(request), param(request, 'imageId'));

const showImage: Serve<'showImage'> = async (context, request) => ({
  body: { image: viewDetail(await imageOf(context, request), request.origin) },
});

const deleteImage: Serve<'deleteImage'> = async (context, request) => {
  await context.images.delete(principalOf(request), param(request, 'imageId'));
  request.record('image.delete', param(request, 'imageId'));
  return {};
};

const metadata = metadataHandlers({
  read: async (context, request) => (await imageOf(context, request)).properties,
  async change(context, request, next) {
    const { user } = await context.quotas.limitsOf(callerFrom(principalOf(request)));
    const { id, properties } = await context.images.changeProperties(
      principalOf(request),
      param(request, 'imageId'),
      (old) => {
        const count = Object.keys(next(old)).length;
        checkLimit(user, 'metadata_items', count - Object.keys(old).length, count);
        return next(old);
      },
    );
    request.record('image.update', id);
    return properties;
  },
});

export const imageProxyHandlers = {
  listImages: listing(viewBrief),
  listImagesDetail: listing(viewDetail),
  showImage,
  deleteImage,
  listImageMetadata: metadata.listMetadata,
  replaceImageMetadata: metadata.replaceMetadata,
  updateImageMetadata: metadata.updateMetadata,
  showImageMetadataItem: metadata.showMetadataItem,
  setImageMetadataItem: metadata.setMetadataItem,
  deleteImageMetadataItem: metadata.deleteMetadataItem,
};
