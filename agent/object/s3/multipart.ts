/** Uploads in parts over HTTP: create, complete, abort. Their parts are in `part.ts`, their lists in `part-listing.ts`. */
import { hasCode } from '../../../proto/error.ts';
import type { ApiAnswer } from '../../http/port.ts';
import { codeFor } from '../model/policy.ts';
import type { MultipartRow, PartRow } from '../records.ts';
import { archiveObject } from '../use-case/archive.ts';
import { completionCheck } from '../use-case/room.ts';
import { openerFor } from '../use-case/store-object.ts';
import { record, type S3Ask, type S3Context } from './ask.ts';
import { xmlAnswer } from './bucket.ts';
import { openBucket, openTarget, placeIn } from './bucket-access.ts';
import { abortHeaders, expirationHeader } from './expiration.ts';
import { checksumXml, etagOf, factsOfPut, newVersionHeader } from './facts.ts';
import { lockAsked } from './lock-words.ts';
import { ownerFacts } from './object-owner.ts';
import { chooseParts, joinedChecksum, joinedEtag, parseWantedParts, uploadKind } from './part-list.ts';
import { s3Error } from './s3-error.ts';
import { checksumKind, parseChecksumName } from './sign/joined-checksum.ts';
import { sealAsked, sealHeaders } from './sse.ts';
import { storageClassAsked } from './storage-class.ts';
import { checkUploadKey, inputsToInherit, openUpload, orNoUpload, uploadIdOf } from './upload.ts';
import { orNoBucket, writeCheck } from './write-checks.ts';
import { element, root } from './xml.ts';
import { readXml } from './xml-reader.ts';

/** Throws InvalidRequest. */
const checksumAsked = ({ headers }: S3Ask) => {
  const algorithm = headers['x-amz-checksum-algorithm'];
  if (algorithm === undefined && headers['x-amz-checksum-type'] !== undefined)
    throw s3Error('InvalidRequest', 'x-amz-checksum-type requires x-amz-checksum-algorithm');
  if (algorithm === undefined) return undefined;
  const name = parseChecksumName(algorithm);
  return { name, isWhole: checksumKind(name, headers['x-amz-checksum-type']) === 'FULL_OBJECT' };
};

export const createUpload = async (context: S3Context, ask: S3Ask): Promise<ApiAnswer> => {
  const target = await openTarget(context, ask);
  const { place, container } = target;
  const seal = openerFor(context, target, sealAsked(ask.headers))?.seal;
  const facts = { ...factsOfPut(ask.headers), ...ownerFacts(ask, target) };
  const lock = lockAsked(ask, container, context.runtime.clock.wallMs());
  const checksum = checksumAsked(ask);
  const storageClass = storageClassAsked(context, ask.headers);
  const user = ask.principal?.user;
  const created = await context.multiparts
    .create(place, {
      facts,
      inputs: inputsToInherit(ask),
      initiator: user ? { id: user.id, name: user.name } : null,
      ...(checksum && { checksum }),
      ...(lock && { lock }),
      ...{ seal, storageClass, code: codeFor(container, storageClass) },
    })
    .catch(orNoBucket(ask.bucket));
  const { upload } = created;
  record(context, ask, 'object.upload', { upload });
  return xmlAnswer(
    root('InitiateMultipartUploadResult', [
      element('Bucket', ask.bucket),
      element('Key', ask.key),
      element('UploadId', upload),
    ]),
    {
      ...sealHeaders({ seal }),
      ...(await abortHeaders(context, container, created)),
      ...(checksum && {
        'x-amz-checksum-algorithm': checksum.name,
        'x-amz-checksum-type': uploadKind(checksum),
      }),
    },
  );
};

/** What a completion says of the whole. Throws InvalidRequest. */
const checkWhole = (
  { headers }: S3Ask,
  asked: Pick<MultipartRow, 'checksum'> | undefined,
  parts: readonly Pick<PartRow, 'bytes'>[],
): void => {
  const { 'x-amz-mp-object-size': size, 'x-amz-checksum-type': kind } = headers;
  const bytes = parts.reduce((sum, part) => sum + part.bytes, 0);
  if (size !== undefined && size.trim() !== String(bytes))
    throw s3Error(
      'InvalidRequest',
      `The provided 'x-amz-mp-object-size' header value ${size.slice(0, 20)} does not match what was computed: ${bytes}`,
    );
  if (kind === undefined || !asked?.checksum) return;
  if (checksumKind(parseChecksumName(asked.checksum.name), kind) !== uploadKind(asked.checksum))
    throw s3Error('InvalidRequest', 'The checksum type does not match that with which the upload began.');
};

export const completeUpload = async (context: S3Context, ask: S3Ask): Promise<ApiAnswer> => {
  const target = await openUpload(context, ask);
  const { place, container } = target;
  if (!ask.bytes && ask.headers['transfer-encoding'] === undefined) throw s3Error('MalformedXML');
  const wanted = parseWantedParts(await readXml(ask, 'CompleteMultipartUpload'));
  const uploadId = uploadIdOf(ask);
  const asked = await context.multiparts.get(place, uploadId).catch((thrown) => {
    // Completed before: the same again is no error.
    if (hasCode(thrown, 'NOT_FOUND')) return undefined;
    throw thrown;
  });
  if (asked) checkUploadKey(context, ask, asked.seal, asked.checksum !== undefined);
  const checkRoom = await completionCheck(context, container);
  if (container.archive) await archiveObject(context, place, container.archive);
  const row = await context.multiparts
    .complete(place, uploadId, {
      choose(parts) {
        const chosen = chooseParts(wanted, parts, uploadId);
        checkWhole(ask, asked, chosen);
        checkRoom(chosen);
        return chosen;
      },
      etagOf: joinedEtag,
      checksumOf: (parts) => joinedChecksum(asked?.checksum, parts, ask.headers),
      check: writeCheck(ask),
    })
    .catch(orNoUpload(uploadId));
  // Completed before, of other parts.
  if (row.md5 !== joinedEtag(wanted.map(({ etag }) => ({ md5: etag }))))
    throw s3Error('NoSuchUpload', undefined, { fields: { UploadId: uploadId } });
  record(context, ask, 'object.put', { bytes: row.bytes, parts: wanted.length });
  return xmlAnswer(
    root('CompleteMultipartUploadResult', [
      element('Location', `${ask.origin}${ask.path}`),
      element('Bucket', ask.bucket),
      element('Key', ask.key),
      element('ETag', etagOf(row)),
      ...checksumXml(row),
    ]),
    {
      ...newVersionHeader(container, row),
      ...sealHeaders(row),
      ...(await expirationHeader(context, container, row, { name: ask.key, bytes: row.bytes })),
    },
  );
};

export const abortUpload = async (context: S3Context, ask: S3Ask): Promise<ApiAnswer> => {
  const place = placeIn(await openBucket(context, ask), ask.key);
  const uploadId = uploadIdOf(ask);
  await context.multiparts.abort(place, uploadId).catch(orNoUpload(uploadId));
  record(context, ask, 'object.abort', { upload: uploadId });
  return { status: 204 };
};
