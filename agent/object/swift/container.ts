/** Containers over HTTP. */

import { hasCode, ShoalError } from '../../../proto/error.ts';
import { parseBoolean } from '../../base/boolean.ts';
import type { ApiAnswer } from '../../http/port.ts';
import { isPublicEntry, parseAccessList } from '../access/access-list.ts';
import { checkQuotaValues } from '../access/quota.ts';
import { authorize, type Context, checkNotDenied, isTrusted, openContainer } from '../context.ts';
import { headerText, headerValue, type Metadata, mergeMetadata, metadataHeaders } from '../metadata.ts';
import type { Permission } from '../model/acl-grant.ts';
import { parsePolicy, policyDefault, policyOf } from '../model/policy.ts';
import { parseContainerName } from '../name.ts';
import type { ContainerRow } from '../records.ts';
import { httpDate, timestampText } from '../time.ts';
import { removeContainer } from '../use-case/remove-container.ts';
import { type Ask, type Asked, asked, isTrue, record } from './ask.ts';
import { listingFormat, listingType } from './listing-text.ts';
import { keyTimes } from './shared-keys.ts';

const textHtml = { 'Content-Type': 'text/html; charset=UTF-8' };

/** Where old versions are copied to, the older way. Both of its headers at once are refused; to set is more than to remove. */
const oldVersionsAsked = (
  headers: Ask['headers'],
  old: ContainerRow | undefined,
): ContainerRow['archive'] => {
  const [stack, history] = (['x-versions-location', 'x-history-location'] as const).map((name) =>
    headers[name] || headers[name.replace('x-', 'x-remove-')] === undefined ? headerText(headers, name) : '',
  );
  if (stack && history)
    throw new ShoalError(
      'BAD_REQUEST',
      'Only one of X-Versions-Location or X-History-Location may be specified',
    );
  const location = stack || history;
  if (location) return { container: parseContainerName(location), mode: stack ? 'stack' : 'history' };
  return stack === '' || history === '' ? undefined : old?.archive;
};

const versionsAsked = (headers: Ask['headers'], old: ContainerRow | undefined): ContainerRow['versions'] => {
  const text = headerText(headers, 'x-versions-enabled');
  if (text === undefined) return old?.versions;
  if (parseBoolean(text) === undefined)
    throw new ShoalError(
      'BAD_REQUEST',
      `Cannot read X-Versions-Enabled ${JSON.stringify(text)}: expected true or false`,
    );
  if (!isTrue(text) && old?.bucket?.lock)
    throw new ShoalError('CONFLICT', 'Cannot suspend versioning on a container that has object lock');
  return isTrue(text) ? 'enabled' : old?.versions && 'suspended';
};

const headersSet = (headers: Ask['headers'], name: 'read' | 'write'): boolean =>
  headers[`x-container-${name}`] !== undefined || headers[`x-remove-container-${name}`] !== undefined;

/** What lets others in is not for whoever may write here, or it could hand that on: it is passed over, as in Swift. */
const ownersHeader = /^x-(remove-)?container-(read|write|meta-temp-url-key(-2)?)$/;

const headersOf = async (
  context: Context,
  { path, caller }: Asked,
  { headers }: Ask,
): Promise<Ask['headers']> =>
  (await isTrusted(context, path.project, caller))
    ? headers
    : Object.fromEntries(
        Object.entries(headers).filter(([name]) => !ownersHeader.test(name.replaceAll('_', '-'))),
      );

/** By the action that does the same in S3. */
const settingHeaders: Readonly<Record<string, RegExp>> = {
  's3:PutBucketAcl': /^x-(remove-)?container-(read|write)$/,
  's3:PutBucketVersioning': /^x-(versions-enabled|(remove-)?(versions|history)-location)$/,
  's3:PutBucketCORS': /^x-(remove-)?container-meta-access-control-/,
  's3:PutBucketWebsite': /^x-(remove-)?container-meta-web-/,
};

/** A bucket policy can deny the settings that S3 has too. It allows none: that would open all the others. */
const authorizeChange = async (
  context: Context,
  { path, caller }: Asked,
  { headers }: Ask,
): Promise<void> => {
  await authorize(context, 'writeContainer', path, caller);
  const names = Object.keys(headers).map((name) => name.replaceAll('_', '-'));
  const actions = Object.entries(settingHeaders).flatMap(([action, pattern]) =>
    names.some((name) => pattern.test(name)) ? [action] : [],
  );
  if (actions.length === 0) return;
  const row = await context.containers.find(path.project, path.container);
  for (const action of actions) await checkNotDenied(context, action, path, caller, row);
};

