/** The members of multipart uploads and of listings, each seen at work. */
import { checksumNames } from '../../../../agent/object/s3/sign/checksum.ts';
import {
  customerKey,
  ETag,
  fullBucket,
  keyShown,
  kms,
  now,
  putSources,
  showDescription,
  showKey,
  showSource,
  showWriteConditions,
  sumOf,
} from './object-examples.ts';

const Owner = { ID: 'p1', DisplayName: 'p1' };
const starter = { Owner, Initiator: { ID: 'u-p1', DisplayName: 'u-p1' }, StorageClass: 'STANDARD' };
const part = { PartNumber: 1, Body: 'hello' };
const listed = (more = {}) => ({ MultipartUpload: { Parts: [{ PartNumber: 1, ETag, ...more }] } });

const showChecksums = async ({ takes, shows, send }, at, begin, copy) => {
  for (const name of checksumNames) {
    const kind = {
      ChecksumAlgorithm: name,
      ChecksumType: name.startsWith('CRC') ? 'FULL_OBJECT' : 'COMPOSITE',
    };
    const [sum, wrong] = [sumOf(name), sumOf(name, 'other')];
    const upload = await begin(kind);
    await takes('CreateMultipartUpload', at, kind, kind, ({ UploadId }) =>
      send('ListParts', { ...at, UploadId }),
    );
    await shows('CreateMultipartUpload', { ...at, ...kind }, kind);
    await takes('UploadPart', { ...upload, ...part }, wrong, { error: 'BadDigest' });
    await shows('UploadPart', { ...upload, ...part }, sum);
    await shows('UploadPartCopy', { ...upload, ...copy }, { CopyPartResult: sum });
    await shows('ListParts', upload, { ...kind, Parts: [sum] });
    const ready = async () => ({ ...(await begin(kind)), ...listed() });
    await takes('CompleteMultipartUpload', ready, wrong, { error: 'BadDigest' });
    await takes('CompleteMultipartUpload', ready, listed(wrong), { error: 'InvalidPart' });
    const whole = { [`Checksum${name}`]: Boolean, ChecksumType: kind.ChecksumType };
    await shows('CompleteMultipartUpload', { ...upload, ...listed(sum) }, whole);
    await shows(
      'GetObjectAttributes',
      { ...at, ObjectAttributes: ['ObjectParts'] },
      { ObjectParts: { Parts: [sum] } },
    );
  }
  // What cannot be checked is not passed over.
  const plain = async () => ({ ...(await begin()), ...listed() });
  await takes('CompleteMultipartUpload', plain, sumOf('CRC32'), { error: 'InvalidRequest' });
  await takes('CompleteMultipartUpload', plain, listed(sumOf('CRC32')), { error: 'InvalidPart' });
  const summed = async () => ({ ...(await begin({ ChecksumAlgorithm: 'CRC32' })), ...listed() });
  await takes(
    'CompleteMultipartUpload',
    summed,
    { ChecksumType: 'FULL_OBJECT' },
    { error: 'InvalidRequest' },
  );
  await takes('CreateMultipartUpload', at, { ChecksumType: 'COMPOSITE' }, { error: 'InvalidRequest' });
};

export const showUploads = async (probe) => {
  const { takes, shows, send } = probe;
  const base = await fullBucket(probe);
  await putSources(probe, base);
  const at = { ...base, Key: 'parts' };
  const copy = { PartNumber: 1, CopySource: `${base.Bucket}/source` };
  /** With one part. */
  const begin = async (more = {}) => {
    const upload = { ...at, UploadId: (await send('CreateMultipartUpload', { ...at, ...more })).UploadId };
    await send('UploadPart', { ...upload, ...part, ...(more.SSECustomerKey && customerKey) });
    return upload;
  };
  await showDescription(probe, 'CreateMultipartUpload', at, {}, async ({ UploadId }) => {
    await send('UploadPart', { ...at, UploadId, ...part });
    await send('CompleteMultipartUpload', { ...at, UploadId, ...listed() });
  });
  const abort = { AbortDate: (date) => date > now, AbortRuleId: 'r' };
  await shows('CreateMultipartUpload', at, { ...at, ...abort, UploadId: Boolean });
  await showChecksums(probe, at, begin, copy);

  const upload = await begin(kms);
  const sealed = await begin(customerKey);
  const parts = () => send('ListParts', upload);
  for (const [operation, own] of Object.entries({ UploadPart: part, UploadPartCopy: copy })) {
    await shows(operation, { ...upload, ...own }, kms);
    await shows(operation, { ...sealed, ...own, ...customerKey }, keyShown);
    await showKey(probe, operation, { ...sealed, ...own });
    await takes(operation, { ...upload, ...own }, { PartNumber: 10_001 }, { error: 'InvalidArgument' });
  }
  await takes(
    'UploadPart',
    { ...upload, ...part },
    { Body: 'bye', ContentLength: 3 },
    { ETag: (one) => one !== ETag },
  );
  await shows('UploadPart', { ...upload, ...part }, { ETag });
  await shows('UploadPartCopy', { ...upload, ...copy }, { CopyPartResult: { ETag, LastModified: now } });
  await showSource(probe, 'UploadPartCopy', { ...upload, ...copy }, base);
  const ranged = { CopySourceRange: 'bytes=1-2', PartNumber: 2 };
  await takes('UploadPartCopy', { ...upload, ...copy }, ranged, { Parts: [{}, { Size: 2 }] }, parts);
  await showKey(probe, 'ListParts', sealed);
  await takes('ListParts', upload, { MaxParts: 1 }, { Parts: [{ PartNumber: 1 }] });
  await takes('ListParts', upload, { PartNumberMarker: '1' }, { Parts: [{ PartNumber: 2 }] });
  const page = { PartNumberMarker: '0', NextPartNumberMarker: '1', MaxParts: 1, IsTruncated: true };
  const first = [{ PartNumber: 1, LastModified: now, ETag, Size: 5 }];
  await shows('ListParts', { ...(await begin()), MaxParts: 1 }, { Parts: first });
  await shows('ListParts', { ...upload, MaxParts: 1 }, { ...upload, ...abort, ...starter, ...page });

  const ready = async (more) => ({ ...(await begin(more)), ...listed() });
  await showKey(probe, 'CompleteMultipartUpload', () => ready(customerKey));
  await showWriteConditions(probe, 'CompleteMultipartUpload', ready);
  await takes('CompleteMultipartUpload', ready, { MpuObjectSize: 6 }, { error: 'InvalidRequest' });
  const done = { ...at, ...kms, Location: Boolean, ETag: Boolean, VersionId: Boolean, Expiration: Boolean };
  await shows('CompleteMultipartUpload', await ready(kms), done);
  for (const reader of ['GetObject', 'HeadObject']) {
    await takes(reader, at, { PartNumber: 1 }, { PartsCount: 1 });
    await shows(reader, { ...at, PartNumber: 1 }, { PartsCount: 1 });
  }
  const attributes = { ...at, ObjectAttributes: ['ObjectParts'] };
  const ObjectParts = {
    ...page,
    MaxParts: 1000,
    IsTruncated: false,
    TotalPartsCount: 1,
    Parts: [{ PartNumber: 1, Size: 5 }],
  };
  await shows('GetObjectAttributes', attributes, { ObjectParts });
  for (const given of [{ MaxParts: 0 }, { PartNumberMarker: '1' }])
    await takes('GetObjectAttributes', attributes, given, { ObjectParts: { Parts: undefined } });
};

