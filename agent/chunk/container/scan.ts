/** Reads the batch headers of a container, past holes, torn writes and blocks that the disk cannot read. */
import { hasCode } from '../../../proto/error.ts';
import { MiB } from '../../../proto/units.ts';
import type { ContainerFiles } from '../disk/container-files.ts';
import { blockBytes } from '../limits.ts';
import { type Batch, decodeBatch, headerBytesMax } from './batch.ts';

const searchBytes = MiB;

export async function* batchesIn(files: ContainerFiles, container: string, from = 0): AsyncGenerator<Batch> {
  const size = (await files.sizeOf(container)) ?? 0;
  /** Undefined if the disk cannot read them. */
  const read = (at: number, length: number): Promise<Uint8Array | undefined> =>
    files
      .read(container, at, Math.min(length, size - at))
      .catch((thrown: unknown) => (hasCode(thrown, 'DAMAGED') ? undefined : Promise.reject(thrown)));

  /** The first batch that starts in the next `searchBytes`. */
  const search = async (at: number): Promise<Batch | undefined> => {
    const window = await read(at, searchBytes + headerBytesMax);
    for (let offset = 0; offset < searchBytes && at + offset < size; offset += blockBytes) {
      const bytes = window?.subarray(offset) ?? (await read(at + offset, headerBytesMax));
      const batch = bytes && decodeBatch(container, at + offset, bytes);
      if (batch) return batch;
    }
    return undefined;
  };

  for (let at = from; at < size;) {
    const header = await read(at, headerBytesMax);
    const batch: Batch | undefined = (header && decodeBatch(container, at, header)) ?? (await search(at));
    if (batch) yield batch;
    at = batch?.end ?? at + searchBytes;
  }
}
