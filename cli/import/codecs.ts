/** Node's hashes and decompressors, for an import. */
import { createHash } from 'node:crypto';
import { pipeline } from 'node:stream';
import {
  constants,
  createGunzip,
  createZstdDecompress,
  inflateRawSync,
  inflateSync,
  zstdDecompressSync,
} from 'node:zlib';
import { type Codecs, partOf, streamOf } from '../../proto/import/input.ts';
import { MiB } from '../../proto/units.ts';

export const codecs: Codecs = {
  createHash,
  inflate(packed, method, maxOutputLength) {
    const options = { maxOutputLength, chunkSize: maxOutputLength + 64 };
    if (method === 'deflate')
      return inflateRawSync(packed, { ...options, finishFlush: constants.Z_SYNC_FLUSH });
    return (method === 'zstd' ? zstdDecompressSync : inflateSync)(packed, options);
  },
  async *unpack(file, method, onRead) {
    const isZstd = method === 'zstd';
    // Node's zstd stream ends with a frame, and pzstd writes many.
    for (let start = 0; start < file.sizeBytes;) {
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
  },
};
