/**
 * Settings that a bucket does not have here, told as S3 tells a bucket on which nobody ever set them. Tools that look at
 * all settings of a bucket (Terraform, s3cmd info) find what is true; setting them is answered NotImplemented.
 */
import type { Serve } from './ask.ts';
import { xmlAnswer } from './bucket.ts';
import { openBucket } from './bucket-access.ts';
import { s3Error } from './s3-error.ts';
import { element, root } from './xml.ts';

export const getAcceleration: Serve = async (context, ask) => {
  await openBucket(context, ask);
  return xmlAnswer(root('AccelerateConfiguration', []));
};

export const getReplication: Serve = async (context, ask) => {
  await openBucket(context, ask);
  throw s3Error('ReplicationConfigurationNotFoundError', undefined, { fields: { BucketName: ask.bucket } });
};

export const getPayment: Serve = async (context, ask) => {
  await openBucket(context, ask);
  return xmlAnswer(root('RequestPaymentConfiguration', [element('Payer', 'BucketOwner')]));
};
