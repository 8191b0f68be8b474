/** The schemas of metadata definitions that clients fetch: those of the request bodies, plus what the service adds. */
import type { TObject } from 'typebox';
import { MetadefNamespace, metadefItems } from '../../../proto/rest/image-metadefs.ts';

const added = Object.fromEntries(
  ['created_at', 'updated_at', 'self', 'schema'].map((name) => [name, { type: 'string', readOnly: true }]),
);

const pair = (path: string, listPath: string, body: TObject, name = path, listName = listPath) => {
  const one = { ...body, name, properties: { ...body.properties, ...added } };
  const list = listPath === 'properties' ? { type: 'object' } : { type: 'array', items: one };
  return { [path]: one, [listPath]: { name: listName, properties: { [listName]: list } } };
};

export const metadefSchemas: Readonly<Record<string, object>> = {
  ...pair('namespace', 'namespaces', MetadefNamespace),
  ...pair('object', 'objects', metadefItems.object),
  ...pair('property', 'properties', metadefItems.property),
  ...pair('tag', 'tags', metadefItems.tag),
  ...pair(
    'resource_type',
    'resource_types',
    metadefItems.resource_type,
    'resource_type_association',
    'resource_type_associations',
  ),
};
