/**
 * Which operation a request is: S3 tells them apart by method, by what the path names, and by a name in the query.
 * A name that S3 has and shoal does not is answered NotImplemented and never taken for the call without it.
 */
import type { S3Ask } from './ask.ts';
import type { ServedOperation } from './declare-operation.ts';
import { checkHeaders, words } from './inputs.ts';
import { operations } from './operations.ts';
import { s3Error } from './s3-error.ts';

const copyHeader = 'x-amz-copy-source';
const served: readonly ServedOperation[] = Object.values(operations);
const byMethod = Map.groupBy(served, ({ method }) => method);

const unserved = words(`abac analytics annotation default-storage-class intelligent-tiering inventory
  metadataAnnotationTable metadataConfiguration metadataInventoryTable metadataJournalTable metadataTable metrics
  part renameObject restore select session torrent`);

/** Names in a query that select an operation: S3's, all of them. */
const selecting = [...new Set([...served.map(({ subresource }) => subresource), ...unserved])]
  .filter((name) => name !== '')
  .sort();

/** With a value, `part` is a parameter of somebody's own link. */
const selects = (query: URLSearchParams, name: string): boolean =>
  name === 'part' ? query.has(name, '') : query.has(name);

/** '' where it has none. Beside `uploadId`, `partNumber` is a number of that call. */
export const subresourceOf = (query: URLSearchParams): string => {
  if (query.size === 0) return '';
  return selecting.find((name) => selects(query, name)) ?? (query.has('partNumber') ? 'partNumber' : '');
};

/** Which of two calls was meant nobody knows. Throws InvalidArgument. */
const checkOne = (query: URLSearchParams): void => {
  const named = selecting.filter((name) => selects(query, name));
  if (named.length > 1)
    throw s3Error('InvalidArgument', `Conflicting query string parameters: ${named.join(', ')}`);
};

/** Also refuses the headers that it does not support. Throws NotImplemented, MethodNotAllowed, InvalidArgument. */
export const operationOf = ({
  method,
  bucket,
  key,
  query,
  headers,
}: Pick<S3Ask, 'method' | 'bucket' | 'key' | 'query' | 'headers'>): ServedOperation => {
  const target = bucket === '' ? 'account' : key === '' ? 'bucket' : 'object';
  const name = subresourceOf(query);
  // GetPart, which is not served, names both `part` and `uploadId`.
  if (name !== '' && !unserved.includes(name)) checkOne(query);
  const isCopy = headers[copyHeader] !== undefined;
  // A copy follows the upload that has the same route.
  const operation = byMethod
    .get(method)
    ?.findLast(
      (one) =>
        one.target === target &&
        (name === 'partNumber'
          ? one.subresource === '' && one.inputs.has('?partNumber')
          : one.subresource === name) &&
        (isCopy || !one.inputs.has(copyHeader)),
    );
  if (!operation && name === '') throw s3Error('MethodNotAllowed', undefined, { fields: { Method: method } });
  if (!operation) throw s3Error('NotImplemented', `shoal does not serve ${method} with ?${name}`);
  checkHeaders(operation, headers);
  return operation;
};
