/** The reads and writes of repairs, each at the pace of the disk that it goes to. */
import type { ChunkId } from '../../../proto/ids.ts';
import type { ChunkFiles } from '../disk/chunk-files.ts';
import { chunkBytesMax } from '../limits.ts';
import type { Pace, Piece } from './pace.ts';

export const putRepaired = (
  { files, pace }: { readonly files: ChunkFiles; readonly pace: Pace },
  id: ChunkId,
  bytes: Uint8Array,
  signal: AbortSignal,
): Promise<void> =>
  pace.run(
    { work: 'repair', directory: files.directories[0]?.path, bytes: bytes.length },
    () => files.put(id, bytes),
    signal,
  );

/** The read of a chunk for another host's repair. */
export const pieceToSend = (files: ChunkFiles, _id: ChunkId): Piece => ({
  work: 'send',
  directory: files.directories[0]?.path,
  bytes: chunkBytesMax,
});
