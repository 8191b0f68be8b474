import test from 'ava';
import { tagFilter, timeFilter } from '../../agent/http/list/filters.ts';
import { pageOf, queryWith } from '../../agent/http/list/page.ts';
import { seeded } from '../membership/swim-world.ts';

const keys = ['name', 'size'];
const listing = {
  idOf: ({ id }) => id,
  filter: (name, texts) => (name === 'size' ? ({ size }) => texts.includes(String(size)) : undefined),
  sortKeys: Object.fromEntries(keys.map((key) => [key, (item) => item[key]])),
};
const dialect = {
  sortsOf: (query) => query.getAll('sort').map((text) => text.split(':')),
  limitMax: 7,
  marker: 'any',
  errors: {
    count: (name) => `bad ${name}`,
    marker: () => 'bad marker',
    sortKey: () => 'bad key',
    direction: () => 'bad direction',
  },
};
const items = ['a', 'b', 'c', 'd'].map((id, at) => ({ id, name: id, size: at % 2 }));
const idsOf = (text, ownDialect = {}, ownListing = {}) =>
  pageOf(items, new URLSearchParams(text), { ...listing, ...ownListing }, { ...dialect, ...ownDialect })
    .items.map(({ id }) => id)
    .join('');

test('lists: the pages concatenate to the filtered and sorted whole, forwards and backwards', (t) => {
  for (let seed = 0; seed < 400; seed++) {
    const random = seeded(seed);
    const pick = (choices) => choices[Math.floor(random() * choices.length)];
    const all = Array.from({ length: pick([0, 1, 5, 30]) }, (_, at) => ({
      id: `${pick([1, 2, 3])}-${at}`,
      name: pick([null, '', 'a', 'B', 'b']),
      size: pick([null, 0, 2, 10]),
    }));
    const sorts = Array.from({ length: pick([0, 1, 2]) }, () => [pick(keys), pick(['asc', 'desc'])]);
    const sizes = pick([[], ['2'], ['0', '10']]);
    const [isBackward, breaksTies] = [pick([false, true]), pick([false, true])];

    // Stable sorts, from the least significant key to the most.
    let expected = all.filter(({ size }) => sizes.length === 0 || sizes.includes(String(size)));
    for (const [key, direction] of [...sorts, ...(breaksTies ? [['id', sorts[0]?.[1]]] : [])].reverse()) {
      const ranks = key === 'id' ? all.map(({ id }) => id).sort() : [null, '', 'B', 'a', 'b', 0, 2, 10];
      const sign = direction === 'desc' ? -1 : 1;
      expected = expected.toSorted((a, b) => sign * (ranks.indexOf(a[key]) - ranks.indexOf(b[key])));
    }

    const limit = pick([1, 2, 5, 100]);
    let query = new URLSearchParams([
      ...sorts.map((sort) => ['sort', sort.join(':')]),
      ...sizes.map((size) => ['size', size]),
      ['limit', limit],
    ]);
    const pages = [];
    do {
      const own = { ...listing, isBackward, tieBreaks: breaksTies ? [listing.idOf] : [] };
      const page = pageOf(all, query, own, { ...dialect, marker: pick(['any', 'matching']) });
      pages.push(page);
      query = queryWith(query, { marker: page.items.at(isBackward ? 0 : -1)?.id });
    } while (pages.at(-1).hasMore && pages.length <= all.length);
    t.deepEqual(
      {
        items: (isBackward ? pages.toReversed() : pages).flatMap((page) => page.items),
        pages: pages.length,
        total: pages.at(-1).total,
      },
      {
        items: expected,
        pages: Math.ceil(expected.length / Math.min(limit, 7)) || 1,
        total: expected.length,
      },
      `seed ${seed}`,
    );
  }
});

test('lists: the dialect says what a marker may name', (t) => {
  t.is(idsOf('size=1&marker=a'), 'bd');
  t.is(idsOf('marker='), 'abcd');
  t.is(idsOf('marker=x', { marker: 'ignored' }), 'abcd');
  t.is(idsOf('sort=name:asc&marker=gone', {}, { marked: { name: 'bb' } }), 'cd');
  for (const text of ['size=1&marker=a', 'marker='])
    t.throws(() => idsOf(text, { marker: 'matching' }), { code: 'BAD_REQUEST', message: 'bad marker' });
});

test('lists: the dialect says what limit and offset mean', (t) => {
  t.is(idsOf('limit=0'), '');
  t.is(idsOf('limit=0', { isZeroDefault: true, limitDefault: 3 }), 'abc');
  t.is(idsOf('limit=1&limit=2&offset=1'), 'a');
  t.is(idsOf('limit=1&limit=2&offset=1', { takesLast: true, hasOffset: true }), 'bc');
});

test("lists: a bad query is refused in the dialect's words", (t) => {
  const wrong = {
    'limit=-1': 'limit',
    'marker=x': 'marker',
    'sort=constructor:asc': 'key',
    'sort=name:valueOf': 'direction',
  };
  for (const [text, what] of Object.entries(wrong))
    t.throws(() => idsOf(text), { code: 'BAD_REQUEST', message: `bad ${what}` });
});

test('lists: tags and times', (t) => {
  const tagged = (name) =>
    [[], ['x'], ['x', 'y']].map((tags) => Number(tagFilter(name, 'x,y')({ tags }))).join('');
  t.deepEqual(['tags', 'tags-any', 'not-tags', 'not-tags-any'].map(tagged), ['001', '011', '110', '100']);
  const timed = (operator) => [1, 2, 3].filter(timeFilter(operator, 2)).join('');
  t.deepEqual(['lt', 'lte', 'eq', 'neq', 'gte', 'gt'].map(timed), ['1', '12', '2', '13', '23', '3']);
  t.is(timeFilter('constructor', 2), undefined);
});
