/** PUT of an object. */

import { ShoalError } from '../../../proto/error.ts';
import { bytes as sizeText } from '../../../proto/size-text.ts';
import type { ApiAnswer } from '../../http/port.ts';
import { authorize, type Context, checkNotDenied } from '../context.ts';
import { objectBytesMax } from '../limits.ts';
import { checkRevival } from '../use-case/check-revival.ts';
import { withRoom } from '../use-case/room.ts';
import { openTarget, storeInto } from '../use-case/store-object.ts';
import { checkVersioned, nullVersion } from '../version/versions.ts';
import { type Ask, asked, readerOf, record, versionAsked } from './ask.ts';
import { putFacts } from './facts.ts';
import { linkAsked, linkHeaders } from './link.ts';
import { checkPutConditions, expectedMd5, stored } from './put-steps.ts';

/** What the client announced. Throws LENGTH_REQUIRED, TOO_LARGE, BAD_REQUEST. */
const announcedBytes = (request: Ask): number | undefined => {
  const { 'content-length': length, 'transfer-encoding': encoding } = request.headers;
  if (length === undefined) {
    if (encoding?.toLowerCase() === 'chunked') return undefined;
    throw new ShoalError('LENGTH_REQUIRED', 'Missing Content-Length header.');
  }
  if (!/^\d{1,15}$/.test(length))
    throw new ShoalError(
      'BAD_REQUEST',
      `Cannot read Content-Length ${JSON.stringify(length)}: expected a number`,
    );
  if (Number(length) > objectBytesMax)
    throw new ShoalError(
      'TOO_LARGE',
      `Your request is too large: an object has at most ${objectBytesMax} bytes (${sizeText(objectBytesMax)})`,
    );
  return Number(length);
};

/** PUT with `?version-id=` and no body: that version becomes the current one again. */
export const restoreVersion = async (context: Context, request: Ask): Promise<ApiAnswer> => {
  const versionId = versionAsked(request) ?? nullVersion;
  const { path, caller } = asked(request);
  if (announcedBytes(request) !== 0)
    throw new ShoalError(
      'BAD_REQUEST',
      'A PUT with version-id restores an old version and must have no body',
    );
  const target = await openTarget(context, path, caller);
  const { place, container } = target;
  if (versionId === nullVersion) throw new ShoalError('BAD_REQUEST', 'Invalid version parameter');
  checkVersioned(place, versionId);
  await authorize(context, 'writeContainer', path, caller);
  await checkNotDenied(context, 's3:GetObjectVersion', { ...path, versionId }, caller, container);
  await checkRevival(context, target, caller, await context.objects.get(place, versionId));
  const row = await withRoom(context, target, 0, async (room) => {
    await room.take();
    return context.objects.restore(place, versionId);
  });
  record(context, request, 'object.restore', path, { versionId });
  return stored(row);
};

export const putObject = async (context: Context, request: Ask): Promise<ApiAnswer> => {
  const what = asked(request);
  const { path, caller } = what;
  const target = await openTarget(context, path, caller, Number(request.headers['content-length']));
  const link = await linkAsked(readerOf(context, request, what), request, path);
  const bytes = announcedBytes(request);
  const md5 = expectedMd5(request);
  const facts = putFacts(context, request, path.object, link?.contentType);
  const condition = await checkPutConditions(context, request, target);
  const row = await storeInto(context, target, {
    source: request.stream,
    facts,
    signal: request.signal,
    bytes,
    md5,
    kind: link && { link: link.link },
    ...condition,
  });
  record(context, request, 'object.put', path, { bytes: row.bytes });
  return stored(row, link ? linkHeaders(link.link, path.project) : {});
};
