/** The client library for images, `shoal/image`. `api.d.ts` documents it. */
import { connect } from '../client.ts';
import type * as Api from './api.d.ts';
import { downloadFile, readImage } from './download.ts';
import { awaitImport, startImport } from './import.ts';
import { imagePath, type LogIn, openSession } from './session.ts';
import { uploadFile, uploadStream } from './upload.ts';

const pageImages = '100';

const patchOf = (fields: Api.ImageFields): readonly object[] =>
  Object.entries(fields).map(([name, value]) => ({
    op: value === undefined ? 'remove' : 'add',
    path: `/${name.replaceAll('~', '~0').replaceAll('/', '~1')}`,
    value,
  }));

export const openImageClient = async (logIn: LogIn): Promise<Api.ImageClient> => {
  const session = await openSession(logIn);
  return {
    async list(filters = {}) {
      const images: Api.Image[] = [];
      for (;;) {
        const query = { ...filters, limit: pageImages, marker: images.at(-1)?.id };
        const page = await session.json<{ images: Api.Image[]; next?: string }>('GET', '/v2/images', {
          query,
        });
        images.push(...page.images);
        if (page.next === undefined) return images;
      }
    },
    get: session.image,
    create: (fields) => session.json('POST', '/v2/images', { json: { container_format: 'bare', ...fields } }),
    update: (id, fields) =>
      session.json('PATCH', imagePath(id), {
        json: patchOf(fields),
        headers: { 'content-type': 'application/openstack-images-v2.1-json-patch' },
      }),
    async delete(id) {
      await session.send('DELETE', imagePath(id));
    },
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
