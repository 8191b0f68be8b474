/** The members of the operations on buckets, each seen at work. */
import { noonMs } from '../../outline.ts';
import { hook } from './probe.ts';

const owner = { ID: 'p1', DisplayName: 'p1' };
const everybody = 'http://acs.amazonaws.com/groups/global/AllUsers';
const TagSet = [{ Key: 'k', Value: 'v' }];
export const granted = (Permission) => ({
  Grants: (grants) => grants.some((one) => one.Grantee.ID === 'p2' && one.Permission === Permission),
});
export const isPublic = { Grants: (grants) => grants.some(({ Grantee }) => Grantee.URI === everybody) };
export const grantHeaders = {
  GrantRead: 'READ',
  GrantWrite: 'WRITE',
  GrantReadACP: 'READ_ACP',
  GrantWriteACP: 'WRITE_ACP',
  GrantFullControl: 'FULL_CONTROL',
};
const Grants = [
  { Grantee: { Type: 'Group', URI: everybody }, Permission: 'READ' },
  { Grantee: { Type: 'CanonicalUser', ID: 'p2', DisplayName: 'p2' }, Permission: 'WRITE' },
];
export const accessPolicy = { Owner: owner, Grants };
const byMail = [
  { Grantee: { Type: 'AmazonCustomerByEmail', EmailAddress: 'a@example.org' }, Permission: 'READ' },
];
const unresolvable = { error: 'UnresolvableGrantByEmailAddress' };

/** Of a bucket or an object. */
export const showAcl = async ({ takes, keeps, send }, kind, base) => {
  const [put, get] = [`Put${kind}Acl`, `Get${kind}Acl`];
  const look = () => send(get, base);
  await takes(put, base, { ACL: 'public-read' }, isPublic, look);
  for (const [name, permission] of Object.entries(grantHeaders))
    await takes(put, base, { [name]: 'id=p2' }, granted(permission), look);
  await keeps(put, base, { AccessControlPolicy: accessPolicy }, [get, accessPolicy]);
  await takes(put, base, { AccessControlPolicy: { Owner: { ID: 'p2' }, Grants } }, { error: 'AccessDenied' });
  await takes(put, base, { AccessControlPolicy: { Grants: byMail } }, unresolvable);
};

const showCreation = async ({ takes, shows, send }) => {
  let count = 0;
  const fresh = () => ({ Bucket: `made-${++count}` });
  const made = (given, reader, expected) =>
    takes('CreateBucket', fresh, given, expected, () => send(reader, { Bucket: `made-${count}` }));
  const located = { CreateBucketConfiguration: { LocationConstraint: 'far' } };
  await made(located, 'GetBucketLocation', { LocationConstraint: 'far' });
  const far = { Bucket: 'made-2' };
  await shows('GetBucketLocation', far, { LocationConstraint: 'far' });
  await shows('HeadBucket', far, { BucketRegion: 'far' });
  await made({ CreateBucketConfiguration: { Tags: TagSet } }, 'GetBucketTagging', { TagSet });
  await made({ ACL: 'public-read' }, 'GetBucketAcl', isPublic);
  for (const [name, permission] of Object.entries(grantHeaders))
    await made({ [name]: 'id=p2' }, 'GetBucketAcl', granted(permission));
  await made({ ObjectLockEnabledForBucket: true }, 'GetObjectLockConfiguration', { error: 'none' });
  await made({ ObjectOwnership: 'ObjectWriter' }, 'GetBucketOwnershipControls', { error: 'none' });
  await takes('CreateBucket', fresh, { Bucket: 'UPPER' }, { error: 'InvalidBucketName' });
  await shows('CreateBucket', { Bucket: 'zebra' }, { Location: '/zebra' });

  const zebra = { Name: 'zebra', CreationDate: new Date(noonMs), BucketRegion: 'us-east-1' };
  await shows('ListBuckets', { Prefix: 'z' }, { Buckets: [zebra], Owner: owner, Prefix: 'z' });
  await takes('ListBuckets', {}, { Prefix: 'z' }, { Buckets: [zebra] });
  await takes('ListBuckets', {}, { BucketRegion: 'far' }, { Buckets: [{ Name: 'made-2' }] });
  const page = { Prefix: 'made-', MaxBuckets: 1 };
  await takes('ListBuckets', { Prefix: 'made-' }, { MaxBuckets: 1 }, { Buckets: [{ Name: 'made-1' }] });
  const { ContinuationToken } = await shows('ListBuckets', page, { ContinuationToken: Boolean });
  await takes('ListBuckets', page, { ContinuationToken }, { Buckets: [{ Name: 'made-10' }] });
};

