/** The members of the operations that write and read objects, each seen at work. */
import { hash } from 'node:crypto';
import { checksumNames, openChecksum } from '../../../../agent/object/s3/sign/checksum.ts';
import { helloMd5, noonMs } from '../../outline.ts';
import { granted, grantHeaders, isPublic, showAcl } from './bucket-examples.ts';

export const now = new Date(noonMs);
export const later = new Date(Date.UTC(2030, 0, 1));
const earlier = new Date(0);
export const ETag = `"${helloMd5}"`;
const failed = { error: 'PreconditionFailed' };

export const sumOf = (name, text = 'hello') => {
  const sum = openChecksum(name);
  sum.update(Buffer.from(text));
  return { [`Checksum${name}`]: sum.finish() };
};

const key = 'k'.repeat(32);
export const keyShown = { SSECustomerAlgorithm: 'AES256', SSECustomerKeyMD5: hash('md5', key, 'base64') };
export const customerKey = { ...keyShown, SSECustomerKey: Buffer.from(key).toString('base64') };
export const kms = { ServerSideEncryption: 'aws:kms', SSEKMSKeyId: 'k' };
const prefixed = (prefix, members) =>
  Object.fromEntries(Object.entries(members).map(([name, value]) => [prefix + name, value]));

/** `base` works with the key. Each part of the key is spoiled in turn. */
export const showKey = async ({ takes, shows, send, check, note, inputs }, operation, base, prefix = '') => {
  const given = prefixed(prefix, customerKey);
  const keyed = async () => ({ ...(await (base.call?.() ?? base)), ...given });
  await shows(operation, await keyed());
  const refused = { error: (error) => error !== 'none' };
  await takes(operation, keyed, { [`${prefix}SSECustomerAlgorithm`]: 'DES' }, refused);
  await takes(operation, keyed, { [`${prefix}SSECustomerKey`]: 'short' }, refused);
  // The SDK computes the MD5 itself.
  const header = `x-amz-${prefix && 'copy-source-'}server-side-encryption-customer-key-md5`;
  const spoil = ({ headers }) => Object.assign(headers, { [header]: 'x' });
  check(operation, header, await send(operation, await keyed(), spoil), refused);
  note(inputs, operation, given);
};

const described = {
  CacheControl: 'no-store',
  ContentDisposition: 'inline',
  ContentEncoding: 'identity',
  ContentLanguage: 'en',
  ContentType: 'text/x-reef',
  Expires: later,
  Metadata: { colour: 'blue' },
  StorageClass: 'REDUCED_REDUNDANCY',
  WebsiteRedirectLocation: '/new',
  ObjectLockMode: 'GOVERNANCE',
  ObjectLockRetainUntilDate: later,
  ObjectLockLegalHoldStatus: 'ON',
  ...kms,
};

/** A bucket with locks, versions and rules that apply to every key. */
export const fullBucket = async ({ bucket, shows }) => {
  const base = await bucket({ ObjectLockEnabledForBucket: true });
  const rule = { ID: 'r', Status: 'Enabled', Filter: {}, Expiration: { Days: 9 } };
  const Rules = [{ ...rule, AbortIncompleteMultipartUpload: { DaysAfterInitiation: 1 } }];
  await shows('PutBucketLifecycleConfiguration', { ...base, LifecycleConfiguration: { Rules } });
  return base;
};

/** What an upload says of its object. `finish` makes the object of an answer. */
export const showDescription = async (probe, operation, at, more, finish = async (_answer) => {}) => {
  const { takes, send, shows } = probe;
  const then = (reader) => async (answer) => {
    await finish(answer);
    return send(reader, at);
  };
  const base = { ...at, ...more };
  await takes(operation, base, described, described, then('HeadObject'));
  for (const reader of ['HeadObject', 'GetObject'])
    await shows(reader, at, { ...described, ExpiresString: later.toUTCString() });
  await takes(
    operation,
    base,
    { Tagging: 'k=v' },
    { TagSet: [{ Key: 'k', Value: 'v' }] },
    then('GetObjectTagging'),
  );
  for (const reader of ['HeadObject', 'GetObject']) await shows(reader, at, { TagCount: 1 });
  await takes(operation, base, { ACL: 'public-read' }, isPublic, then('GetObjectAcl'));
  for (const [name, permission] of Object.entries(grantHeaders))
    if (name !== 'GrantWrite')
      await takes(operation, base, { [name]: 'id=p2' }, granted(permission), then('GetObjectAcl'));
  await shows(operation, { ...base, ...kms }, kms);
  await shows(operation, { ...base, ...customerKey }, keyShown);
  await showKey(probe, operation, base);
  await takes(operation, base, { Key: 'x'.repeat(1025) }, { error: 'KeyTooLongError' });
};

/** The key has an object. */
export const showWriteConditions = async ({ takes }, operation, base) => {
  await takes(operation, base, { IfNoneMatch: '*' }, failed);
  await takes(operation, base, { IfMatch: '"other"' }, failed);
};

