/** Each call of S3: the action that policies know it by, and what the journal and the access log call it. */
import test from 'ava';
import { operationName } from '../../../agent/object/s3/operation-name.ts';
import { errorText, helloMd5, xmlOf } from '../outline.ts';
import { serveS3, text } from './serve.ts';

const bodies = {
  acl: 'AccessControlPolicy(AccessControlList)',
  cors: 'CORSConfiguration(CORSRule(AllowedOrigin=* AllowedMethod=GET))',
  encryption:
    'ServerSideEncryptionConfiguration(Rule(ApplyServerSideEncryptionByDefault(SSEAlgorithm=AES256)))',
  'legal-hold': 'LegalHold(Status=OFF)',
  lifecycle: 'LifecycleConfiguration(Rule(Status=Enabled Filter Expiration(Days=9)))',
  logging: 'BucketLoggingStatus',
  notification: 'NotificationConfiguration',
  'object-lock': 'ObjectLockConfiguration(ObjectLockEnabled=Enabled)',
  ownershipControls: 'OwnershipControls(Rule(ObjectOwnership=ObjectWriter))',
  publicAccessBlock: 'PublicAccessBlockConfiguration',
  retention: 'Retention',
  tagging: 'Tagging(TagSet(Tag(Key=k Value=v)))',
  uploadId: `CompleteMultipartUpload(Part(PartNumber=1 ETag=${helloMd5}))`,
  versioning: 'VersioningConfiguration(Status=Enabled)',
  website: 'WebsiteConfiguration(IndexDocument(Suffix=i))',
};

/** Method, path below the bucket, action, status, and the journal's action and detail. */
const calls = `
  HEAD   /                   ListBucket                       200
  GET    ?list-type=2        ListBucket                       200
  GET    ?versions           ListBucketVersions               200
  GET    ?uploads            ListBucketMultipartUploads       200
  GET    ?location           GetBucketLocation                200
  GET    ?accelerate         GetAccelerateConfiguration       200
  GET    ?replication        GetReplicationConfiguration      404
  GET    ?requestPayment     GetBucketRequestPayment          200
  GET    ?policyStatus       GetBucketPolicyStatus            200
  PUT    ?acl                PutBucketAcl                     200 container.acl
  GET    ?acl                GetBucketAcl                     200
  PUT    ?cors               PutBucketCORS                    200 container.cors
  GET    ?cors               GetBucketCORS                    200
  DELETE ?cors               PutBucketCORS                    204 container.cors
  PUT    ?encryption         PutEncryptionConfiguration       200 container.encryption
  GET    ?encryption         GetEncryptionConfiguration       200
  DELETE ?encryption         PutEncryptionConfiguration       204 container.encryption
  PUT    ?lifecycle          PutLifecycleConfiguration        200 container.lifecycle {"rules":1}
  GET    ?lifecycle          GetLifecycleConfiguration        200
  DELETE ?lifecycle          PutLifecycleConfiguration        204 container.lifecycle
  PUT    ?logging            PutBucketLogging                 200 container.logging {}
  GET    ?logging            GetBucketLogging                 200
  PUT    ?notification       PutBucketNotification            200 container.notification {"rules":0}
  GET    ?notification       GetBucketNotification            200
  PUT    ?object-lock        PutBucketObjectLockConfiguration 200 container.lock
  GET    ?object-lock        GetBucketObjectLockConfiguration 200
  PUT    ?ownershipControls  PutBucketOwnershipControls       200 container.ownership
  GET    ?ownershipControls  GetBucketOwnershipControls       200
  DELETE ?ownershipControls  PutBucketOwnershipControls       204 container.ownership
  PUT    ?publicAccessBlock  PutBucketPublicAccessBlock       200 container.public-access
  GET    ?publicAccessBlock  GetBucketPublicAccessBlock       200
  DELETE ?publicAccessBlock  PutBucketPublicAccessBlock       204 container.public-access
  PUT    ?tagging            PutBucketTagging                 204 container.update
  GET    ?tagging            GetBucketTagging                 200
  DELETE ?tagging            PutBucketTagging                 204 container.update
  PUT    ?versioning         PutBucketVersioning              200 container.update {"versioning":"Enabled"}
  GET    ?versioning         GetBucketVersioning              200
  PUT    ?website            PutBucketWebsite                 200 container.website
  GET    ?website            GetBucketWebsite                 200
  DELETE ?website            DeleteBucketWebsite              204 container.website
  PUT    /a                  PutObject                        200 object.put {"bytes":5}
  GET    /a                  GetObject                        200
  GET    /a?versionId=$V     GetObjectVersion                 200
  GET    /a?attributes       GetObjectAttributes,GetObject    200
  PUT    /a?acl              PutObjectAcl                     200 object.acl
  GET    /a?acl              GetObjectAcl                     200
  PUT    /a?tagging          PutObjectTagging                 200 object.update {"tags":1}
  GET    /a?tagging          GetObjectTagging                 200
  DELETE /a?tagging          DeleteObjectTagging              204 object.update {"tags":0}
  GET    /a?legal-hold       GetObjectLegalHold               404
  PUT    /a?legal-hold       PutObjectLegalHold               200 object.lock {"call":"PutObjectLegalHold"}
  PUT    /a?retention        PutObjectRetention               200 object.lock {"call":"PutObjectRetention"}
  GET    /a?retention        GetObjectRetention               404
  PUT    /a?acl&versionId=$V         PutObjectVersionAcl        200 object.acl
  GET    /a?acl&versionId=$V         GetObjectVersionAcl        200
  PUT    /a?tagging&versionId=$V     PutObjectVersionTagging    200 object.update {"tags":1}
  GET    /a?tagging&versionId=$V     GetObjectVersionTagging    200
  DELETE /a?tagging&versionId=$V     DeleteObjectVersionTagging 204 object.update {"tags":0}
  POST   /a?uploads                  PutObject                  200 object.upload {"upload":"$U"}
  DELETE /a?uploadId=$U              AbortMultipartUpload       204 object.abort {"upload":"$U"}
  POST   /a?uploads                  PutObject                  200 object.upload {"upload":"$U"}
  PUT    /a?partNumber=1&uploadId=$U PutObject                  200
  GET    /a?uploadId=$U              ListMultipartUploadParts   200
  POST   /a?uploadId=$U              PutObject                  200 object.put {"bytes":5,"parts":1}
  DELETE /a                          DeleteObject               204 object.delete
  DELETE /a?versionId=$V             DeleteObjectVersion        204 object.delete {"versionId":"$V"}
  DELETE /                           DeleteBucket               409`;

