/** The project's containers and objects, through the Swift API. */

import { randomUUID } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { type FileHandle, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { fillFileAtomic } from '../../agent/base/atomic-file.ts';
import { hasCode, ShoalError } from '../../proto/error.ts';
import type { StoredObject } from '../../proto/rest/object.ts';
import type { Client } from '../client.ts';

/** Called with the size of each piece that has been transferred. */
export type Counter = (bytes: number) => void;

export const accountOf = (api: Client) => ({ account: `AUTH_${api.projectId}` });

export const containerAt = (api: Client, container: string) => {
  if (/^\.{0,2}$|\//.test(container))
    throw new ShoalError('BAD_REQUEST', `Cannot use "${container}" as the name of a container`);
  return { ...accountOf(api), container };
};

export const objectAt = (api: Client, container: string, name: string) => {
  const at = containerAt(api, container);
  if (name === '') throw new ShoalError('BAD_REQUEST', 'The name of an object cannot be empty');
  return { ...at, '*': name };
};

export const listObjects = async (api: Client, container: string, prefix?: string): Promise<StoredObject[]> =>
  (
    await api.object.list('GET /:account/:container', { ...containerAt(api, container), query: { prefix } })
  ).filter((entry) => 'name' in entry);

export const getObject = (api: Client, container: string, name: string): Promise<Response> =>
  api.object.send('GET /:account/:container/*', objectAt(api, container, name));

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
  const at = containerAt(api, container);
  await api.object.call('HEAD /:account/:container', at).catch((thrown: unknown) => {
    if (!hasCode(thrown, 'NOT_FOUND')) throw thrown;
    return api.object.call('PUT /:account/:container', at);
  });
};

export const putFile = async (
  api: Client,
  at: ReturnType<typeof objectAt>,
  file: string,
  count: Counter,
): Promise<void> => {
  const headers = { 'content-length': String((await stat(file)).size) };
  await api.object.call('PUT /:account/:container/*', {
    ...at,
    bytes: counted(createReadStream(file), count),
    headers,
  });
};

/** The file appears whole or not at all. A link at its place is replaced, not followed. */
export const saveBody = async ({ body }: Response, file: string, count: Counter): Promise<void> => {
  // The file's own name may be too long for a suffix.
  const draft = join(dirname(file), `.partial-${randomUUID()}`);
  const fill = async (handle: FileHandle): Promise<void> => {
    for await (const piece of counted(body ?? [], count)) await handle.writeFile(piece);
  };
  await fillFileAtomic(file, fill, { mode: 0o666, draft });
};
