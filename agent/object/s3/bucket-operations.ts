/** The part of `operations.ts` about accounts and buckets. */
import * as acl from './acl.ts';
import * as bucket from './bucket.ts';
import * as policy from './bucket-policy.ts';
import * as cors from './cors.ts';
import { inspects, lists, manages, need, onBucket, operation, owner } from './declare-operation.ts';
import * as fixed from './fixed.ts';
import * as input from './inputs.ts';
import * as lifecycle from './lifecycle.ts';
import { listObjects, listObjectsV2 } from './listing.ts';
import * as logging from './logging.ts';
import * as notification from './notification.ts';
import * as lock from './object-lock.ts';
import { listUploads } from './part-listing.ts';
import * as block from './public-access.ts';
import * as sse from './sse.ts';
import * as tagging from './tagging.ts';
import { getVersioning, listVersions, putVersioning } from './versioning.ts';
import * as website from './website.ts';

const { words, payer, digests } = input;

const listInputs = [...words('?prefix ?delimiter ?encoding-type'), payer];
const keyListInputs = [...listInputs, '?max-keys', 'x-amz-optional-object-attributes'];
/** A PUT of a document. */
const setting = operation('bucket', [owner, ...digests]);

export const bucketOperations = {
  ListBuckets: operation('account', [])(
    'GET',
    bucket.listBuckets,
    need('account', 'readAccount')('ListAllMyBuckets'),
    words('?prefix ?max-buckets ?continuation-token ?bucket-region'),
  ),
  CreateBucket: operation('bucket', [])(
    'PUT',
    bucket.createBucket,
    [
      manages('CreateBucket'),
      manages('PutBucketAcl', { when: input.acl }),
      manages('PutBucketObjectLockConfiguration', { when: ['x-amz-bucket-object-lock-enabled'] }),
      manages('PutBucketVersioning', { when: ['x-amz-bucket-object-lock-enabled'] }),
      manages('PutBucketOwnershipControls', { when: ['x-amz-object-ownership'] }),
      manages('TagResource', { when: ['<Tags>'] }),
    ],
    input.acl,
    words('bucket-object-lock-enabled object-ownership bucket-namespace', 'x-amz-'),
    words('<LocationConstraint> <Tags> <Location> <Bucket>'),
  ),
  HeadBucket: onBucket('HEAD', bucket.headBucket, lists('ListBucket')),
  DeleteBucket: onBucket('DELETE', bucket.deleteBucket, manages('DeleteBucket')),
  GetBucketLocation: onBucket('GET ?location', bucket.getLocation, lists('GetBucketLocation')),

  ListObjects: onBucket('GET', listObjects, lists('ListBucket'), keyListInputs, '?marker'),
  ListObjectsV2: onBucket(
    'GET ?list-type',
    listObjectsV2,
    lists('ListBucket'),
    keyListInputs,
    words('?start-after ?continuation-token ?fetch-owner'),
  ),
  ListObjectVersions: onBucket(
    'GET ?versions',
    listVersions,
    inspects('ListBucketVersions', { grant: 'READ' }),
    keyListInputs,
    words('?key-marker ?version-id-marker'),
  ),
  ListMultipartUploads: onBucket(
    'GET ?uploads',
    listUploads,
    lists('ListBucketMultipartUploads'),
    listInputs,
    words('?max-uploads ?key-marker ?upload-id-marker'),
  ),

  GetBucketAcl: onBucket('GET ?acl', acl.getBucketAcl, inspects('GetBucketAcl', { grant: 'READ_ACP' })),
  PutBucketAcl: setting(
    'PUT ?acl',
    acl.putBucketAcl,
    manages('PutBucketAcl', { grant: 'WRITE_ACP' }),
    input.acl,
    input.aclLabels,
  ),
  GetBucketCors: onBucket('GET ?cors', cors.getCors, inspects('GetBucketCORS')),
  PutBucketCors: setting('PUT ?cors', cors.putCors, manages('PutBucketCORS')),
  DeleteBucketCors: onBucket('DELETE ?cors', cors.deleteCors, manages('PutBucketCORS')),
  GetBucketEncryption: onBucket('GET ?encryption', sse.getEncryption, inspects('GetEncryptionConfiguration')),
  PutBucketEncryption: setting(
    'PUT ?encryption',
    sse.putEncryption,
    manages('PutEncryptionConfiguration'),
    words('<Rule/BucketKeyEnabled> <Rule/BlockedEncryptionTypes/EncryptionType>'),
  ),
  DeleteBucketEncryption: onBucket(
    'DELETE ?encryption',
    sse.deleteEncryption,
    manages('PutEncryptionConfiguration'),
  ),
  GetBucketLifecycleConfiguration: onBucket(
    'GET ?lifecycle',
    lifecycle.getLifecycle,
    lists('GetLifecycleConfiguration'),
  ),
  PutBucketLifecycleConfiguration: setting(
    'PUT ?lifecycle',
    lifecycle.putLifecycle,
    manages('PutLifecycleConfiguration'),
    'x-amz-transition-default-minimum-object-size',
  ),
  DeleteBucketLifecycle: onBucket(
    'DELETE ?lifecycle',
    lifecycle.deleteLifecycle,
    manages('PutLifecycleConfiguration'),
  ),
  GetBucketLogging: onBucket('GET ?logging', logging.getLogging, lists('GetBucketLogging')),
  PutBucketLogging: setting(
    'PUT ?logging',
    logging.putLogging,
    manages('PutBucketLogging', { isOwnersOnly: true }),
    input.logLabels,
  ),
  GetBucketNotificationConfiguration: onBucket(
    'GET ?notification',
    notification.getNotifications,
    lists('GetBucketNotification'),
  ),
  PutBucketNotificationConfiguration: setting(
    'PUT ?notification',
    notification.putNotifications,
    manages('PutBucketNotification'),
    words('x-amz-skip-destination-validation <CloudFunctionConfiguration> <EventBridgeConfiguration>'),
  ),
  GetObjectLockConfiguration: onBucket(
    'GET ?object-lock',
    lock.getLockConfiguration,
    lists('GetBucketObjectLockConfiguration'),
  ),
  PutObjectLockConfiguration: setting(
    'PUT ?object-lock',
    lock.putLockConfiguration,
    manages('PutBucketObjectLockConfiguration'),
    words(`x-amz-bucket-object-lock-token <Rule/DefaultRetention/DefaultEventHold> ${payer}`),
  ),
  GetBucketOwnershipControls: onBucket(
    'GET ?ownershipControls',
    block.getOwnership,
    inspects('GetBucketOwnershipControls'),
  ),
  PutBucketOwnershipControls: setting(
    'PUT ?ownershipControls',
    block.putOwnership,
    manages('PutBucketOwnershipControls'),
  ),
  DeleteBucketOwnershipControls: onBucket(
    'DELETE ?ownershipControls',
    block.deleteOwnership,
    manages('PutBucketOwnershipControls'),
  ),
  GetBucketPolicy: onBucket('GET ?policy', policy.getBucketPolicy, inspects('GetBucketPolicy')),
  PutBucketPolicy: setting(
    'PUT ?policy',
    policy.putBucketPolicy,
    manages('PutBucketPolicy'),
    'x-amz-confirm-remove-self-bucket-access',
  ),
  DeleteBucketPolicy: onBucket('DELETE ?policy', policy.deleteBucketPolicy, manages('DeleteBucketPolicy')),
  GetBucketPolicyStatus: onBucket(
    'GET ?policyStatus',
    policy.getPolicyStatus,
    inspects('GetBucketPolicyStatus'),
  ),
  GetPublicAccessBlock: onBucket(
    'GET ?publicAccessBlock',
    block.getPublicAccess,
    inspects('GetBucketPublicAccessBlock'),
  ),
  PutPublicAccessBlock: setting(
    'PUT ?publicAccessBlock',
    block.putPublicAccess,
    manages('PutBucketPublicAccessBlock'),
  ),
  DeletePublicAccessBlock: onBucket(
    'DELETE ?publicAccessBlock',
    block.deletePublicAccess,
    manages('PutBucketPublicAccessBlock'),
  ),
  GetBucketTagging: onBucket('GET ?tagging', tagging.getBucketTagging, lists('GetBucketTagging')),
  PutBucketTagging: setting('PUT ?tagging', tagging.putBucketTagging, manages('PutBucketTagging')),
  DeleteBucketTagging: onBucket('DELETE ?tagging', tagging.deleteBucketTagging, manages('PutBucketTagging')),
  GetBucketVersioning: onBucket('GET ?versioning', getVersioning, lists('GetBucketVersioning')),
  PutBucketVersioning: setting(
    'PUT ?versioning',
    putVersioning,
    manages('PutBucketVersioning'),
    words('x-amz-mfa <MfaDelete>'),
  ),
  GetBucketWebsite: onBucket('GET ?website', website.getWebsite, lists('GetBucketWebsite')),
  PutBucketWebsite: setting('PUT ?website', website.putWebsite, manages('PutBucketWebsite')),
  DeleteBucketWebsite: onBucket('DELETE ?website', website.deleteWebsite, manages('DeleteBucketWebsite')),
  GetBucketAccelerateConfiguration: onBucket(
    'GET ?accelerate',
    fixed.getAcceleration,
    lists('GetAccelerateConfiguration'),
    payer,
  ),
  GetBucketReplication: onBucket(
    'GET ?replication',
    fixed.getReplication,
    lists('GetReplicationConfiguration'),
  ),
  GetBucketRequestPayment: onBucket(
    'GET ?requestPayment',
    fixed.getPayment,
    lists('GetBucketRequestPayment'),
  ),
};
