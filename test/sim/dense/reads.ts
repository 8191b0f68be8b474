/** A tenant's own view of a kind: one resource, and its list whole, filtered, sorted and in pages. */
import { difference, differs, idsOf } from './compare.ts';
import type { Doc, Kind } from './model.ts';
import { keyOf } from './observer.ts';

const countIn = ({ tags }): number => ['red', 'green'].filter((tag) => tags.includes(tag)).length;
export const tagQueries = {
  'tags=red,green': (doc) => countIn(doc) === 2,
  'tags-any=red,green': (doc) => countIn(doc) > 0,
  'not-tags=red,green': (doc) => countIn(doc) < 2,
  'not-tags-any=red,green': (doc) => countIn(doc) === 0,
};

const queriesFor = (kind: Kind, doc: Doc) => [
  ...kind.filters
    .filter((field) => doc[field] || doc[field] === false)
    .map((field) => [
      `${field}=${encodeURIComponent(field === 'name' && doc.$kind === 'server' ? `^${doc.name}$` : doc[field])}`,
      (other) => other[field] === doc[field],
    ]),
  ...Object.entries(kind.queries?.(doc) ?? {}),
];

export const checkReads = async ({ model, tenant, random, judge }, doc: Doc): Promise<void> => {
  const kind = model.kinds[doc.$kind];
  if (!kind.filters || doc.$project !== tenant.id) return;
  const listPath = kind.path + (kind.all?.startsWith('/detail') ? '/detail' : '');
  const list = async (query) =>
    (await tenant.read(`${listPath}?${query}`))[keyOf(kind)].filter((each) => !kind.omits?.(each));
  const own = (docs) => idsOf(docs.filter(({ id }) => model.get(doc.$kind, id)?.$project === tenant.id));
  const whole = await list('');
  judge(differs(`the list of ${doc.$kind}`, own(model.all(doc.$kind)), own(whole)));
  for (const { id } of whole) {
    const listed = model.get(doc.$kind, id);
    const isVisible =
      listed?.$project === tenant.id || (listed && kind.isSharedWith?.(listed, tenant.id, model));
    judge(!isVisible && `${tenant.name} is shown the ${doc.$kind} ${id}`);
  }
  for (const [query, fits] of random.sample(queriesFor(kind, doc), 3))
    judge(differs(`the list with ${query}`, own(model.all(doc.$kind, fits)), own(await list(query))));
  if (kind.filters.includes('name')) {
    const [key, direction] = [doc.$kind === 'server' ? 'display_name' : 'name', random.pick(['asc', 'desc'])];
    const names = (await list(`sort_key=${key}&sort_dir=${direction}`)).flatMap(({ name }) =>
      /^n-\d+$/.test(name) ? name : [],
    );
    const sorted = direction === 'asc' ? names.toSorted() : names.toSorted().reverse();
    judge(differs(`the list in ${direction}ending order`, sorted.join(), names.join()));
  }
  const at = random.int(whole.length);
  const [next] = await list(`limit=1&marker=${whole[at].id}`);
  judge(!kind.omits && differs(`the page after ${whole[at].id}`, whole[at + 1]?.id, next?.id));
  const answer = await tenant.read(`${kind.path}/${doc.id}`);
  const entry = whole.find(({ id }) => id === doc.id);
  const text = difference(
    entry,
    answer.id ? answer : Object.values(answer)[0],
    true,
    new Set([...(kind.ignored ?? []), 'updated_at', 'revision_number']),
  );
  judge(text && `the shown ${doc.$kind}${text}`);
};
