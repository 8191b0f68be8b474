/**
 * Walks Amazon's model. Each input member is seen to take effect, to be refused or to be harmless, and each output member
 * is seen in an answer or has a reason to be absent. A newer SDK with a new member fails here.
 */
import test from 'ava';
import { ignored, refusalOf } from '../../../agent/object/s3/inputs.ts';
import { operations } from '../../../agent/object/s3/operations.ts';
import { accessPolicy, policyOf, settingInputs, showBuckets } from './model/bucket-examples.ts';
import { ETag, fullBucket, later, showObjects } from './model/object-examples.ts';
import { openProbe } from './model/probe.ts';
import { leavesOf, model } from './model/schema.ts';
import { showListings, showUploads } from './model/upload-examples.ts';
import { serveS3 } from './serve.ts';

/** Matched against `Operation Path`. */
const absent = [
  [/Checksum(MD5|SHA512|XXHASH\d+)$/, 'Such checksums are refused.'],
  [
    /EventHold|BlockedEncryptionTypes|MFADelete|LambdaFunction|EventBridge|EncryptionContext/,
    'Setting it is refused.',
  ],
  [/RequestCharged$/, 'No bucket makes the requester pay.'],
  [/^(?!GetBucketEncryption).*BucketKeyEnabled$/, 'There is no key service.'],
  [/Restore|ArchiveStatus/, 'No object is archived.'],
  [/Replication|^GetBucketAccelerateConfiguration Status/, 'It cannot be turned on.'],
  [/BucketArn$|BucketLocation(Type|Name)$|^PutObject Size$/, 'Amazon has it for directory buckets.'],
  [/AccessPointAlias$/, 'There are no access points.'],
  [/EmailAddress$/, 'Grants by address are refused.'],
  [/MissingMeta$/, 'All metadata fits into headers.'],
  [
    /^((Create|Abort)MultipartUpload|UploadPart\w*|ListParts|ListMultipartUploads) .*VersionId$(?<!SourceVersionId)/,
    'An upload gets its version when it is complete.',
  ],
];
const isAbsent = (name) => absent.some(([pattern]) => pattern.test(name));

const served = [...model].filter(([name]) => name in operations);

/** Inputs with which each operation succeeds, but for `GetBucketReplication`. */
const openValid = async (probe) => {
  const { send, shows, bucket } = probe;
  const base = await fullBucket(probe);
  const at = { ...base, Key: 'k' };
  const put = { ...at, Body: 'hello', ObjectLockLegalHoldStatus: 'OFF' };
  await shows('PutObject', { ...put, Key: 'source' });
  const Retention = { Mode: 'GOVERNANCE', RetainUntilDate: later };
  const copy = { CopySource: `${base.Bucket}/source` };
  const own = {
    ...settingInputs,
    PutBucketPolicy: { Policy: policyOf(base) },
    PutBucketAcl: { AccessControlPolicy: accessPolicy },
    PutPublicAccessBlock: { PublicAccessBlockConfiguration: {} },
    PutObjectAcl: { AccessControlPolicy: accessPolicy },
    PutObjectTagging: { Tagging: { TagSet: [] } },
    PutObjectRetention: { Retention },
    PutObjectLegalHold: { LegalHold: { Status: 'OFF' } },
    GetObjectAttributes: { ObjectAttributes: ['ETag'] },
    DeleteObjects: { Delete: { Objects: [{ Key: 'other' }] } },
    PutObject: put,
    CopyObject: copy,
    UploadPart: { PartNumber: 1, Body: 'hello' },
    UploadPartCopy: { PartNumber: 1, ...copy },
    CompleteMultipartUpload: { MultipartUpload: { Parts: [{ PartNumber: 1, ETag }] } },
  };
  return async (name) => {
    const has = (member) => model.get(name).inputs.some(({ path }) => path === member);
    if (name === 'ListBuckets') return {};
    if (name === 'CreateBucket') return { Bucket: 'valid' };
    if (name === 'DeleteBucket') return bucket();
    const setter = name.replace(/^Get/, 'Put').replace('PolicyStatus', 'Policy');
    if (!has('Key') && setter !== name && own[setter]) await shows(setter, { ...base, ...own[setter] });
    if (!has('Key')) return { ...base, ...own[name] };
    await shows('PutObject', { ...put, ObjectLockMode: Retention.Mode, ObjectLockRetainUntilDate: later });
    if (!has('UploadId')) return { ...at, ...own[name] };
    const upload = { ...at, UploadId: (await send('CreateMultipartUpload', at)).UploadId };
    await shows('UploadPart', { ...upload, ...own.UploadPart });
    return { ...upload, ...own[name] };
  };
};

