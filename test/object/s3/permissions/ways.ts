/** Requests that need each permission. The permissions are Amazon's, written here apart from shoal's table. */
import { helloMd5, xmlOf } from '../../outline.ts';
import { retained } from './rig.ts';

const documents = {
  acl: 'AccessControlPolicy(AccessControlList)',
  cors: 'CORSConfiguration(CORSRule(AllowedOrigin=* AllowedMethod=GET))',
  encryption:
    'ServerSideEncryptionConfiguration(Rule(ApplyServerSideEncryptionByDefault(SSEAlgorithm=AES256)))',
  'legal-hold': 'LegalHold(Status=ON)',
  lifecycle: 'LifecycleConfiguration(Rule(Status=Enabled Filter Expiration(Days=9)))',
  logging: 'BucketLoggingStatus',
  notification: 'NotificationConfiguration',
  'object-lock': 'ObjectLockConfiguration(ObjectLockEnabled=Enabled)',
  ownershipControls: 'OwnershipControls(Rule(ObjectOwnership=ObjectWriter))',
  publicAccessBlock: 'PublicAccessBlockConfiguration',
  retention: 'Retention(Mode=GOVERNANCE RetainUntilDate=2030-01-01T00:00:00Z)',
  tagging: 'Tagging(TagSet(Tag(Key=k Value=v)))',
  versioning: 'VersioningConfiguration(Status=Enabled)',
  website: 'WebsiteConfiguration(IndexDocument(Suffix=i))',
};

/** `$B`, `$V`, `$P` and `$U` stand for the bucket, the versions of `a` and `plain`, and the upload. */
const way = (operation, action, line, more = {}) => {
  const [method, path] = line.split(' ');
  const document = method === 'PUT' ? documents[/\?([\w-]+)/.exec(path)?.[1]] : undefined;
  return { operation, action: `s3:${action}`, method, path, body: document && xmlOf(document), ...more };
};

