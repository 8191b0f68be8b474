/** Starts an import and waits for its end. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type ErrorCode, ShoalError } from '../../proto/error.ts';
import type { Image, ImportOptions } from './api.d.ts';
import { imagePath, retries, type Session } from './session.ts';

const pollMs = 250;

interface Task {
  readonly message: string;
  readonly result: { readonly error?: ErrorCode } | null;
}

export const startImport = async (
  session: Session,
  id: string,
  method: { readonly name: string; readonly uri?: string },
  { sha512, store }: ImportOptions,
): Promise<void> => {
  const json = { method: { ...method, os_hash_value: sha512 }, ...(store && { stores: [store] }) };
  await session.send('POST', `${imagePath(id)}/import`, () => ({ json }));
};

/** Throws the task's error if it failed. */
export const awaitImport = async (session: Session, id: string, options: ImportOptions): Promise<Image> => {
  const retry = retries(options);
  for (;;) {
    const image = await session.image(id).catch(retry.after);
    if (image?.status === 'active') return image;
    if (image && image.status !== 'importing') break;
    if (image) retry.progressed();
    await sleep(pollMs, undefined, { signal: options.signal });
  }
  const task = (await session.json<{ tasks: Task[] }>('GET', `${imagePath(id)}/tasks`)).tasks.at(-1);
  throw new ShoalError(task?.result?.error ?? 'CONFLICT', `Cannot import image ${id}: ${task?.message}`);
};
