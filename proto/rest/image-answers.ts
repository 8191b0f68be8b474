/** Images, their members and their tasks as answers show them. */

import { type Static, type TSchema, Type } from 'typebox';
import {
  AnyObject,
  Bool,
  each,
  Int,
  IntOrNull,
  ListOf,
  Nullable,
  One,
  optional,
  Str,
  StrOrNull,
  Strs,
} from './answer.ts';

const times = each(Str, 'created_at', 'updated_at');

/** Any other field is a custom property, with a string as its value. */
export const Image = Type.Object(
  {
    ...times,
    ...each(Str, 'id', 'status', 'owner', 'self', 'file', 'schema'),
    ...each(
      StrOrNull,
      'name',
      'disk_format',
      'container_format',
      'checksum',
      'os_hash_algo',
      'os_hash_value',
    ),
    ...each(IntOrNull, 'size', 'virtual_size'),
    ...each(Int, 'min_ram', 'min_disk'),
    ...each(Bool, 'protected', 'os_hidden'),
    visibility: Type.Enum(['private', 'shared', 'community', 'public']),
    tags: Strs,
    ...optional({
      ...each(Str, 'stores', 'os_glance_importing_to_stores', 'os_glance_failed_import'),
      ...each(Str, 'os_glance_import_task', 'os_glance_staged_bytes'),
      // Custom properties that shoal knows. `instance_uuid` names the server that it is a snapshot of.
      ...each(Str, 'os_distro', 'os_admin_user', 'instance_uuid'),
      locations: ListOf({ url: Str, metadata: AnyObject }),
    }),
  },
  { additionalProperties: Str },
);
export type Image = Static<typeof Image>;

export const Member = Type.Object({ ...times, ...each(Str, 'image_id', 'member_id', 'status', 'schema') });
export type Member = Static<typeof Member>;

export const TaskBrief = Type.Object({
  ...times,
  ...each(Str, 'id', 'type', 'status', 'owner', 'self', 'schema'),
  expires_at: Type.Optional(Str),
});
export const Task = Type.Object({
  ...TaskBrief.properties,
  ...each(Str, 'image_id', 'user_id', 'request_id', 'message'),
  input: AnyObject,
  result: Nullable(Type.Object(optional(each(Str, 'image_id', 'error')))),
});

/** Glance's form of a list. `next` is the path of the next page. */
export const Listing = <const Key extends string, S extends TSchema>(key: Key, item: S) =>
  Type.Object({ ...each(Type.Array(item), key), ...optional(each(Str, 'schema', 'first', 'next')) });

const Usage = Type.Object(each(Int, 'limit', 'usage'));
/** Sizes are in MiB. */
export const ImageUsage = One('usage', Type.Object(each(Usage, 'image_count_total', 'image_size_total')));

export const ImportInfo = One(
  'import-methods',
  Type.Object({ ...each(Str, 'description', 'type'), value: Strs }),
);
export const Store = Type.Object({ id: Str, ...optional(each(Str, 'description', 'default', 'read-only')) });
