/** Changes an image with a JSON patch. */
import type { Image } from '../rest/image-answers.ts';
import type { Service } from './port.ts';

/** A value of `undefined` removes a custom property. */
export const patchImage = (glance: Service<'image'>, image: string, fields: object): Promise<Image> =>
  glance.call('PATCH /images/:image', {
    image,
    headers: { 'content-type': 'application/openstack-images-v2.1-json-patch' },
    body: Object.entries(fields).map(([name, value]) => ({
      op: value === undefined ? 'remove' : 'add',
      path: `/${name.replaceAll('~', '~0').replaceAll('/', '~1')}`,
      value,
    })),
  });