/** `base` copies `hello` from `source`, and `sealed` is the same under a customer's key. */
export const showSource = async (probe, operation, base, { Bucket }) => {
  const { takes, shows } = probe;
  await takes(operation, base, { CopySource: `${Bucket}/none` }, { error: 'NoSuchKey' });
  await takes(operation, base, { ExpectedSourceBucketOwner: 'p2' }, { error: 'AccessDenied' });
  for (const [name, value] of Object.entries(unmet))
    await takes(operation, base, { [`CopySource${name}`]: value }, failed);
  await showKey(probe, operation, { ...base, CopySource: `${Bucket}/sealed` }, 'CopySource');
  await shows(operation, base, { CopySourceVersionId: Boolean });
};

const unmet = { IfMatch: '"other"', IfNoneMatch: ETag, IfModifiedSince: later, IfUnmodifiedSince: earlier };

export const putSources = async ({ shows }, base) => {
  await shows('PutObject', { ...base, Key: 'source', Body: 'hello' });
  await shows('PutObject', { ...base, Key: 'sealed', Body: 'hello', ...customerKey });
};

const showPut = async (probe, base) => {
  const { takes, shows, send } = probe;
  const at = { ...base, Key: 'put' };
  const put = { ...at, Body: 'hello' };
  await showDescription(probe, 'PutObject', at, { Body: 'hello' });
  await takes('PutObject', put, { Body: 'bye', ContentLength: 3 }, { Body: 'bye' }, () =>
    send('GetObject', at),
  );
  await shows('PutObject', put, { ETag, VersionId: Boolean, Expiration: Boolean });
  await showWriteConditions(probe, 'PutObject', put);
  for (const name of checksumNames) {
    const sum = { ...sumOf(name), ChecksumType: 'FULL_OBJECT' };
    await takes('PutObject', put, sumOf(name, 'other'), { error: 'BadDigest' });
    await shows('PutObject', { ...put, ...sumOf(name) }, sum);
    for (const reader of ['HeadObject', 'GetObject']) {
      await shows(reader, { ...at, ChecksumMode: 'ENABLED' }, sum);
      await takes(reader, at, { ChecksumMode: 'ENABLED' }, sum);
    }
    await shows('GetObjectAttributes', { ...at, ObjectAttributes: ['Checksum'] }, { Checksum: sum });
  }
};

const showCopy = async (probe, base) => {
  const { takes, shows, send } = probe;
  const at = { ...base, Key: 'copy' };
  const copy = { ...at, CopySource: `${base.Bucket}/source` };
  await showDescription(probe, 'CopyObject', at, {
    ...copy,
    MetadataDirective: 'REPLACE',
    TaggingDirective: 'REPLACE',
  });
  const head = () => send('HeadObject', { ...at, ChecksumMode: 'ENABLED' });
  await takes(
    'CopyObject',
    { ...copy, ContentType: 'a/b' },
    { MetadataDirective: 'REPLACE' },
    { ContentType: 'a/b' },
    head,
  );
  await takes(
    'CopyObject',
    { ...copy, Tagging: 'k=v' },
    { TaggingDirective: 'REPLACE' },
    { TagCount: 1 },
    head,
  );
  await takes('CopyObject', copy, { WebsiteRedirectLocation: '/a' }, { WebsiteRedirectLocation: '/a' }, head);
  const again = await send('CopyObject', { ...at, Key: 'again', CopySource: `${base.Bucket}/copy` });
  await shows(
    'HeadObject',
    { ...at, Key: 'again' },
    { WebsiteRedirectLocation: undefined, VersionId: again.VersionId },
  );
  await shows('CopyObject', copy, {
    CopyObjectResult: { ETag, LastModified: now },
    VersionId: Boolean,
    Expiration: Boolean,
  });
  await showWriteConditions(probe, 'CopyObject', copy);
  await showSource(probe, 'CopyObject', copy, base);
  for (const name of checksumNames) {
    const CopyObjectResult = { ...sumOf(name), ChecksumType: 'FULL_OBJECT' };
    await takes('CopyObject', copy, { ChecksumAlgorithm: name }, sumOf(name), head);
    // Without the header it stays, also where the bytes are stored anew.
    await shows('CopyObject', { ...at, CopySource: `${base.Bucket}/copy`, ...kms }, { CopyObjectResult });
  }
};

const overridden = [
  'CacheControl',
  'ContentDisposition',
  'ContentEncoding',
  'ContentLanguage',
  'ContentType',
  'Expires',
];

