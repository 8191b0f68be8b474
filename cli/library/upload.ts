/** Uploads. A large file is staged in parts and then imported, so that an interruption costs one part at most. */
import { createHash, type Hash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { open } from 'node:fs/promises';
import { retries } from '../../proto/client/retries.ts';
import { hasCode, ShoalError } from '../../proto/error.ts';
import { MiB } from '../../proto/units.ts';
import type { Image, UploadOptions } from './api.d.ts';
import { awaitImport, startImport } from './import.ts';
import { checkHash, type Session } from './session.ts';

const partBytesDefault = 64 * MiB;
const partsMax = 1000;
/** Parts that end where the cluster's chunks do share those chunks with any other upload of the same file. */
const chunkBytes = 4 * MiB;
const octets = { 'content-type': 'application/octet-stream' };

async function* reported(
  source: AsyncIterable<Uint8Array>,
  { onProgress }: UploadOptions,
  from: { readonly bytes: number; readonly totalBytes: number | undefined },
  hash?: Hash,
): AsyncGenerator<Uint8Array> {
  let { bytes } = from;
  for await (const piece of source) {
    hash?.update(piece);
    yield piece;
    bytes += piece.length;
    onProgress?.({ ...from, bytes });
  }
}

const putWhole = (
  session: Session,
  id: string,
  body: () => AsyncIterable<Uint8Array>,
  { store, signal }: UploadOptions,
) =>
  session.run((glance) => {
    const headers = { ...octets, ...(store && { 'x-image-meta-store': store }) };
    return glance.call('PUT /images/:image/file', { image: id, bytes: body(), headers, signal });
  });

export const uploadStream = async (
  session: Session,
  id: string,
  source: AsyncIterable<Uint8Array>,
  options: UploadOptions,
): Promise<Image> => {
  // Renews an expired token now, because the stream cannot be sent twice.
  await session.image(id);
  const hash = createHash('sha512');
  await putWhole(
    session,
    id,
    () => reported(source, options, { bytes: 0, totalBytes: undefined }, hash),
    options,
  );
  return checkHash(await session.image(id), hash.digest('hex'));
};

export const hashOfFile = async (path: string, signal?: AbortSignal): Promise<string> => {
  const hash = createHash('sha512');
  for await (const piece of createReadStream(path, { highWaterMark: MiB, signal })) hash.update(piece);
  return hash.digest('hex');
};

/** Not during a rolling upgrade from a release without import. */
const canStage = async (session: Session): Promise<boolean> => {
  const info = await session.run((glance) => glance.call('GET /info/import'));
  return info['import-methods'].value.includes('glance-direct');
};

/** Parts of a file of another size are of no use. */
const stagedBytes = ({ os_glance_staged_bytes: staged }: Image, totalBytes: number): number => {
  const [bytes = 0, total] = String(staged).split('/').map(Number);
  return total === totalBytes ? bytes : 0;
};

/** An interrupted upload holds the image until its host notices, or for a minute if that host died. */
const busyOnConflict = (thrown: unknown): never => {
  throw hasCode(thrown, 'CONFLICT') ? new ShoalError('BUSY', thrown.message) : thrown;
};

/** Throws if the file cannot be read, which would otherwise look like a failed request. */
const sizeOfReadable = async (path: string): Promise<number> => {
  const file = await open(path);
  try {
    await file.read({ buffer: Buffer.alloc(1), position: 0 });
    return (await file.stat()).size;
  } finally {
    await file.close();
  }
};

export const uploadFile = async (
  session: Session,
  id: string,
  path: string,
  options: UploadOptions,
): Promise<Image> => {
  const { signal } = options;
  const totalBytes = await sizeOfReadable(path);
  const wantedBytes = Math.max(options.partBytes ?? partBytesDefault, totalBytes / partsMax, 1);
  const partBytes = Math.ceil(wantedBytes / chunkBytes) * chunkBytes;
  const isStaged = totalBytes > partBytes && (await canStage(session));
  let known: string | undefined;
  /** Not before the upload, because the cloud may refuse the file at its first byte. */
  const sha512 = async (): Promise<string> => (known ??= await hashOfFile(path, signal));
  const read = (start: number, end = Infinity): AsyncIterable<Uint8Array> =>
    reported(createReadStream(path, { start, end: end - 1, highWaterMark: MiB }), options, {
      bytes: start,
      totalBytes,
    });

  /** Does the next thing that the image's state calls for. */
  const step = async (image: Image): Promise<unknown> => {
    // An image with staged data takes no other upload, so even a small file must replace that.
    if (!isStaged && (image.status !== 'uploading' || totalBytes === 0)) {
      const sent = putWhole(session, id, () => read(0), options);
      return image.status === 'saving' ? sent.catch(busyOnConflict) : sent;
    }
    const importStaged = async () =>
      startImport(session, id, { name: 'glance-direct' }, { ...options, sha512: await sha512() });
    const start = isStaged ? stagedBytes(image, totalBytes) : 0;
    if (start === totalBytes) return importStaged();
    const end = Math.min(start + partBytes, totalBytes);
    const headers = {
      ...octets,
      'content-range': `bytes ${start}-${end - 1}/${totalBytes}`,
      'content-length': `${end - start}`,
    };
    await session
      .run((glance) =>
        glance.call('PUT /images/:image/stage', { image: id, bytes: read(start, end), headers, signal }),
      )
      .catch(busyOnConflict);
    return isStaged || importStaged();
  };

  const retry = retries(options);
  let hasSent = false;
  for (let isImporting = false; !isImporting;)
    try {
      const image = await session.image(id);
      if (image.status === 'importing' || image.size !== null) break;
      hasSent = true;
      await step(image);
      isImporting = isStaged && stagedBytes(image, totalBytes) === totalBytes;
      retry.progressed();
    } catch (thrown) {
      await retry.after(thrown);
    }
  const image = await awaitImport(session, id, options);
  if (!hasSent && image.os_hash_value && image.os_hash_value !== (await sha512()))
    throw new ShoalError(
      'UNPROCESSABLE',
      `Image ${id} has other data already, which cannot be replaced. Create a new image`,
    );
  return checkHash(image, await sha512());
};
