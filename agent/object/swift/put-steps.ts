/** Steps shared by every Swift PUT of an object: an upload, a copy or a manifest. */

import { ShoalError } from '../../../proto/error.ts';
import type { ApiAnswer } from '../../http/port.ts';
import { type Context, checkAllowed } from '../context.ts';
import { headerText } from '../metadata.ts';
import type { ObjectRow } from '../object-row.ts';
import { checkConditions } from '../read/conditions.ts';
import { httpDate, httpSeconds } from '../time.ts';
import type { Target } from '../use-case/store-object.ts';
import { shownVersionId } from '../version/versions.ts';
import type { Check } from '../write/object-turn.ts';
import { type Ask, asked } from './ask.ts';
import { etagOf } from './facts.ts';

/**
 * Only `*` makes sense for a PUT: the object must not exist. Looked at before the body is taken and again when it is
 * decided, at one register for all hosts (`../write/guard.ts`).
 */
const putCheck = ({ headers }: Pick<Ask, 'headers'>): Check | undefined => {
  const { 'if-none-match': noneMatch, 'if-match': match } = headers;
  if (noneMatch === undefined && match === undefined) return undefined;
  if (noneMatch !== undefined && noneMatch.trim() !== '*')
    throw new ShoalError('BAD_REQUEST', 'If-None-Match only supports *');
  return (row) => {
    const holds = row
      ? checkConditions(
          { 'if-match': match, 'if-none-match': noneMatch },
          {
            etag: row.large?.etag ?? row.md5,
            modifiedSeconds: httpSeconds(row.changedAtMs),
          },
        ) === 'proceed'
      : match === undefined;
    if (!holds) throw new ShoalError('PRECONDITION_FAILED', 'A precondition for this request was not met.');
  };
};

/** Throws PRECONDITION_FAILED before anything is read, and FORBIDDEN if that would tell an ETag to a caller who may not read it. */
export const checkPutConditions = async (
  context: Context,
  request: Ask,
  { place, container }: Target,
  conditions: Pick<Ask, 'headers'> = request,
): Promise<{ readonly check?: Check }> => {
  const check = putCheck(conditions);
  if (!check) return {};
  if ((conditions.headers['if-match'] ?? '*') !== '*') {
    const { path, caller } = asked(request);
    await checkAllowed(context, 'readObject', path, caller, container);
  }
  check(await context.objects.find(place));
  return { check };
};

/** Throws UNPROCESSABLE on what no MD5 can look like, as it can match nothing. */
export const expectedMd5 = (request: Ask): string | undefined => {
  const etag = headerText(request.headers, 'etag')?.trim().replaceAll('"', '').toLowerCase();
  if (etag === undefined || etag === '') return undefined;
  if (!/^[0-9a-f]{32}$/.test(etag))
    throw new ShoalError(
      'UNPROCESSABLE',
      `Cannot check the ETag ${JSON.stringify(etag)}: expected an MD5 in hex`,
    );
  return etag;
};

/** 201 with what a client checks. */
export const stored = (row: ObjectRow, more: Record<string, string> = {}): ApiAnswer => ({
  status: 201,
  headers: {
    'Content-Type': 'text/html; charset=UTF-8',
    ETag: etagOf(row),
    'Last-Modified': httpDate(row.changedAtMs),
    ...(row.versionId === undefined ? {} : { 'X-Object-Version-Id': shownVersionId(row) }),
    ...more,
  },
});