const showReads = async (probe, base) => {
  const { takes, shows } = probe;
  const at = { ...base, Key: 'source' };
  const sealed = { ...base, Key: 'sealed' };
  await shows('GetObject', at, { Body: 'hello' });
  for (const reader of ['GetObject', 'HeadObject']) {
    const facts = { ETag, LastModified: now, ContentLength: 5, AcceptRanges: 'bytes' };
    await shows(reader, at, { ...facts, VersionId: Boolean, Expiration: Boolean });
    for (const [name, value] of Object.entries(unmet))
      await takes(
        reader,
        at,
        { [name]: value },
        { error: (error) => [304, 412, failed.error].includes(error) },
      );
    await takes(reader, at, { Range: 'bytes=1-2' }, { ContentLength: 2 });
    await shows(reader, { ...at, Range: 'bytes=1-2' }, { ContentRange: 'bytes 1-2/5' });
    for (const name of overridden)
      await takes(reader, at, { [`Response${name}`]: described[name] }, { [name]: described[name] });
    await showKey(probe, reader, sealed);
    await shows(reader, { ...sealed, ...customerKey }, keyShown);
  }
  const attributes = { ...at, ObjectAttributes: ['ETag'] };
  const more = { StorageClass: 'STANDARD', ObjectSize: 5 };
  await takes('GetObjectAttributes', attributes, { ObjectAttributes: Object.keys(more) }, more);
  await shows('GetObjectAttributes', { ...at, ObjectAttributes: Object.keys(more) }, more);
  await shows('GetObjectAttributes', attributes, { ETag: helloMd5, LastModified: now, VersionId: Boolean });
  await showKey(probe, 'GetObjectAttributes', { ...attributes, ...sealed });
};

const showParts = async (probe, base) => {
  const { takes, keeps, shows } = probe;
  // None of these takes a customer's key.
  const at = { ...base, Key: 'sealed' };
  await showAcl(probe, 'Object', at);
  const Tagging = { TagSet: [{ Key: 'k', Value: 'v' }] };
  await keeps('PutObjectTagging', at, { Tagging }, ['GetObjectTagging', { ...Tagging, VersionId: Boolean }]);
  await shows('PutObjectTagging', { ...at, Tagging }, { VersionId: Boolean });
  await shows('DeleteObjectTagging', at, { VersionId: Boolean });
  await keeps('PutObjectLegalHold', at, { LegalHold: { Status: 'ON' } }, ['GetObjectLegalHold']);
  const Retention = { Mode: 'GOVERNANCE', RetainUntilDate: later };
  await keeps('PutObjectRetention', at, { Retention }, ['GetObjectRetention']);
  await takes(
    'PutObjectRetention',
    { ...at, Retention: {} },
    { BypassGovernanceRetention: true },
    { error: 'none' },
  );
};

const showDeletions = async ({ takes, shows, send, check, note, inputs, outputs }, base) => {
  const at = { ...base, Key: 'gone' };
  const put = async (more = {}) => ({
    ...at,
    VersionId: (await send('PutObject', { ...at, Body: 'hello', ...more })).VersionId,
  });
  const locked = () => put({ ObjectLockMode: 'GOVERNANCE', ObjectLockRetainUntilDate: later });
  const bypass = { BypassGovernanceRetention: true };
  const batch = ({ Bucket, ...one }, more = {}) => ({ Bucket, Delete: { Objects: [one], ...more } });
  await takes('DeleteObject', locked, bypass, { error: 'none' });
  await takes('DeleteObjects', async () => batch(await locked()), bypass, { Deleted: [{ Key: 'gone' }] });
  for (const given of [{ IfMatch: '"other"' }, { IfMatchSize: 1 }, { IfMatchLastModifiedTime: earlier }])
    await takes('DeleteObject', put, given, failed);
  for (const given of [{ ETag: '"other"' }, { Size: 1 }, { LastModifiedTime: earlier }]) {
    const version = await put();
    const input = batch({ ...version, ...given });
    const Errors = [{ Key: 'gone', VersionId: version.VersionId, Code: failed.error, Message: Boolean }];
    await shows('DeleteObjects', input, { Errors });
    note(inputs, 'DeleteObjects', { Delete: input.Delete });
  }
  const version = await put();
  await takes(
    'DeleteObject',
    { ...at, IfMatch: ETag },
    { VersionId: version.VersionId, IfMatch: undefined },
    { VersionId: version.VersionId },
  );
  await takes(
    'DeleteObject',
    () => put().then(() => ({ ...at, IfMatch: ETag })),
    { Key: 'none' },
    { error: 'NoSuchKey' },
  );
  await takes(
    'DeleteObjects',
    batch(at),
    { Delete: batch(at, { Quiet: true }).Delete },
    { Deleted: undefined },
  );
  const { VersionId } = await shows('DeleteObject', at, { DeleteMarker: true, VersionId: Boolean });
  const Deleted = [{ Key: 'gone', VersionId, DeleteMarker: true, DeleteMarkerVersionId: VersionId }];
  await shows('DeleteObjects', batch({ ...at, VersionId }), { Deleted });
  // Only a refusal has this header.
  for (const reader of ['GetObject', 'HeadObject', 'GetObjectAttributes']) {
    const answer = await send(reader, { ...at, ObjectAttributes: ['ETag'] });
    check(reader, at, answer.headers, { 'x-amz-delete-marker': 'true' });
    note(outputs, reader, { DeleteMarker: true });
  }
};

export const showObjects = async (probe) => {
  const base = await fullBucket(probe);
  await putSources(probe, base);
  for (const show of [showPut, showCopy, showReads, showParts, showDeletions]) await show(probe, base);
};