export const showListings = async (probe) => {
  const { takes, shows, send } = probe;
  const base = await fullBucket(probe);
  const kind = { ChecksumAlgorithm: ['CRC32'], ChecksumType: 'FULL_OBJECT' };
  for (const Key of ['a', 'a', 'b/ 1', 'c']) {
    await send('PutObject', { ...base, Key, Body: 'hello', ...sumOf('CRC32') });
    await send('CreateMultipartUpload', { ...base, Key, ChecksumAlgorithm: 'CRC32' });
  }
  const object = { Key: 'a', LastModified: now, ETag, Size: 5, StorageClass: 'STANDARD', Owner, ...kind };
  const upload = {
    Key: 'a',
    UploadId: Boolean,
    Initiated: now,
    ...starter,
    ChecksumAlgorithm: 'CRC32',
    ChecksumType: 'COMPOSITE',
  };
  const Name = base.Bucket;
  for (const { operation, list, max, marker, item, more } of [
    {
      operation: 'ListObjects',
      list: 'Contents',
      max: 'MaxKeys',
      marker: 'Marker',
      item: object,
      more: { Name, NextMarker: 'a' },
    },
    {
      operation: 'ListObjectsV2',
      list: 'Contents',
      max: 'MaxKeys',
      marker: 'StartAfter',
      item: object,
      more: { Name, KeyCount: 1, NextContinuationToken: Boolean },
    },
    {
      operation: 'ListObjectVersions',
      list: 'Versions',
      max: 'MaxKeys',
      marker: 'KeyMarker',
      item: { ...object, VersionId: Boolean, IsLatest: true },
      more: { Name, NextKeyMarker: 'a', NextVersionIdMarker: Boolean },
    },
    {
      operation: 'ListMultipartUploads',
      list: 'Uploads',
      max: 'MaxUploads',
      marker: 'KeyMarker',
      item: upload,
      more: { ...base, NextKeyMarker: 'a', NextUploadIdMarker: Boolean },
    },
  ]) {
    const only = (Key) => ({ [list]: [{ Key }] });
    await takes(operation, base, { Prefix: 'c' }, only('c'));
    await takes(operation, base, { [max]: 1 }, only('a'));
    await takes(operation, base, { [marker]: 'b/ 1' }, only('c'));
    await takes(operation, { ...base, Prefix: 'b' }, { EncodingType: 'url' }, only('b/%201'));
    await takes(operation, base, { Delimiter: '/' }, { CommonPrefixes: [{ Prefix: 'b/' }] });
    const asked = { Prefix: 'b', Delimiter: '/', EncodingType: 'url', [marker]: 'a' };
    await shows(operation, { ...base, ...asked }, { ...asked, CommonPrefixes: [{ Prefix: 'b/' }] });
    const page = { ...base, [max]: 1, Delimiter: '/', FetchOwner: true };
    const first = await shows(operation, page, { [list]: [item], [max]: 1, IsTruncated: true, ...more });
    for (const name of ['ContinuationToken', 'VersionIdMarker', 'UploadIdMarker'].filter(
      (one) => first[`Next${one}`],
    )) {
      const next = { [name]: first[`Next${name}`] };
      const from = { ...base, [max]: 1, KeyMarker: 'a' };
      await takes(operation, from, next, only(name === 'ContinuationToken' ? 'b/ 1' : 'a'));
      await shows(operation, { ...from, ...next }, next);
    }
  }
  await takes('ListObjectsV2', { ...base, Prefix: 'c' }, { FetchOwner: true }, { Contents: [{ Owner }] });
  const { VersionId } = await send('DeleteObject', { ...base, Key: 'c' });
  await shows('ListObjectVersions', base, {
    DeleteMarkers: [{ Key: 'c', VersionId, Owner, IsLatest: true, LastModified: Boolean }],
  });
};
