/** The Image API's metadata definitions. A namespace's document has all its parts. */
import { type Area, inApi, record, update } from '../action.ts';

const api = '/image/v2/metadefs/namespaces';
const byName = (items = [], field = 'name') =>
  Object.fromEntries(items.map((item) => [item.name, item[field]]));

const namespace = {
  max: 1,
  weight: 0.4,
  async list({ read }) {
    const docs = [];
    for (const { namespace: id } of (await read(api)).namespaces) {
      const {
        description,
        properties = {},
        objects,
        tags,
        resource_type_associations: types,
      } = await read(`${api}/${id}`);
      const titles = Object.fromEntries(Object.entries(properties).map(([name, { title }]) => [name, title]));
      docs.push({
        id,
        description,
        Property: titles,
        Object: byName(objects, 'description'),
        Tag: byName(tags),
        Association: byName(types, 'prefix'),
      });
    }
    return docs;
  },
};

/** By part: the body for a name and a value, and the route that removes them all. */
const parts = {
  Property: [(name, title) => ({ name, title, type: 'string' }), 'deleteProperties'],
  Object: [(name, description) => ({ name, description }), 'deleteObjects'],
  Tag: [(name) => ({ name }), 'deleteTags'],
  Association: [(name, prefix) => ({ name, prefix })],
};

const changing = (part: string, change) =>
  update('namespace', undefined, (turn, doc) => {
    const at = turn.random.pick(['red', 'green']);
    const { [at]: old, ...others } = doc[part];
    const { value, ...plan } = change({ at, old, others, text: part === 'Tag' ? at : turn.name() });
    return { body: undefined, at, ...plan, shows: { [part]: value } };
  });

const partActions = Object.entries(parts).flatMap(([part, [bodyOf, clear]]) => {
  const setting = (isNew) =>
    changing(part, ({ at, old, others, text }) => ({
      body: bodyOf(at, text),
      refused: isNew === Boolean(old),
      value: { ...others, [at]: text },
    }));
  return [
    [`create${part}`, setting(true)],
    [`delete${part}`, changing(part, ({ old, others }) => ({ refused: !old, value: others }))],
    ...(clear
      ? [
          [`update${part}`, setting(false)],
          [clear, changing(part, () => ({ value: {} }))],
        ]
      : []),
  ];
});

const describing = (namespace, description) => ({
  body: { namespace, description },
  shows: { id: namespace, description },
});

export const metadefs: Area = {
  kinds: { namespace },
  actions: inApi('image ', {
    ...record('Namespace', 'namespace', undefined, {
      create: ({ name }) => describing(name(), name()),
      change: ({ name }, { id }) => describing(id, name()),
    }),
    ...Object.fromEntries(partActions),
    createTags: changing('Tag', ({ at }) => ({ body: { tags: [{ name: at }] }, value: { [at]: at } })),
  }),
};