/** Operation, action and request. */
export const plain = `
  HeadBucket                         ListBucket                       HEAD /$B
  GetBucketLocation                  GetBucketLocation                GET /$B?location
  ListObjects                        ListBucket                       GET /$B
  ListObjectsV2                      ListBucket                       GET /$B?list-type=2
  ListObjectVersions                 ListBucketVersions               GET /$B?versions
  ListMultipartUploads               ListBucketMultipartUploads       GET /$B?uploads
  GetBucketAcl                       GetBucketAcl                     GET /$B?acl
  PutBucketAcl                       PutBucketAcl                     PUT /$B?acl
  GetBucketCors                      GetBucketCORS                    GET /$B?cors
  PutBucketCors                      PutBucketCORS                    PUT /$B?cors
  DeleteBucketCors                   PutBucketCORS                    DELETE /$B?cors
  GetBucketEncryption                GetEncryptionConfiguration       GET /$B?encryption
  PutBucketEncryption                PutEncryptionConfiguration       PUT /$B?encryption
  DeleteBucketEncryption             PutEncryptionConfiguration       DELETE /$B?encryption
  GetBucketLifecycleConfiguration    GetLifecycleConfiguration        GET /$B?lifecycle
  PutBucketLifecycleConfiguration    PutLifecycleConfiguration        PUT /$B?lifecycle
  DeleteBucketLifecycle              PutLifecycleConfiguration        DELETE /$B?lifecycle
  GetBucketLogging                   GetBucketLogging                 GET /$B?logging
  PutBucketLogging                   PutBucketLogging                 PUT /$B?logging
  GetBucketNotificationConfiguration GetBucketNotification            GET /$B?notification
  PutBucketNotificationConfiguration PutBucketNotification            PUT /$B?notification
  GetObjectLockConfiguration         GetBucketObjectLockConfiguration GET /$B?object-lock
  PutObjectLockConfiguration         PutBucketObjectLockConfiguration PUT /$B?object-lock
  GetBucketOwnershipControls         GetBucketOwnershipControls       GET /$B?ownershipControls
  PutBucketOwnershipControls         PutBucketOwnershipControls       PUT /$B?ownershipControls
  DeleteBucketOwnershipControls      PutBucketOwnershipControls       DELETE /$B?ownershipControls
  GetBucketPolicy                    GetBucketPolicy                  GET /$B?policy
  DeleteBucketPolicy                 DeleteBucketPolicy               DELETE /$B?policy
  GetBucketPolicyStatus              GetBucketPolicyStatus            GET /$B?policyStatus
  GetPublicAccessBlock               GetBucketPublicAccessBlock       GET /$B?publicAccessBlock
  PutPublicAccessBlock               PutBucketPublicAccessBlock       PUT /$B?publicAccessBlock
  DeletePublicAccessBlock            PutBucketPublicAccessBlock       DELETE /$B?publicAccessBlock
  GetBucketTagging                   GetBucketTagging                 GET /$B?tagging
  PutBucketTagging                   PutBucketTagging                 PUT /$B?tagging
  DeleteBucketTagging                PutBucketTagging                 DELETE /$B?tagging
  GetBucketVersioning                GetBucketVersioning              GET /$B?versioning
  PutBucketVersioning                PutBucketVersioning              PUT /$B?versioning
  GetBucketWebsite                   GetBucketWebsite                 GET /$B?website
  PutBucketWebsite                   PutBucketWebsite                 PUT /$B?website
  DeleteBucketWebsite                DeleteBucketWebsite              DELETE /$B?website
  GetBucketAccelerateConfiguration   GetAccelerateConfiguration       GET /$B?accelerate
  GetBucketReplication               GetReplicationConfiguration      GET /$B?replication
  GetBucketRequestPayment            GetBucketRequestPayment          GET /$B?requestPayment
  GetObject                          GetObject                        GET /$B/a
  HeadObject                         GetObject                        HEAD /$B/a
  GetObjectAttributes                GetObject                        GET /$B/a?attributes
  GetObjectAttributes                GetObjectAttributes              GET /$B/a?attributes
  GetObjectAcl                       GetObjectAcl                     GET /$B/a?acl
  PutObjectAcl                       PutObjectAcl                     PUT /$B/a?acl
  GetObjectTagging                   GetObjectTagging                 GET /$B/a?tagging
  PutObjectTagging                   PutObjectTagging                 PUT /$B/a?tagging
  DeleteObjectTagging                DeleteObjectTagging              DELETE /$B/a?tagging
  GetObjectRetention                 GetObjectRetention               GET /$B/a?retention
  PutObjectRetention                 PutObjectRetention               PUT /$B/a?retention
  GetObjectLegalHold                 GetObjectLegalHold               GET /$B/a?legal-hold
  PutObjectLegalHold                 PutObjectLegalHold               PUT /$B/a?legal-hold
  DeleteObject                       DeleteObject                     DELETE /$B/plain
  UploadPart                         PutObject                        PUT /$B/a?uploadId=$U&partNumber=2
  AbortMultipartUpload               AbortMultipartUpload             DELETE /$B/a?uploadId=$U
  ListParts                          ListMultipartUploadParts         GET /$B/a?uploadId=$U`
  .trim()
  .split('\n')
  .map((line) => {
    const [operation, action, ...request] = line.trim().split(/ +/);
    return way(operation, action, request.join(' '), { headers: { 'x-amz-object-attributes': 'ETag' } });
  });

const ofVersions = plain
  .filter(({ action }) => /Object(Acl|Tagging|Attributes)?$/.test(action) && action !== 's3:PutObject')
  .map((one) => ({
    ...one,
    action: one.action.replace('Object', 'ObjectVersion'),
    path: `${one.path}${one.path.includes('?') ? '&' : '?'}versionId=${one.path.includes('plain') ? '$P' : '$V'}`,
  }));

/** Reads of a key that is missing: 404 tells so. */
const ofAbsence = plain
  .filter(({ action }) => /^s3:(GetObject(Acl|Tagging|Retention|LegalHold)?|PutObjectAcl)$/.test(action))
  .map((one) => ({ ...one, action: 's3:ListBucket', path: one.path.replace('/a', '/none') }));

/** What an upload may set beside its bytes. */
export const extras = [
  { action: 'PutObject', headers: {} },
  { action: 'PutObjectAcl', headers: { 'x-amz-acl': 'public-read' } },
  ...['read', 'write', 'read-acp', 'write-acp', 'full-control'].map((name) => ({
    action: 'PutObjectAcl',
    headers: { [`x-amz-grant-${name}`]: 'id=p3' },
  })),
  { action: 'PutObjectTagging', headers: { 'x-amz-tagging': 'k=v' } },
  { action: 'PutObjectRetention', headers: retained },
  { action: 'PutObjectLegalHold', headers: { 'x-amz-object-lock-legal-hold': 'ON' } },
];

