/** Buckets and objects, through the Swift API, where a bucket is called a container. */
import { swift } from '../api.ts';
import { urlOf } from '../call.ts';
import { session } from '../session.ts';

export interface Bucket {
  readonly name: string;
  readonly count: number;
  readonly bytes: number;
}

export interface BucketDetails extends Bucket {
  readonly policy: string;
  readonly isVersioned: boolean;
  /** The entries of its access control lists. Readers are not shown them. */
  readonly readers: readonly string[];
  readonly writers: readonly string[];
  readonly linkKey: string | null;
}

export interface StoredObject {
  readonly name: string;
  readonly bytes: number;
  readonly last_modified: string;
  readonly content_type: string;
  /** These two only in a listing of versions. */
  readonly version_id?: string;
  readonly is_latest?: boolean;
}

export type Entry = StoredObject | { readonly subdir: string };

export const isObject = (entry: Entry): entry is StoredObject => 'name' in entry;
export const entryName = (entry: Entry): string => (isObject(entry) ? entry.name : entry.subdir);

/** The API's limit for a listing. */
const bucketsPerPage = 10_000;
/** Small enough for the answer to come well within the timeout. */
const deletionsPerRequest = 200;

export const accountPath = (projectId = session().project.id): string => `/AUTH_${projectId}`;
export const bucketPath = (bucket: string): string => `${accountPath()}/${encodeURIComponent(bucket)}`;

/** Browsers resolve `.` and `..` in a path, so a name with such a segment has its slashes encoded too. */
export const objectPath = (bucket: string, name: string): string => {
  const encoded = encodeURIComponent(name);
  if (/^\.\.?$/.test(name)) throw new Error(`A browser cannot address an object named "${name}".`);
  return `${bucketPath(bucket)}/${/(^|\/)\.\.?(\/|$)/.test(name) ? encoded : encoded.replaceAll('%2F', '/')}`;
};

export const objectUrl = (bucket: string, name: string, versionId?: string): string =>
  urlOf(swift.base + objectPath(bucket, name), { 'version-id': versionId });

export const listBuckets = async (): Promise<Bucket[]> => {
  const buckets: Bucket[] = [];
  for (;;) {
    const query = { format: 'json', limit: bucketsPerPage, marker: buckets.at(-1)?.name };
    const page = await swift.get<Bucket[]>(accountPath(), undefined, query);
    buckets.push(...page);
    if (page.length < bucketsPerPage) return buckets;
  }
};

export const showBucket = async (name: string): Promise<BucketDetails> => {
  const { headers } = await swift.call('HEAD', bucketPath(name));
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
  swift.call('POST', bucketPath(name), { headers });

const deleteObjects = async (bucket: string, names: readonly string[]): Promise<void> => {
  const response = await swift.call('POST', accountPath(), {
    query: { 'bulk-delete': true },
    headers: { accept: 'application/json', 'content-type': 'text/plain' },
    body: names.map((name) => `${encodeURIComponent(bucket)}/${encodeURIComponent(name)}`).join('\n'),
  });
  const report = (await response.json()) as {
    Errors: [name: string, status: string][];
    'Response Status': string;
  };
  const [first] = report.Errors;
  if (first) throw new Error(`Cannot delete ${decodeURIComponent(first[0])}: ${first[1]}`);
  if (!report['Response Status'].startsWith('2')) throw new Error(report['Response Status']);
};

export const deletePrefix = async (bucket: string, prefix: string): Promise<void> => {
  for (let marker: string | undefined; ; ) {
    const query = { format: 'json', limit: deletionsPerRequest, prefix, marker };
    const names = (await swift.get<StoredObject[]>(bucketPath(bucket), undefined, query)).map(entryName);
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
