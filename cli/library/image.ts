/** The client library for images, `shoal/image`. `api.d.ts` documents it. */
import { patchImage } from '../../proto/client/image-patch.ts';
import { connect } from '../client.ts';
import type * as Api from './api.d.ts';
import { downloadFile, readImage } from './download.ts';
import { awaitImport, startImport } from './import.ts';
import { asImage, type LogIn, openSession } from './session.ts';
import { uploadFile, uploadStream } from './upload.ts';

const pageImages = 100;

export const openImageClient = async (logIn: LogIn): Promise<Api.ImageClient> => {
  const session = await openSession(logIn);
  return {
    async list(filters = {}) {
      const query = { ...filters, limit: pageImages, marker: undefined };
      return (await session.run((glance) => glance.list('GET /images', { query }))).map(asImage);
    },
    get: session.image,
    create: (fields) =>
      session
        .run((glance) => glance.call('POST /images', { body: { container_format: 'bare', ...fields } }))
        .then(asImage),
    update: (id, fields) => session.run((glance) => patchImage(glance, id, fields)).then(asImage),
    delete: (image) => session.run((glance) => glance.call('DELETE /images/:image', { image })),
    upload: (id, source, options = {}) =>
      typeof source === 'string'
        ? uploadFile(session, id, source, options)
        : uploadStream(session, id, source, options),
    async importFrom(id, uri, options = {}) {
      await startImport(session, id, { name: 'web-download', uri }, options);
      return awaitImport(session, id, options);
    },
    download: (id, path, options = {}) => downloadFile(session, id, path, options),
    async *read(id, options = {}) {
      yield* readImage(session, await session.image(id), options);
    },
  };
};

export const connectImages: typeof Api.connectImages = (options = {}) =>
  openImageClient(() => connect(options));