const from = (source, more = {}) => ({ headers: { 'x-amz-copy-source': source, ...more } });
const ofUploads = extras.flatMap(({ action, headers }) => [
  way('PutObject', action, 'PUT /$B/new', { headers }),
  way('CreateMultipartUpload', action, 'POST /$B/new?uploads', { headers }),
  way(
    'CopyObject',
    action,
    'PUT /$B/new',
    from('$B/plain', { ...headers, 'x-amz-tagging-directive': 'REPLACE' }),
  ),
]);

const ofSources = Object.entries({
  CopyObject: 'PUT /$B/new',
  UploadPartCopy: 'PUT /$B/a?uploadId=$U&partNumber=2',
}).flatMap(([operation, line]) => [
  way(operation, 'PutObject', line, from('$B/plain')),
  way(operation, 'GetObject', line, from('$B/plain')),
  way(operation, 'GetObjectVersion', line, from('$B/plain?versionId=$P')),
  way(operation, 'ListBucket', line, from('$B/none')),
]);

const ofAnswers = ['GET', 'HEAD'].flatMap((method) => {
  const operation = method === 'GET' ? 'GetObject' : 'HeadObject';
  return [
    way(operation, 'GetObjectTagging', `${method} /$B/a`, { shows: 'x-amz-tagging-count' }),
    way(operation, 'GetObjectVersionTagging', `${method} /$B/a?versionId=$V`, {
      shows: 'x-amz-tagging-count',
    }),
    way(operation, 'GetObjectRetention', `${method} /$B/a`, { shows: 'x-amz-object-lock-mode' }),
    way(operation, 'GetObjectLegalHold', `${method} /$B/a`, { shows: 'x-amz-object-lock-legal-hold' }),
  ];
});

const bypass = { headers: { 'x-amz-bypass-governance-retention': 'true' } };
const matching = { 'if-match': helloMd5 };
const batch = (action, object, more = {}) =>
  way('DeleteObjects', action, 'POST /$B?delete', { body: xmlOf(`Delete(Object(${object}))`), ...more });
const parts = xmlOf(`CompleteMultipartUpload(Part(PartNumber=1 ETag=${helloMd5}))`);
const create = (action, more) => way('CreateBucket', action, 'PUT /$B-new', more);
const locking = { headers: { 'x-amz-bucket-object-lock-enabled': 'true' } };

export const ways = [
  ...plain,
  ...ofVersions,
  ...ofAbsence,
  ...ofUploads,
  ...ofSources,
  ...ofAnswers,
  way('ListBuckets', 'ListAllMyBuckets', 'GET /'),
  create('CreateBucket'),
  create('PutBucketAcl', { headers: { 'x-amz-acl': 'public-read' } }),
  create('PutBucketObjectLockConfiguration', locking),
  create('PutBucketVersioning', locking),
  create('PutBucketOwnershipControls', { headers: { 'x-amz-object-ownership': 'ObjectWriter' } }),
  create('TagResource', { body: xmlOf('CreateBucketConfiguration(Tags(Tag(Key=k Value=v)))') }),
  way('DeleteBucket', 'DeleteBucket', 'DELETE /$B', { isEmpty: true }),
  way('PutBucketPolicy', 'PutBucketPolicy', 'PUT /$B?policy', {
    body: '{"Statement":{"Effect":"Allow","Principal":"*","Action":"*","Resource":"arn:aws:s3:::$B"}}',
  }),
  way('CopyObject', 'PutObjectTagging', 'PUT /$B/new', from('$B/a')),
  way('CopyObject', 'GetObjectTagging', 'PUT /$B/new', from('$B/a')),
  way('CopyObject', 'GetObjectVersionTagging', 'PUT /$B/new', from('$B/a?versionId=$V')),
  way('CopyObject', 'GetObject', 'PUT /$B/a', from('$B/plain?versionId=$P', matching)),
  way('PutObject', 'GetObject', 'PUT /$B/a', { headers: matching }),
  way('CompleteMultipartUpload', 'PutObject', 'POST /$B/a?uploadId=$U', { body: parts }),
  way('CompleteMultipartUpload', 'GetObject', 'POST /$B/a?uploadId=$U', { body: parts, headers: matching }),
  way('PutObjectRetention', 'BypassGovernanceRetention', 'PUT /$B/a?retention', {
    ...bypass,
    body: '<Retention/>',
  }),
  way('DeleteObject', 'BypassGovernanceRetention', 'DELETE /$B/a?versionId=$V', bypass),
  way('DeleteObject', 'GetObject', 'DELETE /$B/plain', { headers: matching }),
  way('DeleteObject', 'GetObject', 'DELETE /$B/plain', {
    headers: { 'if-match': '*', 'x-amz-if-match-size': '5' },
  }),
  batch('DeleteObject', 'Key=plain'),
  batch('DeleteObjectVersion', 'Key=plain VersionId=$P'),
  batch('BypassGovernanceRetention', 'Key=a VersionId=$V', bypass),
  batch('GetObject', `Key=plain ETag=${helloMd5}`),
  batch('GetObject', 'Key=plain Size=5'),
];

