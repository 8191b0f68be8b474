/** Downloads that resume with a range request, and end with a check of the whole image's hash. */
import { createHash, type Hash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { open, rm, stat, writeFile } from 'node:fs/promises';
import { movePath } from '../../agent/base/durable-path.ts';
import { retries } from '../../proto/client/retries.ts';
import { hasCode, ShoalError } from '../../proto/error.ts';
import { isDescriptor, takeAccessOf } from '../output-file.ts';
import type { Image, TransferOptions } from './api.d.ts';
import { checkHash, type Session } from './session.ts';

/** `hash` has seen the bytes before `start`. */
export async function* readImage(
  session: Session,
  image: Image,
  options: TransferOptions,
  { start, hash }: { readonly start: number; readonly hash: Hash } = { start: 0, hash: createHash('sha512') },
): AsyncGenerator<Uint8Array> {
  const { id, size: totalBytes } = image;
  if (totalBytes === null)
    throw new ShoalError('CONFLICT', `Image ${id} has no data: its status is ${image.status}`);
  const { signal, onProgress } = options;
  const retry = retries(options);
  for (let bytes = start; bytes < totalBytes;)
    try {
      const headers = bytes > 0 ? { range: `bytes=${bytes}-` } : {};
      const { body } = await session.run((glance) =>
        glance.send('GET /images/:image/file', { image: id, headers, signal }),
      );
      for await (const piece of body ?? []) {
        hash.update(piece);
        bytes += piece.length;
        retry.progressed();
        onProgress?.({ bytes, totalBytes });
        yield piece;
      }
      if (bytes < totalBytes) throw new ShoalError('UNREACHABLE', `The download of image ${id} ended early`);
    } catch (thrown) {
      await retry.after(thrown);
    }
  checkHash(image, hash.digest('hex'));
}

export const downloadFile = async (
  session: Session,
  id: string,
  path: string,
  options: TransferOptions,
): Promise<Image> => {
  const image = await session.image(id);
  // A device or a pipe must not be replaced by a file.
  const isFile = (await stat(path).catch(() => undefined))?.isFile();
  if (isFile === false || isDescriptor(path)) {
    await writeFile(path, readImage(session, image, options), { flag: isFile ? 'a' : 'w' });
    return image;
  }
  const partial = `${path}.part`;
  // Without a hash, nothing would show that the partial file is of this image.
  const start = image.os_hash_value ? ((await stat(partial).catch(() => undefined))?.size ?? 0) : 0;
  const hash = createHash('sha512');
  if (start > 0) for await (const piece of createReadStream(partial)) hash.update(piece);
  const draft = await open(partial, start > 0 ? 'a' : 'w');
  try {
    // Until it is whole, a later run must be able to read and extend it.
    await takeAccessOf(path, draft, 0o600);
    await writeFile(draft, readImage(session, image, options, { start, hash }));
    await takeAccessOf(path, draft);
  } catch (thrown) {
    if (!hasCode(thrown, 'UNPROCESSABLE', 'CONFLICT', 'FORBIDDEN')) throw thrown;
    await rm(partial);
    if (start > 0) return downloadFile(session, id, path, options);
    throw thrown;
  } finally {
    await draft.close();
  }
  await movePath(partial, path);
  return image;
};
