/** The conditions of a copy are about its source, as in Swift. Only `If-None-Match: *` is about its destination. */
import { ShoalError } from '../../../proto/error.ts';
import { checkConditions } from '../read/conditions.ts';
import { httpSeconds } from '../time.ts';
import { type Found, openReadable, plain, type Reader } from '../use-case/readable.ts';
import type { Ask } from './ask.ts';

const names = ['if-match', 'if-none-match', 'if-modified-since', 'if-unmodified-since'];

const isCreateOnly = ({ headers }: Ask): boolean => headers['if-none-match']?.trim() === '*';

export const destinationConditions = (request: Ask): Pick<Ask, 'headers'> => ({
  headers: isCreateOnly(request) ? { 'if-none-match': '*' } : {},
});

/** Would a GET of the source answer 304? Throws PRECONDITION_FAILED where it would answer 412. */
export const isSourceUnmodified = async (
  reader: Reader,
  request: Ask,
  { path, row }: Found,
): Promise<boolean> => {
  const headers = isCreateOnly(request)
    ? { ...request.headers, 'if-none-match': undefined }
    : request.headers;
  if (names.every((name) => headers[name] === undefined)) return false;
  const isRaw = row.link !== undefined || request.query.get('multipart-manifest') === 'get';
  const { etag, changedAtMs } = isRaw ? plain(reader, row) : await openReadable(reader, path.project, row);
  const verdict = checkConditions(headers, { etag, modifiedSeconds: httpSeconds(changedAtMs) }, true);
  if (verdict === 'failed')
    throw new ShoalError('PRECONDITION_FAILED', 'A precondition for this request was not met.');
  return verdict === 'not-modified';
};
