/** The client's view of the routes. Types only: neither the CLI nor the panel loads a schema to make a call. */
import type { Static, TSchema } from 'typebox';
import type { RouteOf } from '../rest/catalog.ts';
import type { ApiName, apiRoot } from '../rest/route.ts';

type FieldOf<R, Key extends string, Otherwise> =
  R extends Record<Key, infer S extends TSchema> ? Static<S> : Otherwise;

interface OperationOf<R> {
  readonly query: FieldOf<R, 'query', unknown>;
  readonly body: FieldOf<R, 'canonicalBody', FieldOf<R, 'body', undefined>>;
  readonly answer: FieldOf<R, 'answer', undefined>;
}

type LineOf<R, Root extends string> = R extends {
  readonly method: infer Method extends string;
  readonly path: infer Path;
}
  ? Path extends `${Root}/${infer Rest}`
    ? `${Method} /${Rest}`
    : `${Method} ..${Path & string}`
  : never;

/** By API and request line, such as `GET /servers/:serverId`. The package has a generated copy without typebox. */
export type Operations = {
  readonly [Api in ApiName]: {
    readonly [R in RouteOf<Api> as LineOf<R, (typeof apiRoot)[Api]>]: OperationOf<R>;
  };
};
