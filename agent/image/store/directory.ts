/** One file for each key, in a directory that all hosts share. The operator creates it, so a missing mount is an error. */
import { createReadStream } from 'node:fs';
import { type FileHandle, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { ShoalError } from '../../../proto/error.ts';
import { MiB } from '../../../proto/units.ts';
import { fillFileAtomic } from '../../base/atomic-file.ts';
import { isDiskFull } from '../../base/disk-full.ts';
import { removePath } from '../../base/durable-path.ts';
import type { ImageStore } from './port.ts';

export const openDirectoryStore = (directory: string): ImageStore => {
  const partialOf = (key: string): string => join(directory, `${key}.partial`);

  const translate = (cause: unknown): never => {
    if (cause instanceof ShoalError) throw cause;
    const code = isDiskFull(cause) ? 'DISK_FULL' : 'UNREACHABLE';
    const reason = (cause as NodeJS.ErrnoException).code ?? String(cause);
    throw new ShoalError(code, `Cannot use the store's directory: ${reason}`, { cause });
  };

  const size = async (key: string): Promise<number> => {
    const file = await stat(join(directory, key)).catch((cause: NodeJS.ErrnoException) => {
      if (cause.code !== 'ENOENT') return translate(cause);
      throw new ShoalError('NOT_FOUND', `The store's directory has no file ${key}`);
    });
    return file.size;
  };

  return {
    size,
    async put(key, source, signal) {
      try {
        const fill = async (file: FileHandle): Promise<void> => {
          for await (const piece of source) await file.writeFile(piece, { signal });
          signal.throwIfAborted();
        };
        await fillFileAtomic(join(directory, key), fill, { mode: 0o600, draft: partialOf(key) });
      } catch (thrown) {
        signal.throwIfAborted();
        translate(thrown);
      }
    },
    async get(key, signal, range) {
      await size(key);
      const part = range && { start: range.start, end: range.end - 1 };
      return {
        [Symbol.asyncIterator]: () =>
          createReadStream(join(directory, key), { ...part, signal, highWaterMark: MiB })[
            Symbol.asyncIterator
          ](),
      };
    },
    async delete(key) {
      for (const path of [partialOf(key), join(directory, key)]) await removePath(path).catch(translate);
    },
  };
};
