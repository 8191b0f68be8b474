/** The image and the flavor for `shoal launch`. */

import { resolve } from 'node:path';
import { unescape as unescapeText } from 'node:querystring';
import { catalogue, catalogueNames, type Distribution, originProperty } from '../../proto/catalogue.ts';
import { type Checksum, checksumText } from '../../proto/checksum.ts';
import { ensureDistribution } from '../../proto/client/distributions.ts';
import { needsOf, type Report, smallestFlavor } from '../../proto/client/launch.ts';
import { persistently } from '../../proto/client/retries.ts';
import { flavorsFor } from '../../proto/client/size.ts';
import { hasCode, ShoalError } from '../../proto/error.ts';
import type { Flavor } from '../../proto/rest/compute/flavor.ts';
import type { Client } from '../client.ts';
import { isWebUrl } from '../cloud/clouds.ts';
import { createImage, isFile, uploadImage } from '../image/create.ts';
import { formatsOfFile } from '../image/format.ts';
import { images } from '../image/images.ts';
import type { Image } from '../library/api.d.ts';
import { hashOfFile } from '../library/upload.ts';
import { say } from '../output.ts';
import { findByNameOrId } from '../resource/find.ts';
import { find } from '../resource/kind.ts';
import {
  checksumProperty,
  fetchImage,
  hasNoData,
  lookUp,
  originOf,
  sourceProperty,
} from './fetched-image.ts';

/** `web`, or else the first free one of `web-2`, `web-3` and so on. */
export const unusedName = (base: string, rows: readonly { readonly name: string | null }[]): string => {
  const taken = new Set(rows.map(({ name }) => name));
  let name = base;
  for (let n = 2; taken.has(name); n += 1) name = `${base}-${n}`;
  return name;
};

const extensions = /(?<=.)(\.(qcow2?|img|raw|vmdk|vhdx?|vdi|ova|iso|tar|zip|gz|xz|bz2|zst))+$/i;
const hashes = /(^|[-_.])[\da-f]{16,}(?=$|[-_.])/g;

/** The file's name without extensions and hashes, which tell people nothing. If nothing is left, its folder's. */
export const imageNameOf = (path: string): string =>
  path
    .split('/')
    .map((part) =>
      part
        .replace(extensions, '')
        .replace(hashes, '')
        .replace(/^[-_]|\p{Cc}/gu, ''),
    )
    .findLast(Boolean)
    ?.slice(0, 240) ?? 'image';

/** A file is uploaded unless the project owns, or an admin has published, an image with the same bytes. */
const imageOfFile = async (api: Client, report: Report, file: string): Promise<Image> => {
  const [sha512, { disk_format }, known] = await Promise.all([
    hashOfFile(file),
    formatsOfFile(file),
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
  const name = begun?.name ?? unusedName(imageNameOf(resolve(file)), known);
  const image = await (begun
    ? uploadImage(api, name, begun.id, { file })
    : createImage(api, name, { file, property: { [sourceProperty]: sha512 } }));
  report({ kind: images.noun, name, id: image.id });
  return image;
};

export interface ImageChoice {
  readonly mirror?: string;
  readonly checksum?: Checksum;
}

/** A name of the catalogue, or a URL. An image that has this name comes first. */
const imageOfOrigin = async (
  api: Client,
  report: Report,
  wanted: string,
  distribution: Distribution | undefined,
  { mirror, checksum }: ImageChoice,
): Promise<Image> => {
  const origin = distribution?.name ?? originOf(new URL(wanted));
  const isOwn = (image: Image): boolean => image.owner === api.projectId;
  const isFetched = (image: Image): boolean => image[originProperty] === origin;
  // An admin also sees what other projects have fetched, and must not boot that.
  const known = (await images.list(api)).filter(
    (image) =>
      !((api.isAdmin || api.isStaff) && isFetched(image)) || isOwn(image) || image.visibility === 'public',
  );
  const isVerified = (image: Image): boolean =>
    !checksum || image[checksumProperty] === checksumText(checksum) || image.os_hash_value === checksum.hex;
  // Renaming a distribution's image makes the next launch fetch a newer build.
  const fetched = known.filter(
    (image) => isFetched(image) && (distribution ? image.name === wanted : isOwn(image)),
  );
  const ready = fetched.filter((image) => !hasNoData(image) && isVerified(image));
  const named = checksum ? [] : known.filter((image) => image.name === wanted && !isFetched(image));
  const own = ready.find(isOwn);
  // Another project cannot replace a verified image by giving one of its own that name.
  if (own ? named.some(isOwn) : named.length > 0)
    return findByNameOrId(images.noun, own ? named.filter(isOwn) : named, wanted);
  const reused = own ?? ready[0];
  if (reused) return reused;

  const unfinished = fetched.filter((image) => isOwn(image) && hasNoData(image));
  // The cluster may be downloading it for the panel.
  if (distribution && unfinished.some((image) => image.status === 'importing' && !image[sourceProperty]))
    return images.show(api, (await ensureDistribution(api, report, distribution)).id);
  const source = distribution ? await lookUp(distribution, mirror) : { url: new URL(wanted), checksum };
  const others = known.filter((image) => !unfinished.includes(image));
  const name = distribution?.name ?? unusedName(imageNameOf(unescapeText(source.url.pathname)), others);
  const fields = { ...distribution?.properties, name, [originProperty]: origin };
  const image = await fetchImage(api, { ...source, fields, unfinished });
  report({ kind: images.noun, name: image.name ?? name, id: image.id });
  return image;
};

/** The small guest that is built on this machine, from Debian's packages. */
const demoName = 'demo';

const imageOfDemo = async (api: Client, report: Report): Promise<Image> => {
  const { guestImage } = await import('../guest/guest.ts');
  const file = await guestImage((line) => say(`Demo guest: ${line}`)).catch((cause: Error) => {
    throw new ShoalError('CONFLICT', `Cannot launch "${demoName}": ${cause.message.trim()}`, { cause });
  });
  return persistently(say, () => imageOfFile(api, report, file));
};

/** In this order: a file, an image of the cloud, a name of the catalogue, a URL or the demo guest. */
export const ensureImage = async (
  api: Client,
  report: Report,
  wanted: string,
  choice: ImageChoice,
): Promise<Image> => {
  const isUrl = Boolean(isWebUrl(wanted));
  if (choice.checksum && !isUrl)
    throw new ShoalError('BAD_REQUEST', 'Cannot use --checksum: it is only for a URL');
  if (isFile(wanted)) return persistently(say, () => imageOfFile(api, report, wanted));
  const distribution = catalogue.find(({ name }) => name === wanted);
  if (distribution || isUrl) return imageOfOrigin(api, report, wanted, distribution, choice);
  return find(api, images, wanted).catch((thrown: unknown) => {
    if (!hasCode(thrown, 'NOT_FOUND')) throw thrown;
    if (wanted === demoName) return imageOfDemo(api, report);
    throw new ShoalError(
      'NOT_FOUND',
      `Cannot launch "${wanted}": it is neither a file nor the name or id of an image, an http or https URL, or one of ${catalogueNames}`,
    );
  });
};

export const chooseFlavor = async (api: Client, image: Image): Promise<Flavor> => {
  const smallest = smallestFlavor(await flavorsFor(api), image);
  if (smallest) return smallest;
  const { ram, disk } = needsOf(image);
  throw new ShoalError(
    'NOT_FOUND',
    `Cannot find a flavor with ${ram} MiB of memory and ${disk} GiB of disk. Give one with --flavor`,
  );
};
