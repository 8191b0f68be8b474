/** Glance's metadata definitions: a catalog of the properties that images, flavors and other resources may have. */
import { type Static, type TSchema, Type } from 'typebox';
import { type Method, type Route, route } from './route.ts';

const Name = Type.String({ minLength: 1, maxLength: 80 });
const Text = (maxLength: number) => Type.Optional(Type.Union([Type.String({ maxLength }), Type.Null()]));

/** The part of JSON Schema that describes one property. Further keywords are kept as they are. */
const Definition = Type.Object({
  title: Type.String(),
  type: Type.Enum(['array', 'boolean', 'integer', 'number', 'object', 'string']),
  description: Type.Optional(Type.String()),
  enum: Type.Optional(Type.Array(Type.Unknown())),
});
const Definitions = Type.Optional(Type.Record(Type.String(), Definition, { propertyNames: Name }));

const open = { additionalProperties: true };
export const metadefItems = {
  property: Type.Object({ name: Name, ...Definition.properties }, open),
  object: Type.Object({
    name: Name,
    description: Text(65_535),
    required: Type.Optional(Type.Array(Type.String())),
    properties: Definitions,
  }),
  tag: Type.Object({ name: Name }),
  resource_type: Type.Object({ name: Name, prefix: Text(80), properties_target: Text(80) }),
} as const;

export const MetadefNamespace = Type.Object({
  namespace: Name,
  display_name: Text(80),
  description: Text(500),
  visibility: Type.Optional(Type.Enum(['public', 'private'])),
  protected: Type.Optional(Type.Boolean()),
  owner: Type.Optional(Type.String({ maxLength: 255 })),
  resource_type_associations: Type.Optional(Type.Array(metadefItems.resource_type)),
  properties: Definitions,
  objects: Type.Optional(Type.Array(metadefItems.object)),
  tags: Type.Optional(Type.Array(metadefItems.tag)),
});
export type MetadefNamespace = Static<typeof MetadefNamespace>;

/** Anyone in a project may read them, and only an admin may change them. */
const plain = <const Name extends string>(name: Name, method: Method, path: string, status: number) =>
  route({
    api: 'image',
    name,
    method,
    path: `/v2/metadefs/${path}`,
    policy: method === 'GET' ? 'project' : 'admin',
    status,
  } satisfies Route);
const withBody = <const Name extends string, Body extends TSchema>(
  name: Name,
  method: 'POST' | 'PUT',
  path: string,
  body: Body,
) => ({
  ...plain(name, method, path, method === 'POST' ? 201 : 200),
  body,
});

const one = 'namespaces/:namespace';

export const metadefRoutes = {
  listResourceTypes: plain('listResourceTypes', 'GET', 'resource_types', 200),

  listNamespaces: plain('listNamespaces', 'GET', 'namespaces', 200),
  createNamespace: withBody('createNamespace', 'POST', 'namespaces', MetadefNamespace),
  showNamespace: plain('showNamespace', 'GET', one, 200),
  updateNamespace: withBody('updateNamespace', 'PUT', one, MetadefNamespace),
  deleteNamespace: plain('deleteNamespace', 'DELETE', one, 204),

  listAssociations: plain('listAssociations', 'GET', `${one}/resource_types`, 200),
  createAssociation: withBody(
    'createAssociation',
    'POST',
    `${one}/resource_types`,
    metadefItems.resource_type,
  ),
  deleteAssociation: plain('deleteAssociation', 'DELETE', `${one}/resource_types/:name`, 204),

  listProperties: plain('listProperties', 'GET', `${one}/properties`, 200),
  createProperty: withBody('createProperty', 'POST', `${one}/properties`, metadefItems.property),
  deleteProperties: plain('deleteProperties', 'DELETE', `${one}/properties`, 204),
  showProperty: plain('showProperty', 'GET', `${one}/properties/:name`, 200),
  updateProperty: withBody('updateProperty', 'PUT', `${one}/properties/:name`, metadefItems.property),
  deleteProperty: plain('deleteProperty', 'DELETE', `${one}/properties/:name`, 204),

  listObjects: plain('listObjects', 'GET', `${one}/objects`, 200),
  createObject: withBody('createObject', 'POST', `${one}/objects`, metadefItems.object),
  deleteObjects: plain('deleteObjects', 'DELETE', `${one}/objects`, 204),
  showObject: plain('showObject', 'GET', `${one}/objects/:name`, 200),
  updateObject: withBody('updateObject', 'PUT', `${one}/objects/:name`, metadefItems.object),
  deleteObject: plain('deleteObject', 'DELETE', `${one}/objects/:name`, 204),

  listTags: plain('listTags', 'GET', `${one}/tags`, 200),
  createTags: withBody(
    'createTags',
    'POST',
    `${one}/tags`,
    Type.Object({ tags: Type.Array(metadefItems.tag) }),
  ),
  deleteTags: plain('deleteTags', 'DELETE', `${one}/tags`, 204),
  createTag: plain('createTag', 'POST', `${one}/tags/:name`, 201),
  showTag: plain('showTag', 'GET', `${one}/tags/:name`, 200),
  updateTag: withBody('updateTag', 'PUT', `${one}/tags/:name`, metadefItems.tag),
  deleteTag: plain('deleteTag', 'DELETE', `${one}/tags/:name`, 204),
} as const;
