/** Reading volumes, snapshots and backups, and waiting for them. */
import { hasCode, ShoalError } from '../../proto/error.ts';
import type { Method } from '../../proto/rest/route.ts';
import type { Client } from '../client.ts';
import { findByNameOrId } from '../command/find.ts';
import { type Wait, waitUntil } from '../command/wait.ts';

export type Kind = 'volume' | 'snapshot' | 'backup';

export interface Row {
  readonly id: string;
  readonly name: string | null;
  readonly status: string;
  readonly size: number;
  readonly created_at: string;
  readonly volume_id?: string;
  readonly is_incremental?: boolean;
  readonly attachments?: readonly {
    readonly server_id: string | null;
    readonly host_name: string | null;
    readonly device: string | null;
  }[];
}

const headers = { 'OpenStack-API-Version': 'volume 3.66' };

/** Resolves with the answer's JSON, if it has any. */
export const callVolumeApi = async <Answer>(
  api: Client,
  method: Method,
  path: string,
  json?: unknown,
): Promise<Answer> =>
  JSON.parse((await (await api.fetch('volume', method, `/v3${path}`, { headers, json })).text()) || 'null');

export const listAll = async (api: Client, kind: Kind, marker?: string): Promise<Row[]> => {
  const page = await callVolumeApi<Record<string, Row[]>>(
    api,
    'GET',
    `/${kind}s/detail${marker ? `?marker=${marker}` : ''}`,
  );
  const rows = page[`${kind}s`] ?? [];
  return page[`${kind}s_links`] ? [...rows, ...(await listAll(api, kind, rows.at(-1)?.id))] : rows;
};

export const show = async (api: Client, kind: Kind, id: string): Promise<Row> =>
  (await callVolumeApi<Record<Kind, Row>>(api, 'GET', `/${kind}s/${id}`))[kind];

/** By id, an administrator also finds those of other projects. */
export const find = async (api: Client, kind: Kind, nameOrId: string): Promise<Row> => {
  const rows = await listAll(api, kind);
  const isForeignId = /^[\da-f-]{36}$/.test(nameOrId) && !rows.some(({ name }) => name === nameOrId);
  return isForeignId ? show(api, kind, nameOrId) : findByNameOrId(kind, rows, nameOrId);
};

const failureOf = async (api: Client, kind: Kind, { id, name, status }: Row): Promise<ShoalError> => {
  const { messages } = await callVolumeApi<{ messages: { user_message: string }[] }>(
    api,
    'GET',
    `/messages?resource_uuid=${id}`,
  );
  return new ShoalError(
    'CONFLICT',
    `The ${kind} "${name ?? id}" is in status ${status}. ${messages[0]?.user_message ?? ''}`.trim(),
  );
};

/** With `wait`, waits for one of the statuses, and throws at an error status. Resolves with the newest state. */
export const settle = async (
  api: Client,
  { kind, id, wait }: { readonly kind: Kind; readonly id: string; readonly wait: Wait | undefined },
  wanted: readonly string[] = ['available', 'in-use'],
): Promise<Row> => {
  if (wait !== undefined)
    await waitUntil(wait, async () => {
      const row = await show(api, kind, id);
      if (row.status.startsWith('error')) throw await failureOf(api, kind, row);
      return wanted.includes(row.status) ? undefined : `the ${kind} is ${row.status}`;
    });
  return show(api, kind, id);
};

export const remove = async (
  api: Client,
  kind: Kind,
  nameOrId: string,
  options: { wait?: Wait; cascade?: true },
): Promise<void> => {
  const { id } = await find(api, kind, nameOrId);
  await callVolumeApi(api, 'DELETE', `/${kind}s/${id}${options.cascade ? '?cascade=true' : ''}`);
  if (options.wait !== undefined)
    await settle(api, { kind, id, wait: options.wait }, []).catch((error: unknown) => {
      if (!hasCode(error, 'NOT_FOUND')) throw error;
    });
};
