/** PutObject. */

import { hasCode } from '../../../proto/error.ts';
import type { ApiAnswer } from '../../http/port.ts';
import { objectBytesMax } from '../limits.ts';
import type { ObjectRow } from '../object-row.ts';
import { storeInto } from '../use-case/store-object.ts';
import { record, type S3Ask, type S3Context } from './ask.ts';
import { openTarget } from './bucket-access.ts';
import { expirationHeader } from './expiration.ts';
import { checksumHeaders, etagOf, factsOfPut, newVersionHeader } from './facts.ts';
import { lockAsked } from './lock-words.ts';
import { ownerFacts } from './object-owner.ts';
import { s3Error } from './s3-error.ts';
import { sealAsked, sealHeaders } from './sse.ts';
import { storageClassAsked, storageClassHeader } from './storage-class.ts';
import { orNoBucket, writeCheck } from './write-checks.ts';

/** Throws MissingContentLength, EntityTooLarge. */
export const announcedBytes = ({ bytes }: S3Ask): number => {
  if (bytes === undefined) throw s3Error('MissingContentLength');
  if (bytes > objectBytesMax)
    throw s3Error('EntityTooLarge', undefined, {
      fields: { ProposedSize: String(bytes), MaxSizeAllowed: String(objectBytesMax) },
    });
  return bytes;
};

/** Bytes that came otherwise than the header says. */
export const orBadDigest =
  ({ md5 }: Pick<S3Ask, 'md5'>) =>
  (cause: unknown): never => {
    if (hasCode(cause, 'UNPROCESSABLE') && md5 !== undefined)
      throw s3Error('BadDigest', undefined, { fields: { ExpectedDigest: md5 }, cause });
    throw cause;
  };

export const putObject = async (context: S3Context, ask: S3Ask): Promise<ApiAnswer> => {
  const target = await openTarget(context, ask, { bytes: ask.bytes });
  // Chunks of HTTP say where they end. Amazon's S3 refuses them; who streams what is not there yet has nothing else.
  const isStreamed = ask.bytes === undefined && ask.headers['transfer-encoding'] !== undefined;
  const bytes = isStreamed ? undefined : announcedBytes(ask);
  const facts = { ...factsOfPut(ask.headers), ...ownerFacts(ask, target) };
  const check = writeCheck(ask);
  const lock = lockAsked(ask, target.container, context.runtime.clock.wallMs());
  const storageClass = storageClassAsked(context, ask.headers);
  check?.(await context.objects.find(target.place));
  const row: ObjectRow = await storeInto(context, target, {
    source: ask.body,
    facts,
    bytes,
    signal: ask.signal,
    checksum: () => ask.checksum,
    wish: sealAsked(ask.headers),
    storageClass,
    md5: ask.md5,
    ...(check && { check }),
    ...(lock && { kind: { lock } }),
  })
    .catch(orBadDigest(ask))
    .catch(orNoBucket(ask.bucket));
  record(context, ask, 'object.put', { bytes: row.bytes });
  return {
    headers: {
      ETag: etagOf(row),
      ...checksumHeaders(row),
      ...sealHeaders(row),
      ...storageClassHeader(row),
      ...newVersionHeader(target.container, row),
      ...(await expirationHeader(context, target.container, row, { name: ask.key, bytes: row.bytes })),
    },
  };
};
