/** Nova's proxy for the Image service. */
import { MetaBody, MetadataBody } from './metadata.ts';
import { call, lastProxyVersion } from './schema.ts';

const images = { until: lastProxyVersion };
const metadata = { until: 38 };

export const imageProxyRoutes = {
  listImages: call('listImages', 'GET /images', 'project', { ...images, exact: true }),
  listImagesDetail: call('listImagesDetail', 'GET /images/detail', 'project', images),
  showImage: call('showImage', 'GET /images/:imageId', 'project', images),
  deleteImage: call('deleteImage', 'DELETE /images/:imageId', 'member', { ...images, status: 204 }),
  listImageMetadata: call('listImageMetadata', 'GET /images/:imageId/metadata', 'project', metadata),
  replaceImageMetadata: call('replaceImageMetadata', 'PUT /images/:imageId/metadata', 'member', {
    ...metadata,
    body: MetadataBody,
  }),
  updateImageMetadata: call('updateImageMetadata', 'POST /images/:imageId/metadata', 'member', {
    ...metadata,
    body: MetadataBody,
  }),
  showImageMetadataItem: call(
    'showImageMetadataItem',
    'GET /images/:imageId/metadata/:key',
    'project',
    metadata,
  ),
  setImageMetadataItem: call('setImageMetadataItem', 'PUT /images/:imageId/metadata/:key', 'member', {
    ...metadata,
    body: MetaBody,
  }),
  deleteImageMetadataItem: call(
    'deleteImageMetadataItem',
    'DELETE /images/:imageId/metadata/:key',
    'member',
    { ...metadata, status: 204 },
  ),
} as const;