const swift = (action, line, headers = {}, more = {}) => ({
  ...way('Swift', action, line),
  body: '',
  headers,
  ...more,
});
const manifest = '[{"path":"/$B/plain"}]';

const expiring = { 'x-delete-after': '99' };
const putS3 = (headers) => ({ ...swift('', 'PUT /$B/old', headers), isS3: true });
const putSource = (headers = {}) => swift('', 'PUT /open/source', { ...expiring, ...headers });
const putManifest = swift('', 'PUT /open/source?multipart-manifest=put', expiring, { body: manifest });
const copySource = (action, query, first, headers = {}) =>
  swift(action, `COPY /open/source${query}`, { destination: '$B/plain', ...headers }, { first });

/** Each way in which an object gets an expiry: from the request, or from another object. */
const ofExpiries = ['DeleteObject', 'DeleteObjectVersion'].flatMap((action) => [
  swift(action, 'POST /$B/plain', { 'x-delete-after': '1' }),
  swift(action, 'PUT /$B/plain', { 'x-delete-at': '1900000000' }),
  swift(action, 'PUT /$B/plain', expiring, { by: 'tempUrl' }),
  swift(action, 'PUT /$B/plain', { ...expiring, 'x-symlink-target': 'open/plain' }),
  swift(action, 'PUT /$B/plain', { ...expiring, 'x-object-manifest': 'open/p' }),
  swift(action, 'PUT /$B/new?multipart-manifest=put', expiring, { body: manifest }),
  swift(action, 'PUT /$B?extract-archive=tar', expiring, { by: 'tar' }),
  swift(action, 'POST /$B', { x_delete_after: '1' }, { by: 'form' }),
  swift(action, 'PUT /$B/plain', { ...expiring, 'x-copy-from': 'open/plain' }),
  swift(action, 'PUT /$B/plain', { 'x-copy-from': 'open/source' }, { first: [putSource()] }),
  copySource(action, '', [swift('', 'PUT /open/source'), swift('', 'POST /open/source', expiring)]),
  copySource(action, '', [putManifest], { range: 'bytes=0-1' }),
  copySource(action, '', [putSource({ 'x-object-manifest': 'open/p' })]),
  copySource(action, '?symlink=get', [putSource({ 'x-symlink-target': 'open/plain' })]),
  copySource(action, '?multipart-manifest=get', [putManifest], { destination: '$B/new' }),
  swift(
    action,
    'PUT /$B/plain?version-id=$P',
    {},
    {
      first: [swift('', 'POST /$B/plain', expiring), swift('', 'PUT /$B/plain')],
    },
  ),
]);

const archiveIn = (header) => swift('', 'POST /$B', { [header]: 'open' });

/** An old object comes back with its ACL and tags: as a version, or from an archive when the new one is deleted. */
const ofRevivals = extras.slice(0, -2).flatMap(({ action, headers }) => [
  swift(action, 'PUT /$B/old?version-id=$F', {}, { first: [putS3(headers), putS3({})] }),
  ...[swift(action, 'DELETE /$B/old'), swift(action, 'DELETE /$B/old', {}, { isS3: true })].map((one) => ({
    ...one,
    isEmpty: true,
    first: [putS3(headers), archiveIn('x-versions-location'), putS3({})],
  })),
]);

/** These copy the object to another container, where it could be read. */
const ofArchives = ['x-versions-location', 'x-history-location'].flatMap((header) =>
  [
    swift('GetObject', 'PUT /$B/old'),
    swift('GetObject', 'PUT /$B/old', { 'x-copy-from': 'open/plain' }),
    swift('GetObject', 'DELETE /$B/old'),
    swift('GetObject', 'POST ?bulk-delete', {}, { body: '/$B/old' }),
    swift('GetObject', 'PUT /$B/old', {}, { isS3: true }),
    swift('GetObject', 'DELETE /$B/old', {}, { isS3: true }),
  ].map((one) => ({ ...one, isEmpty: true, first: [putS3({}), archiveIn(header)] })),
);

