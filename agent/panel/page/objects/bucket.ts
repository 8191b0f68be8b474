/** Buckets and objects, through the Swift API, where a bucket is called a container. */

import type { Item, QueryOf } from '../../../../proto/client/port.ts';
import type { Container, StoredObject } from '../../../../proto/rest/object.ts';
import { swift } from '../api.ts';
import { urlOf } from '../call.ts';
import { session } from '../session.ts';

export type Bucket = Omit<Container, 'last_modified'>;

export interface BucketDetails extends Bucket {
  readonly policy: string;
  readonly isVersioned: boolean;
  /** The entries of its access control lists. Readers are not shown them. */
  readonly readers: readonly string[];
  readonly writers: readonly string[];
  readonly linkKey: string | null;
}

export type Entry = Item<'object', 'GET /:account/:container'>;
export type { StoredObject };

export const isObject = (entry: Entry): entry is StoredObject => 'name' in entry;
export const entryName = (entry: Entry): string => (isObject(entry) ? entry.name : entry.subdir);

/** Small enough for the answer to come well within the timeout. */
const deletionsPerRequest = 200;

export const ownAccount = () => ({ account: `AUTH_${session().project.id}` });
export const bucketAt = (container: string) => ({ ...ownAccount(), container });
export const objectAt = (bucket: string, name: string) => ({ ...bucketAt(bucket), '*': name });

export const bucketUrl = (bucket: string): string =>
  urlOf(swift.path('GET /:account/:container', bucketAt(bucket)));
export const objectUrl = (bucket: string, name: string, versionId?: string): string =>
  urlOf(swift.path('GET /:account/:container/*', objectAt(bucket, name), { 'version-id': versionId }));

export const listBuckets = (): Promise<Bucket[]> => swift.list('GET /:account', ownAccount());

/** One page. */
export const listEntries = (
  bucket: string,
  query: QueryOf<'object', 'GET /:account/:container'>,
): Promise<Entry[]> =>
  swift.call('GET /:account/:container', { ...bucketAt(bucket), query: { format: 'json', ...query } });

export const showBucket = async (name: string): Promise<BucketDetails> => {
  const { headers } = await swift.send('HEAD /:account/:container', bucketAt(name));
  const entries = (header: string): string[] =>
    headers
      .get(header)
      ?.split(/\s*,\s*/)
      .filter(Boolean) ?? [];
  return {
    name,
    count: Number(headers.get('x-container-object-count')),
    bytes: Number(headers.get('x-container-bytes-used')),
    policy: headers.get('x-storage-policy') ?? '',
    isVersioned: headers.get('x-versions-enabled') === 'True',
    readers: entries('x-container-read'),
    writers: entries('x-container-write'),
    linkKey: headers.get('x-container-meta-temp-url-key'),
  };
};

/** An empty value removes the header. */
export const updateBucket = (name: string, headers: Readonly<Record<string, string>>): Promise<unknown> =>
  swift.call('POST /:account/:container', { ...bucketAt(name), headers });

const deleteObjects = async (bucket: string, names: readonly string[]): Promise<void> => {
  const report = await swift.call('POST /:account', {
    ...ownAccount(),
    query: { 'bulk-delete': true },
    headers: { accept: 'application/json', 'content-type': 'text/plain' },
    bytes: names.map((name) => `${encodeURIComponent(bucket)}/${encodeURIComponent(name)}`).join('\n'),
  });
  const [first] = report.Errors;
  if (first) throw new Error(`Cannot delete ${decodeURIComponent(first[0] ?? '')}: ${first[1]}`);
  if (!report['Response Status'].startsWith('2')) throw new Error(report['Response Status']);
};

export const deletePrefix = async (bucket: string, prefix: string): Promise<void> => {
  for (let marker: string | undefined; ;) {
    const names = (await listEntries(bucket, { limit: deletionsPerRequest, prefix, marker })).map(entryName);
    if (names.length === 0) return;
    await deleteObjects(bucket, names);
    marker = names.at(-1);
  }
};

/** A folder is deleted with everything in it. */
export const deleteEntries = async (bucket: string, entries: readonly Entry[]): Promise<void> => {
  const names = entries.filter(isObject).map(entryName);
  if (names.length > 0) await deleteObjects(bucket, names);
  for (const entry of entries) if (!isObject(entry)) await deletePrefix(bucket, entry.subdir);
};