const day = new Date(Date.UTC(2030, 0, 1));
const noncurrent = { NoncurrentDays: 3, NewerNoncurrentVersions: 2 };
const Expiration = { Days: 9 };
const Rules = [
  { Prefix: 'a', Expiration: { Date: day }, AbortIncompleteMultipartUpload: { DaysAfterInitiation: 2 } },
  {
    Filter: { Prefix: 'b' },
    Expiration: { ExpiredObjectDeleteMarker: true },
    NoncurrentVersionExpiration: noncurrent,
  },
  { Filter: { Tag: TagSet[0] }, Transitions: [{ Days: 1, StorageClass: 'STANDARD_IA' }] },
  { Filter: { ObjectSizeGreaterThan: 1 }, Transitions: [{ Date: day, StorageClass: 'STANDARD_IA' }] },
  {
    Filter: { ObjectSizeLessThan: 9 },
    NoncurrentVersionTransitions: [{ ...noncurrent, StorageClass: 'STANDARD_IA' }],
  },
  {
    Filter: { And: { Prefix: 'c', Tags: TagSet, ObjectSizeGreaterThan: 1, ObjectSizeLessThan: 9 } },
    Expiration,
  },
].map((rule, at) => ({ ...rule, ID: `r${at}`, Status: 'Disabled' }));

const listener = (Id) => ({
  Id,
  Events: ['s3:ObjectCreated:Put'],
  Filter: { Key: { FilterRules: [{ Name: 'prefix', Value: 'a' }] } },
});
const redirect = { HostName: 'example.org', Protocol: 'https' };

/** Name after Put and Get, the member that holds the document, whether answers have it too, and documents. */
export const settings = [
  {
    name: 'BucketCors',
    member: 'CORSConfiguration',
    documents: [
      {
        CORSRules: [
          {
            ID: 'r',
            AllowedMethods: ['GET'],
            AllowedOrigins: ['*'],
            AllowedHeaders: ['a'],
            ExposeHeaders: ['b'],
            MaxAgeSeconds: 5,
          },
        ],
      },
    ],
  },
  {
    name: 'BucketEncryption',
    member: 'ServerSideEncryptionConfiguration',
    isWrapped: true,
    documents: [
      {
        Rules: [
          {
            ApplyServerSideEncryptionByDefault: { SSEAlgorithm: 'aws:kms', KMSMasterKeyID: 'k' },
            BucketKeyEnabled: true,
          },
        ],
      },
    ],
  },
  { name: 'BucketLifecycleConfiguration', member: 'LifecycleConfiguration', documents: [{ Rules }] },
  {
    name: 'BucketLogging',
    member: 'BucketLoggingStatus',
    documents: [{ SimplePrefix: {} }, { PartitionedPrefix: { PartitionDateSource: 'EventTime' } }].map(
      (format) => ({
        LoggingEnabled: {
          TargetBucket: 'logs',
          TargetPrefix: 'p',
          TargetGrants: Grants,
          TargetObjectKeyFormat: format,
        },
      }),
    ),
  },
  {
    name: 'BucketNotificationConfiguration',
    member: 'NotificationConfiguration',
    documents: [
      {
        TopicConfigurations: [{ ...listener('t'), TopicArn: hook }],
        QueueConfigurations: [{ ...listener('q'), QueueArn: hook }],
      },
    ],
  },
  {
    name: 'BucketOwnershipControls',
    member: 'OwnershipControls',
    isWrapped: true,
    documents: [{ Rules: [{ ObjectOwnership: 'ObjectWriter' }] }],
  },
  { name: 'BucketTagging', member: 'Tagging', documents: [{ TagSet }] },
  { name: 'BucketVersioning', member: 'VersioningConfiguration', documents: [{ Status: 'Enabled' }] },
  {
    name: 'BucketWebsite',
    member: 'WebsiteConfiguration',
    documents: [
      { RedirectAllRequestsTo: redirect },
      {
        IndexDocument: { Suffix: 'i' },
        ErrorDocument: { Key: 'e' },
        RoutingRules: [
          {
            Redirect: { ...redirect, HttpRedirectCode: '302', ReplaceKeyWith: 'k' },
            Condition: { KeyPrefixEquals: 'a' },
          },
          { Redirect: { ReplaceKeyPrefixWith: 'p' }, Condition: { HttpErrorCodeReturnedEquals: '404' } },
        ],
      },
    ],
  },
  {
    name: 'ObjectLockConfiguration',
    member: 'ObjectLockConfiguration',
    isWrapped: true,
    documents: [{ Days: 1 }, { Years: 1 }].map((period) => ({
      ObjectLockEnabled: 'Enabled',
      Rule: { DefaultRetention: { Mode: 'GOVERNANCE', ...period } },
    })),
  },
  {
    name: 'PublicAccessBlock',
    member: 'PublicAccessBlockConfiguration',
    isWrapped: true,
    documents: [
      { BlockPublicAcls: true, IgnorePublicAcls: true, BlockPublicPolicy: true, RestrictPublicBuckets: true },
    ],
  },
];

