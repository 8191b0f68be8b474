/** Random access to the bytes of an image, wherever they are. */
import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';

export interface FileView {
  readonly bytes: number;
  /** Shorter where the file ends. */
  read(start: number, length: number): Promise<Buffer>;
}

export const fileView = (
  bytes: number,
  open: (range: { start: number; end: number }) => AsyncIterable<Uint8Array>,
): FileView => ({
  bytes,
  async read(start, length) {
    const end = Math.min(bytes, start + length);
    const pieces: Uint8Array[] = [];
    if (start < end) for await (const piece of open({ start, end })) pieces.push(Buffer.from(piece));
    return Buffer.concat(pieces);
  },
});

export const localFileView = async (path: string): Promise<FileView> =>
  fileView((await stat(path)).size, ({ start, end }) => createReadStream(path, { start, end: end - 1 }));
