/** Metadata definitions as Glance shows them. */
import { quoteUri } from '../../base/quote-uri.ts';
import type { Item, ItemKind, Namespace } from './namespaces.ts';

const pathOf = ({ name }: Namespace): string => `/v2/metadefs/namespaces/${quoteUri(name)}`;

export const itemView = (namespace: Namespace, kind: ItemKind, item: Item): Item =>
  kind === 'objects'
    ? {
        ...item,
        self: `${pathOf(namespace)}/objects/${quoteUri(item.name)}`,
        schema: '/v2/schemas/metadefs/object',
      }
    : item;

export const byName = <Property extends Item>(properties: readonly Property[]) =>
  Object.fromEntries(properties.map(({ name, ...definition }) => [name, definition as Property]));

/** One property is `hw_cpu_cores` on an image and `hw:cpu_cores` on a flavor. */
export const prefixFor = ({ items }: Namespace, resourceType: string | null): string =>
  String(items.resource_types.find(({ name }) => name === resourceType)?.prefix ?? '');

const unlessEmpty = (lists: Readonly<Record<string, object>>): object =>
  Object.fromEntries(Object.entries(lists).filter(([, list]) => Object.keys(list).length > 0));

export const namespaceSummary = (namespace: Namespace) => ({
  ...namespace.fields,
  ...unlessEmpty({ resource_type_associations: namespace.items.resource_types }),
  namespace: namespace.name,
  self: pathOf(namespace),
  schema: '/v2/schemas/metadefs/namespace',
});

export const namespaceView = (namespace: Namespace, resourceType: string | null = null) => {
  const prefix = prefixFor(namespace, resourceType);
  const prefixed = (properties: unknown): object =>
    Object.fromEntries(
      Object.entries(properties ?? {}).map(([name, definition]) => [prefix + name, definition]),
    );
  const { properties, objects, tags } = namespace.items;
  return {
    ...namespaceSummary(namespace),
    ...unlessEmpty({
      properties: prefixed(byName(properties)),
      objects: objects.map((object) => ({
        ...itemView(namespace, 'objects', object),
        properties: prefixed(object.properties),
        ...(Array.isArray(object.required) && { required: object.required.map((name) => prefix + name) }),
      })),
      tags: tags.map(({ name }) => ({ name })),
    }),
  };
};