/** `first` is done before the policy is set, and `$F` is the version that its first request made. `by` names another way in than a token. */
export const swiftWays = [
  swift('GetObject', 'GET /$B/a'),
  swift('GetObject', 'HEAD /$B/a'),
  swift('GetObject', 'GET /$B/a', {}, { by: 'tempUrl' }),
  swift('GetObject', 'COPY /$B/plain', { destination: 'open/copy' }),
  swift('GetObject', 'PUT /open/copy', { 'x-copy-from': '$B/plain' }),
  swift('GetObject', 'PUT /open/large?multipart-manifest=put', {}, { body: manifest }),
  swift(
    'GetObject',
    'GET /open/link',
    {},
    { first: swift('', 'PUT /open/link', { 'x-symlink-target': '$B/a' }) },
  ),
  swift(
    'GetObject',
    'GET /open/dlo',
    {},
    { first: swift('', 'PUT /open/dlo', { 'x-object-manifest': '$B/p' }) },
  ),
  swift('GetObjectVersion', 'GET /$B/a?version-id=$V'),
  swift('GetObjectVersion', 'COPY /$B/plain?version-id=$P', { destination: 'open/copy' }),
  swift('GetObjectVersion', 'PUT /$B/plain?version-id=$P'),
  swift('GetObjectTagging', 'COPY /$B/a', { destination: 'open/copy' }),
  swift('GetObjectVersionTagging', 'COPY /$B/a?version-id=$V', { destination: 'open/copy' }),
  swift('PutObjectTagging', 'COPY /$B/a', { destination: '$B/new' }),
  swift('PutObjectTagging', 'COPY /$B/a', { destination: '$B/new', range: 'bytes=0-0' }),
  swift('PutObject', 'PUT /$B/new'),
  swift('PutObject', 'POST /$B/plain'),
  swift('PutObject', 'PUT /$B/new', {}, { by: 'tempUrl' }),
  swift('PutObject', 'POST /$B', {}, { by: 'form' }),
  swift('PutObject', 'PUT /$B/new', { 'x-copy-from': 'open/plain' }),
  swift('PutObject', 'PUT /$B/new?multipart-manifest=put', {}, { body: manifest }),
  swift('PutObject', 'PUT /$B/new', { 'x-symlink-target': 'open/plain' }),
  swift('PutObject', 'PUT /$B/plain?version-id=$P'),
  ...ofExpiries,
  ...ofRevivals,
  ...ofArchives,
  swift('GetObject', 'PUT /$B/plain', matching),
  swift('GetObject', 'PUT /$B/a?multipart-manifest=put', matching, { body: '[{"path":"/open/plain"}]' }),
  swift('DeleteObject', 'DELETE /$B/plain'),
  swift('DeleteObject', 'DELETE /$B/plain', {}, { by: 'tempUrl' }),
  swift('DeleteObject', 'POST ?bulk-delete', {}, { body: '/$B/plain' }),
  swift('DeleteObjectVersion', 'DELETE /$B/plain?version-id=$P'),
  swift('ListBucket', 'GET /$B'),
  swift('ListBucket', 'HEAD /$B'),
  swift(
    'ListBucket',
    'GET /$B/',
    {},
    { by: 'prefixUrl', first: swift('', 'POST /$B', { 'x-container-meta-web-listings': 'true' }) },
  ),
  swift('ListBucketVersions', 'GET /$B?versions'),
  swift('PutBucketAcl', 'POST /$B', { 'x-container-read': '.r:*' }),
  swift('PutBucketCORS', 'POST /$B', { 'x-container-meta-access-control-allow-origin': '*' }),
  swift('PutBucketWebsite', 'PUT /$B', { 'x-container-meta-web_index': 'i' }),
  swift('PutBucketVersioning', 'POST /$B', { 'x-versions-enabled': 'true' }),
  swift('DeleteBucket', 'DELETE /$B', {}, { isEmpty: true }),
  swift('DeleteBucket', 'POST ?bulk-delete', {}, { body: '/$B', isEmpty: true }),
  ...['HEAD', 'GET'].flatMap((method) => [
    swift('GetBucketVersioning', `${method} /$B`, {}, { shows: 'x-versions-enabled' }),
    swift(
      'GetBucketAcl',
      `${method} /$B`,
      {},
      { shows: 'x-container-read', first: swift('', 'POST /$B', { 'x-container-read': 'p3:*' }) },
    ),
  ]),
];
