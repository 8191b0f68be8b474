/** The project's containers and objects, through the Swift API. */
import { randomUUID } from 'node:crypto';
import { createReadStream, createWriteStream } from 'node:fs';
import { rename, rm, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { hasCode, ShoalError } from '../../proto/error.ts';
import type { Client } from '../client.ts';

export interface ObjectRow {
  readonly name: string;
  readonly bytes: number;
  readonly hash: string;
  readonly last_modified: string;
  readonly content_type: string;
}

/** Called with the size of each piece that has been transferred. */
export type Counter = (bytes: number) => void;

/** Swift's largest page. */
const pageRows = 10_000;

/** URL parsers resolve `.` and `..` between slashes, so such a name is sent with its slashes escaped. */
export const objectPath = (api: Client, container?: string, name?: string): string => {
  const account = `/v1/AUTH_${api.projectId}`;
  if (container === undefined) return account;
  if (/^\.{0,2}$|\//.test(container))
    throw new ShoalError('BAD_REQUEST', `Cannot use "${container}" as the name of a container`);
  if (name === '') throw new ShoalError('BAD_REQUEST', 'The name of an object cannot be empty');
  const parts = [container, ...(name?.split('/') ?? [])].map(encodeURIComponent);
  return `${account}/${parts.join(parts.some((part) => /^\.\.?$/.test(part)) ? '%2F' : '/')}`;
};

/** The objects of a container, or without one the containers. */
export const listAll = async <Row extends { readonly name: string } = ObjectRow>(
  api: Client,
  container: string | undefined,
  prefix?: string,
): Promise<Row[]> => {
  const rows: Row[] = [];
  for (;;) {
    const query = { format: 'json', limit: String(pageRows), prefix, marker: rows.at(-1)?.name };
    const page = await api.json<Row[]>('object', 'GET', objectPath(api, container), { query });
    rows.push(...page);
    if (page.length < pageRows) return rows;
  }
};

async function* counted(
  source: AsyncIterable<Uint8Array> | Uint8Array[],
  count: Counter,
): AsyncGenerator<Uint8Array> {
  for await (const piece of source) {
    yield piece;
    count(piece.length);
  }
}

export const ensureContainer = async (api: Client, container: string): Promise<void> => {
  const path = objectPath(api, container);
  await api.fetch('object', 'HEAD', path).catch((thrown: unknown) => {
    if (!hasCode(thrown, 'NOT_FOUND')) throw thrown;
    return api.fetch('object', 'PUT', path);
  });
};

export const putFile = async (api: Client, path: string, file: string, count: Counter): Promise<void> => {
  const headers = { 'content-length': String((await stat(file)).size) };
  const answer = await api.fetch('object', 'PUT', path, {
    body: counted(createReadStream(file), count),
    headers,
  });
  await answer.arrayBuffer();
};

/** The file appears whole or not at all. A link at its place is replaced, not followed. */
export const saveBody = async ({ body }: Response, file: string, count: Counter): Promise<void> => {
  const partial = join(dirname(file), `.partial-${randomUUID()}`);
  try {
    await pipeline(counted(body ?? [], count), createWriteStream(partial, { flags: 'wx' }));
    await rename(partial, file);
  } finally {
    await rm(partial, { force: true });
  }
};
