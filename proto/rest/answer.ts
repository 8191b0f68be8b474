/**
 * The words in which answers are described. A field that only admins or only some microversions get is optional.
 * Tests check every answer against its schema: see `agent/http/check-answer.ts`.
 */
import { type TOptional, type TProperties, type TSchema, Type } from 'typebox';

export const Str = Type.String();
export const Int = Type.Integer();
export const Num = Type.Number();
export const Bool = Type.Boolean();
export const Null = Type.Null();
export const Nullable = <S extends TSchema>(schema: S) => Type.Union([schema, Null]);
export const StrOrNull = Nullable(Str);
export const IntOrNull = Nullable(Int);
export const Strs = Type.Array(Str);
export const MapOf = <S extends TSchema>(value: S) => Type.Record(Str, value);
export const Dictionary = MapOf(Str);
export const AnyObject = MapOf(Type.Unknown());
/** The list of a feature that shoal lacks. */
export const EmptyList = Type.Array(Type.Unknown(), { maxItems: 0 });
/** For an object that also has the user's own properties. */
export const open = { additionalProperties: true } as const;

/** Several fields of one type. */
export const each = <S extends TSchema, const Name extends string>(schema: S, ...names: Name[]) =>
  Object.fromEntries(names.map((name) => [name, schema])) as Record<Name, S>;

export const optional = <Fields extends TProperties>(fields: Fields) =>
  Type.Partial(Type.Object(fields)).properties as { [Name in keyof Fields]: TOptional<Fields[Name]> };

export const ListOf = <Fields extends TProperties>(fields: Fields) => Type.Array(Type.Object(fields));

export const Links = ListOf({ ...each(Str, 'rel', 'href'), type: Type.Optional(Str) });

/** `{"server": {...}}` */
export const One = <const Key extends string, S extends TSchema>(key: Key, schema: S) =>
  Type.Object(each(schema, key));

/** `{"servers": [...]}` */
export const Many = <const Key extends string, S extends TSchema>(key: Key, item: S) =>
  One(key, Type.Array(item));

/** `{"servers": [...], "servers_links": [...]}`. A link with the relation `next` leads to the next page. */
export const Page = <const Key extends string, S extends TSchema>(key: Key, item: S) =>
  Type.Object({ ...each(Type.Array(item), key), ...each(Type.Optional(Links), `${key}_links`) });

export const Version = Type.Object({
  ...each(Str, 'id', 'status'),
  links: Links,
  ...optional({
    ...each(Str, 'version', 'min_version', 'updated'),
    'media-types': ListOf(each(Str, 'base', 'type')),
  }),
});

export const Extension = Type.Object({
  ...each(Str, 'alias', 'name', 'description', 'updated'),
  links: Links,
  namespace: Type.Optional(Str),
});

/** A quota of Compute or Block Storage. A limit of -1 is none. */
export const QuotaUsage = Type.Object(each(Int, 'limit', 'in_use', 'reserved'));
