/** Lists a bucket in one of the four ways, with options drawn at random, and follows the pages to their end. */
import { differs } from '../compare.ts';
import { callS3 } from '../routes.ts';
import { currentOf, keys, objectsIn, ownerOf, swiftPath, tagsIn } from './buckets.ts';

interface Page {
  readonly names: string[];
  /** The parameters of the next page. */
  readonly next?: Record<string, string | undefined>;
}

const pagesMax = 20;
const queryOf = (parameters: object): string =>
  Object.entries(parameters)
    .flatMap(([name, value]) => (value === undefined ? [] : `${name}=${encodeURIComponent(value)}`))
    .join('&');

const throughS3 =
  (own: object, markerName: string, nextOf: (tag: (name: string) => string, last: string) => Page['next']) =>
  async (turn, bucket, { limit, marker, ...rest }): Promise<Page> => {
    const query = queryOf({ ...own, 'max-keys': limit, [markerName]: marker, ...rest });
    const { text } = await callS3(turn, ownerOf(turn, bucket), 'GET', `/${bucket.id}?${query}`);
    const folders = tagsIn(text, 'CommonPrefixes').flatMap((each) => tagsIn(each, 'Prefix'));
    const names = [...tagsIn(text, 'Key'), ...folders].sort();
    const tag = (name: string) => tagsIn(text, name)[0] || undefined;
    return { names, next: tag('IsTruncated') === 'true' ? nextOf(tag, names.at(-1)) : undefined };
  };

const listers = {
  ListObjects: throughS3({}, 'marker', (tag, last) => ({ marker: tag('NextMarker') ?? last })),
  ListObjectsV2: throughS3({ 'list-type': 2 }, 'start-after', (tag) => ({
    'continuation-token': tag('NextContinuationToken'),
  })),
  ListObjectVersions: throughS3({ versions: '' }, 'key-marker', (tag) => ({
    marker: tag('NextKeyMarker'),
    'version-id-marker': tag('NextVersionIdMarker'),
  })),
  async Swift(turn, bucket, parameters): Promise<Page> {
    const path = `${swiftPath(bucket.$project, bucket.id)}?${queryOf({ format: 'json', ...parameters })}`;
    const names = ((await turn.read(path)) || []).map(({ name, subdir }) => name ?? subdir);
    return { names, next: names.length === parameters.limit ? { marker: names.at(-1) } : undefined };
  },
};

export const checkListing = async (turn): Promise<void> => {
  const { model, random, touched } = turn;
  const bucket = model.get('bucket', touched[0]?.$bucket ?? touched[0]?.id);
  if (!bucket) return;
  const way = random.pick(Object.keys(listers));
  const sometimes = (...values) => (random.chance(0.4) ? random.pick(values) : undefined);
  const delimiter = sometimes('/');
  const options = {
    limit: random.pick([1, 2, 100]),
    delimiter,
    prefix: sometimes('a', 'a/', 'a/t'),
    // The APIs differ on a marker inside a folder.
    marker: delimiter ? undefined : sometimes(...keys),
    ...(way === 'Swift' && !delimiter && { end_marker: sometimes(...keys) }),
  };
  const { prefix = '', marker = '', end_marker = '~' } = options;
  const wanted = objectsIn(model, bucket)
    .flatMap((doc) =>
      (way === 'ListObjectVersions' ? doc.$versions : [currentOf(doc) ?? []].flat()).map(() => doc.$path[1]),
    )
    .filter((key) => key.startsWith(prefix) && key > marker && key < end_marker)
    .map((key) => (delimiter && key.includes('/', prefix.length) ? key.slice(0, key.indexOf('/') + 1) : key))
    .sort()
    .filter((name, at, all) => !name.endsWith('/') || name !== all[at - 1]);
  const found = [];
  for (let [next, pages] = [{}, 0]; next && pages < pagesMax; pages++) {
    const page = await listers[way](turn, bucket, { ...options, ...next });
    found.push(...page.names);
    next = page.next;
  }
  turn.judge(differs(`${way} of ${bucket.id} with ${queryOf(options)}`, wanted.join(), found.join()));
};