const policyOf = (statement) => ({
  body: JSON.stringify({ Statement: { Principal: '*', Resource: 'arn:aws:s3:::reef*', ...statement } }),
});

test('each call needs only its own action, is open to readers if it reads, and is journaled if it changes', async (t) => {
  const { call, journal } = await serveS3(t);
  await call('PUT', '/reef', { headers: { 'x-amz-bucket-object-lock-enabled': 'TRUE' } });
  const version = (await call('PUT', '/reef/a')).headers.get('x-amz-version-id');
  let upload = '';
  const fill = (words: string) => words.replace('$V', version).replace('$U', upload);
  for (const line of calls.trim().split('\n')) {
    const [method, path, action, status, entry, detail] = line.trim().split(/ +/);
    const isRead = method === 'GET' || method === 'HEAD';
    const document = bodies[/\?([\w-]+)/.exec(path)?.[1]];
    const body = method.startsWith('P') ? (document ? xmlOf(document) : 'hello') : undefined;
    const send = (token) =>
      call(method, fill(`/reef${path}`), { token, body, headers: { 'x-amz-object-attributes': 'ETag' } });
    await call(
      'PUT',
      '/reef?policy',
      policyOf({ Effect: 'Deny', NotAction: action.split(',').map((one) => `s3:${one}`) }),
    );
    journal.events.length = 0;
    t.is((await send(isRead ? 'member:p2' : 'reader:p1')).status, 403, line);
    const answer = await send(isRead ? 'reader:p1' : 'member:p1');
    t.is(answer.status, Number(status), line);
    if (entry === 'object.upload') upload = text(answer.xml, 'UploadId');
    t.deepEqual(
      journal.events.map((one) => [
        one.action,
        one.target,
        one.outcome,
        one.actor.userId,
        JSON.stringify(one.detail),
      ]),
      entry ? [[entry, `reef${path.split('?')[0]}`, 'done', 'u-p1', detail && fill(detail)]] : [],
      line,
    );
  }
});

test('an owner can read and replace a policy that denies everything, and the journal has each step', async (t) => {
  const { call, journal } = await serveS3(t);
  const denial = policyOf({ Effect: 'Deny', Action: '*' });
  for (const path of ['/reef', '/reef', '/reef/a']) await call('PUT', path);
  await call('PUT', '/reef/b', { headers: { 'x-amz-copy-source': 'reef/a' } });
  await call('POST', '/reef?delete', { body: xmlOf('Delete(Object(Key=a) Object(Key=b))') });
  await call('PUT', '/reef?policy', denial);
  t.is((await call('GET', '/reef?policy')).headers.get('content-type'), 'application/json');
  await call('DELETE', '/reef?policy');
  await call('DELETE', '/reef');
  t.is(
    journal.events.map(({ action, target }) => `${action} ${target}`).join(', '),
    'container.create reef, object.put reef/a, object.copy reef/b, object.delete reef/a, object.delete reef/b, container.policy reef, container.policy reef, container.delete reef',
  );
  t.deepEqual(journal.events[2].detail, { from: 'reef/a', bytes: 0 });
});

test('a call that is not served is never taken for the deletion of the bucket', async (t) => {
  const { call } = await serveS3(t);
  await call('PUT', '/reef');
  const names = `abac intelligent-tiering metadataConfiguration metadataInventoryTable metadataJournalTable
    metadataTable session partNumber`;
  for (const name of names.split(/\s+/))
    t.is(
      errorText(await call('DELETE', `/reef?${name}`)),
      `NotImplemented: shoal does not serve DELETE with ?${name}`,
    );
});

test('the access log has Amazon’s name for each call', (t) => {
  const names = `GET ?list-type GET.BUCKET, PUT ?logging PUT.LOGGING_STATUS, GET ?policy GET.BUCKETPOLICY,
    GET ?object-lock GET.OBJECT_LOCK_CONFIGURATION, GET ?ownershipControls GET.OWNERSHIP_CONTROLS,
    GET ?policyStatus GET.POLICY_STATUS, GET ?publicAccessBlock GET.PUBLIC_ACCESS_BLOCK, POST ? POST.OBJECT,
    GET ?requestPayment GET.REQUEST_PAYMENT, GET ?versions GET.BUCKETVERSIONS, GET ?tagging GET.TAGGING,
    GET a?partNumber GET.OBJECT, GET a?attributes GET.OBJECT_ATTRIBUTES, PUT a?tagging PUT.OBJECT_TAGGING,
    PUT a?legal-hold PUT.LEGAL_HOLD, PUT a?uploadId COPY.PART copy, PUT ? PUT.BUCKET copy, PUT a?acl PUT.ACL copy`;
  for (const line of names.split(/,\s+/)) {
    const [method, key, subresource, name, copy] = line.split(/[ ?]/);
    t.is(operationName(method, { key }, subresource, copy !== undefined), `REST.${name}`);
  }
});