const changeOf =
  (headers: Ask['headers'], nowMs: number) =>
  (old: ContainerRow | undefined): Partial<ContainerRow> => {
    const metadata = mergeMetadata('container', old?.metadata ?? {}, headers);
    checkQuotaValues(metadata);
    const list = (name: 'Read' | 'Write', before: string): string => {
      if (headers[`x-remove-container-${name.toLowerCase()}`] !== undefined) return '';
      const text = headerText(headers, `x-container-${name.toLowerCase()}`);
      if (text === undefined) return before;
      const parsed = parseAccessList(`X-Container-${name}`, text);
      if (old?.bucket?.ownership === 'BucketOwnerEnforced' && parsed !== '')
        throw new ShoalError(
          'BAD_REQUEST',
          `Cannot set X-Container-${name}: the bucket has BucketOwnerEnforced, which disables ACLs`,
        );
      if (old?.bucket?.publicAccess?.blockAcls && parsed.split(',').some(isPublicEntry))
        throw new ShoalError(
          'FORBIDDEN',
          `Cannot make X-Container-${name} public: the bucket has BlockPublicAcls`,
        );
      return parsed;
    };
    const [versions, archive] = [versionsAsked(headers, old), oldVersionsAsked(headers, old)];
    if (versions === 'enabled' && archive)
      throw new ShoalError(
        'BAD_REQUEST',
        'Cannot enable object versioning on a container that uses X-Versions-Location or X-History-Location',
      );
    // Both doors set one thing: who sets it here takes away what was granted there.
    const lost: readonly Permission[] = [
      ...(headersSet(headers, 'read') ? (['READ', 'FULL_CONTROL'] as const) : []),
      ...(headersSet(headers, 'write') ? (['WRITE', 'FULL_CONTROL'] as const) : []),
    ];
    const grants = old?.bucket?.grants?.filter(({ permission }) => !lost.includes(permission));
    return {
      ...(old?.bucket?.grants ? { bucket: { ...old.bucket, grants } } : {}),
      versions,
      archive,
      metadata,
      ...keyTimes(old, metadata, nowMs),
      readList: list('Read', old?.readList ?? ''),
      writeList: list('Write', old?.writeList ?? ''),
    };
  };

/** What is there was kept under the old one. Throws CONFLICT. */
const refusePolicy = (asked: string | undefined, old: ContainerRow | undefined): void => {
  if (!asked || !old || asked === policyOf(old)) return;
  throw new ShoalError(
    'CONFLICT',
    `Cannot change the storage policy of a container: it was created with ${policyOf(old)}`,
  );
};

export const createContainer = async (context: Context, request: Ask): Promise<ApiAnswer> => {
  const ask = asked(request);
  const { path } = ask;
  await authorizeChange(context, ask, request);
  const policy = parsePolicy(headerText(request.headers, 'x-storage-policy'), context.codes());
  const change = changeOf(await headersOf(context, ask, request), context.runtime.clock.wallMs());
  const { created } = await context.containers.create(path.project, path.container, (old) => {
    refusePolicy(policy, old);
    return { ...change(old), ...(!old && policy !== undefined && policy !== policyDefault && { policy }) };
  });
  record(context, request, created ? 'container.create' : 'container.update', path);
  return { status: created ? 201 : 202, headers: textHtml };
};

export const updateContainer = async (context: Context, request: Ask): Promise<ApiAnswer> => {
  const ask = asked(request);
  const { path } = ask;
  await authorizeChange(context, ask, request);
  const change = changeOf(await headersOf(context, ask, request), context.runtime.clock.wallMs());
  await context.containers.update(path.project, path.container, change);
  record(context, request, 'container.update', path);
  return { headers: textHtml };
};

export const deleteContainer = async (context: Context, request: Ask): Promise<ApiAnswer> => {
  const { path, caller } = asked(request);
  await openContainer(context, 'writeContainer', path, caller);
  await removeContainer(context, path);
  record(context, request, 'container.delete', path);
  return { headers: textHtml };
};

/** Keys that let their holder in are for the owner's eyes. */
const shownMetadata = (metadata: Metadata, owner: boolean): Metadata =>
  owner
    ? metadata
    : Object.fromEntries(Object.entries(metadata).filter(([name]) => !/^temp-url-key(-2)?$/.test(name)));

/** Without the settings whose reading the bucket's policy denies. */
export const containerHeaders = async (
  context: Context,
  { path, caller }: Asked,
  row: ContainerRow,
): Promise<Record<string, string>> => {
  const shows = (action: string): Promise<boolean> =>
    checkNotDenied(context, action, path, caller, row).then(
      () => true,
      (thrown) => {
        if (hasCode(thrown, 'FORBIDDEN')) return false;
        throw thrown;
      },
    );
  const owner = await isTrusted(context, path.project, caller);
  const showsLists = owner && (await shows('s3:GetBucketAcl'));
  const showsVersions = await shows('s3:GetBucketVersioning');
  const [tally] = await context.containers.tallies([row]);
  return {
    'X-Container-Object-Count': String(tally?.rows ?? 0),
    'X-Container-Bytes-Used': String(tally?.weight ?? 0),
    'X-Timestamp': timestampText(row.createdAtMs),
    'Last-Modified': httpDate(row.changedAtMs),
    'X-Storage-Policy': policyOf(row),
    'Accept-Ranges': 'bytes',
    ...metadataHeaders('container', shownMetadata(row.metadata, owner)),
    ...(showsVersions && row.versions
      ? { 'X-Versions-Enabled': row.versions === 'enabled' ? 'True' : 'False' }
      : {}),
    ...(showsVersions && row.archive
      ? {
          [row.archive.mode === 'stack' ? 'X-Versions-Location' : 'X-History-Location']: encodeURIComponent(
            row.archive.container,
          ),
        }
      : {}),
    ...(showsLists && row.readList !== '' ? { 'X-Container-Read': headerValue(row.readList) } : {}),
    ...(showsLists && row.writeList !== '' ? { 'X-Container-Write': headerValue(row.writeList) } : {}),
  };
};

export const headContainer = async (context: Context, request: Ask): Promise<ApiAnswer> => {
  const { path, caller } = asked(request);
  const row = await openContainer(context, 'readContainer', path, caller);
  const format = listingFormat(request.query, request.headers.accept);
  const headers = await containerHeaders(context, { path, caller }, row);
  return { headers: { ...headers, 'Content-Type': listingType[format] } };
};
