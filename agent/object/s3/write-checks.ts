/** Checks shared by every S3 request that writes an object. */

import { hasCode, type ShoalError } from '../../../proto/error.ts';
import type { Check } from '../write/object-turn.ts';
import type { S3Ask } from './ask.ts';
import { noBucket } from './bucket-access.ts';
import { etagOf } from './facts.ts';
import { s3Error } from './s3-error.ts';

const bare = (etag: string): string => etag.trim().replaceAll('"', '');

/** A container that went away while the bytes came. */
export const orNoBucket =
  (name: string) =>
  (cause: unknown): never => {
    if (hasCode(cause, 'NOT_FOUND') && cause.details.s3 === undefined) throw noBucket(name);
    throw cause;
  };

/**
 * If-None-Match and If-Match of a write; Amazon takes of the first only `*`, here it may name ETags as in HTTP. Looked at
 * before the bytes come and in the moment before the row is put. The check throws PreconditionFailed, and NoSuchKey where
 * If-Match finds nothing.
 */
export const writeCheck = ({ headers, key }: Pick<S3Ask, 'headers' | 'key'>): Check | undefined => {
  const { 'if-none-match': noneMatch, 'if-match': match } = headers;
  if (noneMatch === undefined && match === undefined) return undefined;
  const unwanted = noneMatch?.split(',').map(bare);
  const failed = (condition: string): ShoalError =>
    s3Error('PreconditionFailed', undefined, { fields: { Condition: condition } });
  return (current) => {
    if (current && unwanted?.some((etag) => etag === '*' || etag === bare(etagOf(current))))
      throw failed('If-None-Match');
    if (match === undefined) return;
    if (!current) throw s3Error('NoSuchKey', undefined, { fields: { Key: key } });
    if (bare(match) !== '*' && bare(match) !== bare(etagOf(current))) throw failed('If-Match');
  };
};
