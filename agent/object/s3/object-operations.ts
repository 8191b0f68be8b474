/** The part of `operations.ts` about objects and their uploads. */
import * as acl from './acl.ts';
import { getAttributes } from './attributes.ts';
import { copyObject } from './copy.ts';
import {
  controls,
  inspects,
  lists,
  onBucket,
  operation,
  owner,
  preparing,
  reads,
  versioned,
  writes,
} from './declare-operation.ts';
import { deleteObject, deleteObjects } from './delete.ts';
import * as input from './inputs.ts';
import { abortUpload, completeUpload, createUpload } from './multipart.ts';
import { getObject } from './object.ts';
import * as lock from './object-lock.ts';
import { copyPart, putPart } from './part.ts';
import { listParts } from './part-listing.ts';
import { postObject } from './post-object.ts';
import { putObject } from './put.ts';
import * as tagging from './tagging.ts';

const { words, payer, digests } = input;

const absence = lists('ListBucket', { reveals: 'absence' });
const content = versioned(reads('GetObject', { grant: 'READ' }));
const bypass = controls('BypassGovernanceRetention', { when: [input.bypass] });
const put = writes('PutObject');
/** A comparison tells something about the object. */
const comparison = reads('GetObject', { when: input.writeConditions });
const source = { ...content, on: 'source' } as const;

const reading = [
  content,
  versioned(reads('GetObjectTagging', { reveals: 'tags' })),
  reads('GetObjectRetention', { reveals: 'retention' }),
  reads('GetObjectLegalHold', { reveals: 'hold' }),
  absence,
];
const uploading = [
  put,
  // As on Amazon, whoever may write by an ACL may give the new object one.
  writes('PutObjectAcl', { when: input.acl }),
  writes('PutObjectTagging', { when: [input.tagging] }),
  controls('PutObjectRetention', { when: input.retention }),
  controls('PutObjectLegalHold', { when: [input.legalHold] }),
];
const deleting = [
  versioned(writes('DeleteObject')),
  bypass,
  reads('GetObject', { when: input.deleteConditions }),
];

const readInputs = [
  ...words('?versionId ?partNumber range x-amz-checksum-mode'),
  ...words('match none-match modified-since unmodified-since', 'if-'),
  ...words(
    'cache-control content-disposition content-encoding content-language content-type expires',
    '?response-',
  ),
  ...input.customerKey,
  payer,
];
const bodyInputs = ['content-length', ...digests, ...input.checksums, payer];
const ofVersion = ['?versionId', payer];

const onObject = operation('object', [owner]);

export const objectOperations = {
  GetObject: onObject('GET', getObject, reading, readInputs),
  HeadObject: onObject('HEAD', getObject, reading, readInputs),
  GetObjectAttributes: onObject(
    'GET ?attributes',
    getAttributes,
    [content, versioned(reads('GetObjectAttributes', { grant: 'READ' })), absence],
    [
      ...ofVersion,
      ...input.customerKey,
      ...words('object-attributes max-parts part-number-marker', 'x-amz-'),
    ],
  ),
  PutObject: onObject(
    'PUT',
    putObject,
    [...uploading, comparison],
    [...input.newObject, ...input.writeConditions, ...bodyInputs, input.tagging, 'x-amz-write-offset-bytes'],
  ),
  PostObject: operation('bucket', [])(
    'POST',
    postObject,
    uploading,
    [...input.newObject, ...input.checksums],
    words(
      'content-md5 x-amz-checksum-algorithm [key] [file] [tagging] [success_action_status] [success_action_redirect]',
    ),
  ),
  CopyObject: onObject(
    'PUT',
    copyObject,
    [
      ...uploading,
      comparison,
      source,
      versioned(reads('GetObjectTagging', { on: 'source', reveals: 'tags' })),
      absence,
    ],
    [...input.newObject, ...input.copySource, ...input.writeConditions, input.tagging, payer],
    words('metadata-directive tagging-directive object-annotation-directive checksum-algorithm', 'x-amz-'),
  ),
  DeleteObject: onObject(
    'DELETE',
    deleteObject,
    deleting,
    ofVersion,
    input.deleteConditions,
    input.bypass,
    'x-amz-mfa',
  ),
  DeleteObjects: onBucket('POST ?delete', deleteObjects, deleting, digests, input.bypass, payer, 'x-amz-mfa'),

  GetObjectAcl: onObject(
    'GET ?acl',
    acl.getObjectAcl,
    [versioned(inspects('GetObjectAcl', { on: 'object', grant: 'READ_ACP' })), absence],
    ofVersion,
  ),
  PutObjectAcl: onObject(
    'PUT ?acl',
    acl.putObjectAcl,
    [versioned(controls('PutObjectAcl', { grant: 'WRITE_ACP' })), absence],
    [...ofVersion, ...digests, ...input.acl, ...input.aclLabels],
  ),
  GetObjectTagging: onObject(
    'GET ?tagging',
    tagging.getObjectTagging,
    [versioned(reads('GetObjectTagging')), absence],
    ofVersion,
  ),
  PutObjectTagging: onObject(
    'PUT ?tagging',
    tagging.putObjectTagging,
    versioned(controls('PutObjectTagging')),
    [...ofVersion, ...digests],
  ),
  DeleteObjectTagging: onObject(
    'DELETE ?tagging',
    tagging.deleteObjectTagging,
    versioned(controls('DeleteObjectTagging')),
    '?versionId',
  ),
  GetObjectRetention: onObject(
    'GET ?retention',
    lock.getRetention,
    [reads('GetObjectRetention'), absence],
    ofVersion,
  ),
  PutObjectRetention: onObject(
    'PUT ?retention',
    lock.putRetention,
    [controls('PutObjectRetention'), bypass],
    [...ofVersion, ...digests, input.bypass, '<EventHold>', '<EventHoldDuration>'],
  ),
  GetObjectLegalHold: onObject(
    'GET ?legal-hold',
    lock.getHold,
    [reads('GetObjectLegalHold'), absence],
    ofVersion,
  ),
  PutObjectLegalHold: onObject(
    'PUT ?legal-hold',
    lock.putHold,
    controls('PutObjectLegalHold'),
    ofVersion,
    digests,
  ),

  CreateMultipartUpload: preparing(
    onObject('POST ?uploads', createUpload, uploading, [
      ...input.newObject,
      input.tagging,
      payer,
      'x-amz-checksum-algorithm',
      'x-amz-checksum-type',
    ]),
  ),
  UploadPart: preparing(
    onObject('PUT ?uploadId', putPart, put, '?partNumber', bodyInputs, input.customerKey),
  ),
  UploadPartCopy: preparing(
    onObject(
      'PUT ?uploadId',
      copyPart,
      [put, source, absence],
      [...input.copySource, ...input.customerKey, '?partNumber', 'x-amz-copy-source-range', payer],
    ),
  ),
  CompleteMultipartUpload: onObject(
    'POST ?uploadId',
    completeUpload,
    [put, comparison],
    [...input.writeConditions, ...input.customerKey, ...input.checksums, ...input.otherPartChecksums],
    ['x-amz-checksum-type', 'x-amz-mp-object-size', payer],
  ),
  AbortMultipartUpload: onObject(
    'DELETE ?uploadId',
    abortUpload,
    writes('AbortMultipartUpload', { isInitiators: true }),
    ['x-amz-if-match-initiated-time', payer],
  ),
  ListParts: onObject(
    'GET ?uploadId',
    listParts,
    lists('ListMultipartUploadParts', { on: 'object', isInitiators: true }),
    [...input.customerKey, '?max-parts', '?part-number-marker', payer],
  ),
};