/** The input with a member's sample, in the first item of each list on the way. */
const having = (value, [name, ...rest], sample) =>
  Array.isArray(value)
    ? [having(value[0], [name, ...rest], sample)]
    : { ...value, [name]: rest.length === 0 ? sample : having(value?.[name], rest, sample) };

const missing = (code, status) => ({ error: (error) => error === code || error === status });

/** Members that mean the same wherever they are: a wrong value gets this error. */
const spoiled = {
  Bucket: ['no-such-bucket', missing('NoSuchBucket', 404)],
  ExpectedBucketOwner: ['p2', missing('AccessDenied', 403)],
  Key: ['none', { error: (error) => ['NoSuchKey', 'NoSuchUpload', 404].includes(error) }],
  VersionId: ['1700000000.00000_0000000000000000', missing('NoSuchVersion', 404)],
  UploadId: ['00000000-0000-4000-8000-000000000000', missing('NoSuchUpload')],
  ContentMD5: ['AAAAAAAAAAAAAAAAAAAAAA==', missing('BadDigest')],
};

const showShared = async (probe, valid, name, { path, wire }) => {
  if (Object.hasOwn(spoiled, path)) {
    const [value, expected] = spoiled[path];
    await probe.takes(name, () => valid(name), { [path]: value }, expected);
  } else if (wire === 'x-amz-sdk-checksum-algorithm') {
    const input = { ...(await valid(name)), [path]: 'SHA1' };
    const damage = ({ headers }) => Object.assign(headers, { 'x-amz-checksum-sha1': `${'A'.repeat(27)}=` });
    probe.check(name, input, await probe.send(name, input, damage), { error: 'BadDigest' });
    probe.note(probe.inputs, name, { [path]: 'SHA1' });
  }
};

test('each member of each operation takes effect, is refused, or is harmless', async (t) => {
  const probe = await openProbe(t);
  const { send, shows, inputs, outputs, seen } = probe;
  await shows('CreateBucket', { Bucket: 'logs', ACL: 'log-delivery-write' });
  for (const show of [showBuckets, showObjects, showUploads, showListings]) await show(probe);
  const valid = await openValid(probe);
  const isDecided = ({ wire }) => refusalOf(wire) !== undefined || wire in ignored;
  const undecided = [];
  for (const [name, operation] of served)
    for (const member of leavesOf(operation.inputs, isDecided)) {
      const { path, wire, sample } = member;
      const label = `${name} ${path}`;
      const isRoute = wire === `?${operations[name].subresource}`;
      if (isDecided(member) || (wire && !wire.startsWith('<') && !isRoute))
        t.true(operations[name].inputs.has(wire), `${label}: declare ${wire}`);
      if (isDecided(member)) {
        const input = having(await valid(name), path.split('.'), sample);
        t.is((await send(name, input)).error, refusalOf(wire)?.code ?? 'none', label);
        continue;
      }
      if (!inputs.has(label)) await showShared(probe, valid, name, member);
      if (!inputs.has(label)) undecided.push(label);
    }
  t.deepEqual(undecided, []);

  const answered = served.flatMap(([name, operation]) =>
    leavesOf(operation.outputs).map(({ path }) => `${name} ${path}`),
  );
  t.deepEqual(
    answered.filter((label) => !outputs.has(label) && !isAbsent(label)),
    [],
    'never shown',
  );
  t.deepEqual(
    answered.filter((label) => seen.has(label) && isAbsent(label)),
    [],
    'said to be absent',
  );
  for (const [pattern] of absent)
    t.true(
      answered.some((label) => pattern.test(label)),
      String(pattern),
    );
});

test('each declared operation has the route of the model, and every other one is NotImplemented', async (t) => {
  const { call } = await serveS3(t);
  await call('PUT', '/reef');
  await call('PUT', '/reef/a', { body: 'hello' });
  // A form is not in the model. Two others go to endpoints of their own at Amazon.
  t.deepEqual(
    Object.keys(operations).filter((name) => !model.has(name)),
    ['PostObject'],
  );
  for (const [name, { method, uri }] of model) {
    if (name === 'ListDirectoryBuckets' || name === 'WriteGetObjectResponse') continue;
    const declared = operations[name];
    if (declared)
      t.deepEqual([declared.method, declared.target === 'object'], [method, uri.includes('{Key+}')], name);
    else t.is((await call(method, `/reef${uri.replace('{Key+}', 'a')}`)).code, 'NotImplemented', name);
  }
  t.is((await call('GET', '/reef/a?part&partNumber=1&uploadId=u')).code, 'NotImplemented');
  t.is((await call('GET', '/reef/a?part=2')).text, 'hello');
  t.is((await call('GET', '/reef/a', { headers: { 'x-amz-unheard-of': '1' } })).text, 'hello');
});
