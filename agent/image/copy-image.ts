/** A new image from a saved one. It is created and filled like any other, so its quota and format are checked. */
import { accessNote, missingNote, revivedNote } from '../../proto/copy-result.ts';
import { hasCode, ShoalError } from '../../proto/error.ts';
import { readSavedContent } from '../chunk/content/saved-content.ts';
import { contentLength } from '../chunk/port.ts';
import { findCurrent, type ReadSavedChunk, type Restoring } from '../flow/restoring.ts';
import type { Principal } from '../http/port.ts';
import { clusterKeyOf } from './blobs.ts';
import { manifestBlobKey } from './manifest.ts';
import type { Images } from './port.ts';
import { checkSettable } from './properties.ts';
import type { ImageRow, ManifestRow } from './records.ts';

type Copy = (id: string, notes: string[], readChunk: ReadSavedChunk) => Promise<void>;

const references = ['kernel_id', 'ramdisk_id'];

/** Kernels and ramdisks come before the images that name them. */
export const imagesInOrder = (saved: readonly ImageRow[]): ImageRow[] => {
  const rank = ({ properties }: ImageRow): number => Number(references.some((name) => name in properties));
  return saved.filter(({ status }) => status !== 'deleted').sort((a, b) => rank(a) - rank(b));
};

/** The project's own image or its copy, or else the original in whichever project. */
export const findImage = async (
  images: Images,
  restoring: Restoring,
  savedId: string,
): Promise<ImageRow | undefined> => {
  const own = async (id: string): Promise<ImageRow | undefined> => {
    const image = await images.find(id);
    return image?.owner === restoring.projectId ? image : undefined;
  };
  return (await findCurrent(restoring, savedId, own)) ?? images.find(savedId);
};

const isSettable = (name: string): boolean => {
  try {
    checkSettable(name);
    return true;
  } catch (error) {
    if (!hasCode(error, 'FORBIDDEN')) throw error;
    return false;
  }
};

const principalOf = ({ projectId, userId, isAdmin }: Restoring): Principal => {
  const domain = { id: '', name: '' };
  const role = isAdmin ? 'admin' : 'member';
  return {
    user: { id: userId, name: '', domain },
    scope: { kind: 'project', id: projectId, name: '', domain },
    roles: [{ id: role, name: role }],
    ...{ methods: [], auditIds: [], issuedAtMs: 0, expiresAtMs: 0 },
  };
};

/** The work of copying it, or the reason why it is left out. `manifests` are the saved rows of `image-manifest`. */
export const copyImage = (
  images: Images,
  restoring: Restoring,
  image: ImageRow,
  manifests: readonly { readonly partitionKey: string; readonly sortKey: string; readonly row: unknown }[],
): Copy | string => {
  const { data, status } = image;
  if (status === 'deactivated') return 'An admin had deactivated it.';
  if (status !== 'active' || !data) return 'It had no data yet.';
  const key = clusterKeyOf(image);
  if (key === undefined) return 'Its data was in a store outside the cluster.';
  const pages = manifests
    .filter(({ partitionKey, sortKey }) => manifestBlobKey(partitionKey, sortKey) === key)
    .map(({ row }) => (row as ManifestRow).content);
  if (pages.reduce((sum, page) => sum + contentLength(page), 0) !== data.bytes)
    return missingNote('The backup has only a part of its data.');

  return async (id, notes, readChunk) => {
    const properties = Object.fromEntries(
      Object.entries(image.properties).filter(([name]) => isSettable(name)),
    );
    for (const name of references) {
      const other = properties[name] && (await findImage(images, restoring, properties[name]));
      if (other) properties[name] = other.id;
    }
    const isOpen = image.visibility === 'public' || image.visibility === 'community';
    const mayPublish = restoring.isHome && (restoring.isAdmin || image.visibility === 'community');
    if (isOpen && !mayPublish) notes.push(accessNote(`It was ${image.visibility}, and is private now.`));
    if (isOpen && mayPublish) notes.push(revivedNote(`its visibility is ${image.visibility}`));
    if (image.members?.length) notes.push(accessNote('It is no longer shared with other projects.'));
    if ('block_device_mapping' in properties) notes.push('It names volume snapshots by their old ids.');
    await images.create(principalOf(restoring), {
      ...properties,
      ...{ id, name: image.name, tags: image.tags, protected: image.protected, os_hidden: image.hidden },
      ...{ disk_format: image.diskFormat, container_format: image.containerFormat },
      ...{ min_disk: image.minDiskGiB, min_ram: image.minRamMiB },
      visibility: isOpen && !mayPublish ? 'private' : image.visibility,
    });
    // The upload words a failure of its source in its own way.
    let failure: unknown;
    async function* source(): AsyncGenerator<Uint8Array, void> {
      try {
        for (const page of pages) yield* readSavedContent(page, readChunk, undefined, () => {});
      } catch (error) {
        failure = error;
        throw error;
      }
    }
    await images
      .fill(id, { source: source(), bytes: data.bytes, signal: restoring.signal })
      .catch((error: unknown) => {
        throw failure instanceof ShoalError ? failure : error;
      });
  };
};
