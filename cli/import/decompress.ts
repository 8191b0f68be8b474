import { pipeline } from 'node:stream';
import { createGunzip, createZstdDecompress } from 'node:zlib';
import { ShoalError } from '../../proto/error.ts';
import { MiB } from '../../proto/units.ts';
import { headOf, type InputFile, partOf, streamOf } from './input.ts';
import { damaged } from './machine.ts';

/** The content of a file that may be compressed with gzip or zstd. Their checksums are checked at its end. */
export async function* decompressed(
  file: InputFile,
  onRead?: (done: number) => void,
): AsyncGenerator<Uint8Array> {
  const mark = (await headOf(file, 4)).toString('hex');
  const isZstd = mark === '28b52ffd' || mark === '502a4d18';
  if (!isZstd && !mark.startsWith('1f8b')) return yield* streamOf(file, onRead);
  try {
    // Node's zstd stream ends with a frame, and pzstd writes many.
    for (let start = 0; start < file.sizeBytes; ) {
      const decoder = (isZstd ? createZstdDecompress : createGunzip)({ chunkSize: MiB });
      const rest = partOf(file, file.name, start, file.sizeBytes - start);
      yield* pipeline(
        streamOf(rest, (done) => onRead?.(start + done)),
        decoder,
        () => {},
      );
      if (!isZstd || decoder.bytesWritten === 0) return;
      start += decoder.bytesWritten;
    }
  } catch (cause) {
    if (cause instanceof ShoalError) throw cause;
    throw damaged(file.name, `it cannot be decompressed (${(cause as Error).message})`, cause);
  }
}
