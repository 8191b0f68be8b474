/** OpenStack's usual form of a collection: `/things/ID`, with bodies such as `{ thing }` and `{ things, things_links }`. */
import type { Client } from '../client.ts';
import type { Query, Service } from './service.ts';

export interface Collection<Row> {
  /** All pages. */
  list(api: Client, query?: Query): Promise<Row[]>;
  show(api: Client, id: string): Promise<Row>;
  create(api: Client, fields: object): Promise<Row>;
  update(api: Client, id: string, fields: object): Promise<Row>;
  remove(api: Client, row: { readonly id: string }, query?: Query): Promise<unknown>;
}

/** `key` is the singular, as in a body. Compute and Block Storage list whole rows only under `/detail`. */
export const collection = <Row extends { readonly id: string }>(
  call: Service,
  key: string,
  listSuffix: '' | '/detail' = '',
): Collection<Row> => {
  const path = `/${key.replaceAll('_', '-')}s`;
  const pathOf = (id: string): string => `${path}/${encodeURIComponent(id)}`;
  const unwrap = (answer: unknown): Row => (answer as Record<string, Row>)[key] as Row;
  return {
    async list(api, query) {
      const rows: Row[] = [];
      for (;;) {
        const paged = { ...query, marker: rows.at(-1)?.id };
        const page = await call<Record<string, Row[]>>(api, 'GET', path + listSuffix, undefined, paged);
        rows.push(...(page[`${key}s`] ?? []));
        if (!page[`${key}s_links`]?.length) return rows;
      }
    },
    show: (api, id) => call(api, 'GET', pathOf(id)).then(unwrap),
    create: (api, fields) => call(api, 'POST', path, { [key]: fields }).then(unwrap),
    update: (api, id, fields) => call(api, 'PUT', pathOf(id), { [key]: fields }).then(unwrap),
    remove: (api, { id }, query) => call(api, 'DELETE', pathOf(id), undefined, query),
  };
};
