/** PATCH of an image. New locations are looked at first, and then all changes are made in one step. */

import { hasCode, ShoalError } from '../../proto/error.ts';
import type { Call } from '../http/frame.ts';
import { principalOf } from '../http/port.ts';
import { checkMayChange, checkMaySay, projectIdOf } from './access.ts';
import { clusterStoreName, httpStoreName } from './blobs.ts';
import { parseObjectUrl } from './cluster-object.ts';
import { type Context, imageOf } from './context.ts';
import { checkImageSize } from './digests.ts';
import { locationsMax } from './limits.ts';
import { applyLocationChange, type GivenLocation, statedDigests } from './locations.ts';
import { applyPatch, type Change, type PatchDraft } from './patch.ts';
import { type ImageRow, statusOf } from './records.ts';

const sizeAt = async ({ stores }: Context, url: string, signal: AbortSignal): Promise<number> => {
  const bytes = await stores
    .get(httpStoreName)
    .size(url, signal)
    .catch((cause) => {
      if (!hasCode(cause, 'NOT_FOUND', 'UNREACHABLE')) throw cause;
      throw new ShoalError('BAD_REQUEST', `Invalid location: ${cause.message}`, { cause });
    });
  checkImageSize(bytes);
  return bytes;
};

const newLocations = async (
  context: Context,
  request: Call,
  changes: readonly Change[],
): Promise<readonly GivenLocation[]> => {
  if (!changes.some(({ location }) => location)) return [];
  context.formats.require('imageLocations', 'change the locations of an image');
  const row = await context.rows.show(principalOf(request), imageOf(request));
  checkMayChange(principalOf(request), row);
  const given = changes.flatMap(({ location }) =>
    location?.op === 'add' || (location?.op === 'replace' && !row.data) ? location.given : [],
  );
  if (given.length > locationsMax)
    throw new ShoalError('TOO_LARGE', `An image has at most ${locationsMax} locations`);
  return given;
};

export const updateImage = async (
  context: Context,
  request: Call,
  changes: readonly Change[],
  draft: PatchDraft,
): Promise<ImageRow> => {
  const { runtime, rows, uploads, garbage } = context;
  const [principal, id, { signal }] = [principalOf(request), imageOf(request), request];
  const sizes = new Map<string, number>();
  const locations = await newLocations(context, request, changes);
  for (const given of locations) {
    const object = parseObjectUrl(given.url, request.origin, projectIdOf(principal) ?? '');
    if (object) {
      if (changes.length > 1 || locations.length > 1)
        throw new ShoalError(
          'BAD_REQUEST',
          'Adding an object as a location must be the only change of a request',
        );
      const expected = statedDigests({ data: null }, given);
      const upload = await context.openObject(principal, object, signal);
      return uploads.upload(principal, id, {
        ...upload,
        store: clusterStoreName,
        metadata: given.metadata,
        expected,
      });
    }
    sizes.set(given.url, await sizeAt(context, given.url, signal));
  }

  const row = await rows.change(principal, id, (old) => {
    const next = applyPatch(old, changes, draft);
    checkMaySay(principal, next, old);
    if (
      !['queued', 'uploading'].includes(statusOf(old, runtime.clock.wallMs())) &&
      (next.diskFormat !== old.diskFormat || next.containerFormat !== old.containerFormat)
    )
      throw new ShoalError(
        'FORBIDDEN',
        'Attribute disk_format and container_format can be only replaced for a queued image.',
      );
    if (changes.length === 0) return old;
    return changes.reduce(
      (now, { location }) => (location ? applyLocationChange(now, location, sizes) : now),
      next,
    );
  });
  if (changes.some(({ location }) => location)) await garbage.collect(row);
  return row;
};
