/** A target in a bucket. It lists versions where it may, so that deletes free space and delete markers hide nothing. */
import type { TargetAddress } from '../../../proto/backup-target.ts';
import { asShoalError, hasCode, ShoalError } from '../../../proto/error.ts';
import { childOf, childrenOf, textOf, type XmlNode } from '../../../proto/xml.ts';
import { copyBytes } from '../../base/bytes.ts';
import { deadline } from '../../base/deadline.ts';
import { keptConnection } from '../../outbound/connection.ts';
import { openS3Client, type S3Refusal } from '../../outbound/s3-client.ts';
import type { Answer } from '../../outbound/send.ts';
import type { RetryRuntime } from '../../runtime/retry.ts';
import { listPageKeys, transferMsMax } from './limits.ts';
import { archivedFault, type Listed, type TargetStore } from './port.ts';

type Query = Readonly<Record<string, string>>;

const refusalOf = (thrown: unknown): S3Refusal => (thrown instanceof ShoalError ? thrown.details : {});

/** Garage and Backblaze answer AccessDenied, and only the message tells. A quota of requests or downloads is not one of space. */
const isFull = ({ status, s3Code = '', serverMessage = '' }: S3Refusal): boolean =>
  status === 507 ||
  status === 413 ||
  /Quota|StorageFull|Insufficient/i.test(s3Code) ||
  (status !== 429 &&
    /(^|\s)(quota|cap exceeded|storage (cap|limit)|no space left)\b/i.test(serverMessage) &&
    !/\b(download|bandwidth|transaction|rate|requests)\b/i.test(serverMessage));

/** Any other 404 may come from a gateway without a route, and says nothing about the object. */
const isMissing = (thrown: unknown): boolean =>
  ['NoSuchKey', 'NoSuchVersion'].includes(refusalOf(thrown).s3Code ?? '');

/** Servers refuse the deletion of a locked version with 400, 403 or 409, and a call that they lack with 405 or 501. */
const isRefused = (thrown: unknown): boolean =>
  [400, 403, 405, 409, 501].includes(refusalOf(thrown).status ?? 0);

const unlessRefused = <Result>(work: Promise<Result>): Promise<Result | undefined> =>
  work.catch((thrown) => (isRefused(thrown) ? undefined : Promise.reject(thrown)));

const advice: Readonly<Record<string, string>> = {
  NoSuchBucket: 'Create the bucket, or check its name',
  InvalidAccessKeyId: 'Check the credentials file',
  SignatureDoesNotMatch: 'Check the secret key in the credentials file',
  AccessDenied: 'The credentials must be able to list, read and write',
  RequestTimeTooSkewed: "Check this host's clock",
  AuthorizationHeaderMalformed: 'Check --region',
  PermanentRedirect: 'Check --region and --endpoint',
};