export const policyOf = ({ Bucket }) =>
  JSON.stringify({
    Statement: {
      Effect: 'Allow',
      Principal: '*',
      Action: 's3:GetObject',
      Resource: `arn:aws:s3:::${Bucket}/*`,
    },
  });

/** What the PUT of each setting needs beside its bucket. */
export const settingInputs = Object.fromEntries(
  settings.map(({ name, member, documents }) => [`Put${name}`, { [member]: documents[0] }]),
);

export const showBuckets = async (probe) => {
  const { bucket, shows, takes, keeps, send, objects } = probe;
  await showCreation(probe);
  const base = await bucket();
  await showAcl(probe, 'Bucket', base);
  await keeps('PutBucketPolicy', base, { Policy: policyOf(base) }, ['GetBucketPolicy']);
  await shows('GetBucketPolicyStatus', base, { PolicyStatus: { IsPublic: true } });
  await shows('GetBucketRequestPayment', base, { Payer: 'BucketOwner' });
  for (const { name, member, isWrapped, documents } of settings)
    for (const document of documents) {
      const given = { [member]: document };
      await keeps(`Put${name}`, base, given, [`Get${name}`, isWrapped ? given : document]);
    }

  const mailed = { LoggingEnabled: { TargetBucket: 'logs', TargetPrefix: '', TargetGrants: byMail } };
  await takes(
    'PutBucketLogging',
    { ...base, BucketLoggingStatus: {} },
    { BucketLoggingStatus: mailed },
    unresolvable,
  );
  const size = { TransitionDefaultMinimumObjectSize: 'varies_by_storage_class' };
  const lifecycle = { ...base, LifecycleConfiguration: { Rules } };
  await takes('PutBucketLifecycleConfiguration', lifecycle, size, size, () =>
    send('GetBucketLifecycleConfiguration', base),
  );
  await shows('PutBucketLifecycleConfiguration', { ...lifecycle, ...size }, size);
  await shows('GetBucketLifecycleConfiguration', base, size);

  // A test event wakes its queue.
  const { wake } = objects.delivery;
  let wakes = 0;
  objects.delivery.wake = () => wakes++;
  const notifying = () => {
    wakes = 0;
    return { ...base, ...settingInputs.PutBucketNotificationConfiguration };
  };
  await takes(
    'PutBucketNotificationConfiguration',
    notifying,
    { SkipDestinationValidation: true },
    0,
    () => wakes,
  );
  objects.delivery.wake = wake;
};
