/** The image and the flavor for `shoal launch`. */

import { basename } from 'node:path';
import { needsOf, type Report, smallestFlavor } from '../../proto/client/launch.ts';
import { hasCode, ShoalError } from '../../proto/error.ts';
import type { Flavor } from '../../proto/rest/compute/flavor.ts';
import type { Client } from '../client.ts';
import { createImage, isFile, uploadImage } from '../image/create.ts';
import { formatsOfFile } from '../image/format.ts';
import { images } from '../image/images.ts';
import type { Image } from '../library/api.d.ts';
import { hashOfFile } from '../library/upload.ts';
import { find } from '../resource/kind.ts';
import { flavors } from '../server/flavors.ts';

/** `web`, or else the first free one of `web-2`, `web-3` and so on. */
export const unusedName = (base: string, rows: readonly { readonly name: string | null }[]): string => {
  const taken = new Set(rows.map(({ name }) => name));
  let name = base;
  for (let n = 2; taken.has(name); n += 1) name = `${base}-${n}`;
  return name;
};

const stemOf = (file: string): string =>
  basename(file).replace(/(?<=.)(\.(qcow2?|img|raw|vmdk|vhdx?|vdi|ova|iso|tar|zip|gz|xz|bz2|zst))+$/i, '');

/** Lets a later launch resume an interrupted upload of the same file. */
const sourceProperty = 'shoal_source_sha512';

/** A file is uploaded unless the project owns, or an admin has published, an image with the same bytes. */
export const ensureImage = async (api: Client, report: Report, imageOrFile: string): Promise<Image> => {
  if (!isFile(imageOrFile))
    return find(api, images, imageOrFile).catch((thrown: unknown) => {
      if (!hasCode(thrown, 'NOT_FOUND')) throw thrown;
      throw new ShoalError(
        'NOT_FOUND',
        `Cannot launch "${imageOrFile}": it is neither a file nor the name or id of an image`,
      );
    });
  const [sha512, { disk_format }, known] = await Promise.all([
    hashOfFile(imageOrFile),
    formatsOfFile(imageOrFile),
    images.list(api),
  ]);
  const same = known
    .filter((image) => image.owner === api.projectId || image.visibility === 'public')
    .find(
      (image) =>
        image.os_hash_value === sha512 && image.disk_format === disk_format && image.status === 'active',
    );
  if (same) return same;
  const begun = known.find(
    (image) => image.owner === api.projectId && image[sourceProperty] === sha512 && image.size === null,
  );
  const name = begun?.name ?? unusedName(stemOf(imageOrFile), known);
  const image = await (begun
    ? uploadImage(api, name, begun.id, { file: imageOrFile })
    : createImage(api, name, { file: imageOrFile, property: { [sourceProperty]: sha512 } }));
  report({ kind: images.noun, name, id: image.id });
  return image;
};

export const chooseFlavor = async (api: Client, image: Image): Promise<Flavor> => {
  const smallest = smallestFlavor(await flavors.list(api), image);
  if (smallest) return smallest;
  const { ram, disk } = needsOf(image);
  throw new ShoalError(
    'NOT_FOUND',
    `Cannot find a flavor with ${ram} MiB of memory and ${disk} GiB of disk. Give one with --flavor`,
  );
};