const checkEndpoint = (endpoint: string): void => {
  const url = URL.parse(endpoint);
  if (!url || !/^https?:$/.test(url.protocol) || url.username || url.password || /[?#\s]/.test(endpoint))
    throw new ShoalError(
      'BAD_REQUEST',
      'Cannot use the endpoint: expected https://HOST[:PORT] or http://HOST[:PORT]',
    );
};

const fill = async (answer: Answer, into: Uint8Array): Promise<Uint8Array> => {
  let length = 0;
  for await (const piece of answer.body) {
    copyBytes(piece.subarray(0, into.length - length), into, length);
    length += piece.length;
    if (length > into.length) break;
  }
  return into.subarray(0, length);
};

export const openS3Target = (
  runtime: RetryRuntime,
  { url: label, endpoint, region, credentials, caCertificate }: TargetAddress,
  {
    bucket,
    prefix,
    idleMs,
    throttledMs = 0,
  }: {
    readonly bucket: string;
    readonly prefix: string;
    readonly idleMs: number;
    readonly throttledMs?: number;
  },
): TargetStore => {
  if (!credentials) throw new ShoalError('BAD_REQUEST', 'An S3 target needs credentials');
  if (endpoint !== undefined) checkEndpoint(endpoint);
  const connection = keptConnection(idleMs, caCertificate);
  const s3 = openS3Client(runtime, {
    endpoint,
    bucket,
    region,
    ...credentials,
    connection,
    throttledMs,
    quotesServer: true,
  });

  const translate = (action: string, cause: unknown): unknown => {
    if (!hasCode(cause, 'UNREACHABLE', 'NOT_FOUND')) return cause;
    const details = refusalOf(cause);
    const { status, s3Code = '' } = details;
    const options = { cause, details: { ...details } };
    if (isFull(details))
      return new ShoalError('DISK_FULL', `The target ${label} is full. ${cause.message}`, options);
    const hint = /certificate/i.test(cause.message) ? 'A private CA goes in --ca-file' : advice[s3Code];
    const message = `Cannot ${action} the target ${label}. ${cause.message}${hint ? `. ${hint}` : ''}`;
    if (status === 401 || status === 403) return new ShoalError('FORBIDDEN', message, options);
    return new ShoalError(s3Code === 'NoSuchBucket' ? 'NOT_FOUND' : 'UNREACHABLE', message, options);
  };

  const limited = async <Result>(
    action: string,
    outer: AbortSignal,
    work: (signal: AbortSignal) => Promise<Result>,
  ) => {
    using limit = deadline(`${action} the target ${label}, which is too slow`, transferMsMax, outer);
    return await work(limit.signal).catch((thrown) => Promise.reject(translate(action, thrown)));
  };

  /** Whether that has only added a delete marker. */
  const deleteVersion = (name: string, query: Query, outer: AbortSignal): Promise<boolean> =>
    limited('delete from', outer, (signal) =>
      s3.call(prefix + name, { method: 'DELETE', query, signal }, async (answer) => {
        await answer.text();
        return !query.versionId && answer.header('x-amz-delete-marker') === 'true';
      }),
    );

  const get = (name: string, into: Uint8Array, outer: AbortSignal, query: Query = {}) =>
    limited('read from', outer, (signal) =>
      s3
        .call(prefix + name, { method: 'GET', query, signal }, (answer) => fill(answer, into))
        .catch((thrown) => {
          if (refusalOf(thrown).s3Code === 'InvalidObjectState')
            throw new ShoalError('DAMAGED', `The backup object ${name} at ${label} ${archivedFault}`);
          if (isMissing(thrown)) return undefined;
          throw thrown;
        }),
    );

  const listPage = (query: Query, outer: AbortSignal): Promise<XmlNode> =>
    limited('list', outer, (signal) =>
      s3.xml('', { method: 'GET', query: { 'max-keys': String(listPageKeys), ...query }, signal }),
    );

  /** With versions, unless the server or the credentials do not allow that. */
  async function* pages(query: Query, signal: AbortSignal): AsyncGenerator<XmlNode> {
    let page = await unlessRefused(listPage({ ...query, versions: '' }, signal));
    const hasVersions = page?.name === 'ListVersionsResult';
    const kind = { ...query, ...(hasVersions ? { versions: '' } : { 'list-type': '2' }) };
    if (!page || !hasVersions) page = await listPage(kind, signal);
    for (let last = '{}'; ;) {
      const isTruncated = textOf(page, 'IsTruncated');
      // A gateway's own page may be XML too, and would pass for an empty folder.
      if (isTruncated !== 'true' && isTruncated !== 'false')
        throw new ShoalError(
          'UNREACHABLE',
          `Cannot list the target ${label}: its answer is not an S3 listing`,
        );
      yield page;
      if (isTruncated === 'false') return;
      const markers = {
        'key-marker': childOf(page, 'NextKeyMarker')?.text,
        'version-id-marker': textOf(page, 'NextVersionIdMarker'),
        'continuation-token': textOf(page, 'NextContinuationToken'),
      };
      const next = Object.fromEntries(Object.entries(markers).filter(([, value]) => value)) as Query;
      if (['{}', last].includes(JSON.stringify(next)))
        throw new ShoalError('UNREACHABLE', `Cannot list the target ${label}: its listing does not advance`);
      last = JSON.stringify(next);
      page = await listPage({ ...kind, ...next }, signal);
    }
  }

  /** The entries of each key, newest first. A key's versions may span pages. */
  async function* entriesByKey(start: string, signal: AbortSignal): AsyncGenerator<[string, XmlNode[]]> {
    const open = new Map<string, XmlNode[]>();
    for await (const page of pages({ prefix: prefix + start }, signal)) {
      for (const entry of page.children) {
        const key = childOf(entry, 'Key')?.text;
        if (key?.startsWith(prefix + start)) open.set(key, [...(open.get(key) ?? []), entry]);
      }
      for (const [key, entries] of open) {
        // MinIO appends a tag of its own to the key.
        if (childOf(page, 'NextKeyMarker')?.text.startsWith(key) && textOf(page, 'IsTruncated') === 'true')
          continue;
        open.delete(key);
        yield [key.slice(prefix.length), entries];
      }
    }
  }

  const isMarker = ({ name }: XmlNode): boolean => name === 'DeleteMarker';
  const versionOf = (entry: XmlNode): string => textOf(entry, 'VersionId') || 'null';

  return {
    label,
    region: s3.region,
    get,
    put: (name, body, outer) =>
      limited('write to', outer, (signal) => s3.run(prefix + name, { method: 'PUT', body, signal })),
    async getOriginal(name, into, signal) {
      for await (const [key, entries] of entriesByKey(name, signal)) {
        const oldest = entries.findLast((entry) => !isMarker(entry));
        if (key === name && oldest && entries.length > 1)
          return unlessRefused(get(name, into, signal, { versionId: versionOf(oldest) }));
      }
      return undefined;
    },
    async *list(folder, signal): AsyncGenerator<Listed> {
      for await (const [name, entries] of entriesByKey(folder, signal)) {
        const stored = entries.filter((entry) => !isMarker(entry));
        const oldest = stored.at(-1);
        if (!oldest) continue;
        const versions = [...stored, ...entries.filter(isMarker)].map(versionOf);
        yield {
          name,
          bytes: stored.reduce((sum, entry) => sum + Number(textOf(entry, 'Size') ?? 0), 0),
          modifiedAtMs: Date.parse(textOf(oldest, 'LastModified') ?? '') || 0,
          ...(/^(GLACIER|DEEP_ARCHIVE)$/.test(textOf(oldest, 'StorageClass') ?? '') && { isArchived: true }),
          ...(versions.join() !== 'null' && { versions }),
        };
      }
    },
    async folders(folder, signal) {
      const found = new Set<string>();
      for await (const page of pages({ prefix: prefix + folder, delimiter: '/' }, signal))
        for (const entry of childrenOf(page, 'CommonPrefixes'))
          found.add(childOf(entry, 'Prefix')?.text.slice(prefix.length + folder.length, -1) ?? '');
      return [...found];
    },
    async delete({ name, versions }, signal) {
      for (const query of versions?.map((versionId) => ({ versionId })) ?? [{}])
        try {
          if (await deleteVersion(name, query, signal)) return { state: 'hidden' };
        } catch (thrown) {
          if (isRefused(thrown))
            return { state: 'refused', reason: asShoalError(asShoalError(thrown).cause).message };
          if (!isMissing(thrown)) throw thrown;
        }
      return { state: 'deleted' };
    },
  };
};
