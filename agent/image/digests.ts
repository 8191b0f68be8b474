/** The length and hashes of an image's bytes. */
import { ShoalError } from '../../proto/error.ts';
import { bytes as sizeText } from '../../proto/size-text.ts';
import { type DigestTexts, openDigests } from '../chunk/digest/digest.ts';
import { imageBytesMax } from './limits.ts';

export interface Digests {
  readonly bytes: number;
  /** Both are empty for an image at a URL until it has been fetched once, unless its owner stated them. */
  readonly md5: string;
  readonly sha512: string;
}

export const checkImageSize = (bytes: number): void => {
  if (bytes > imageBytesMax)
    throw new ShoalError(
      'TOO_LARGE',
      `The incoming image is too large: an image has at most ${imageBytesMax} bytes (${sizeText(imageBytesMax)})`,
    );
};

/** Passes a stream on. `digests` may be called after its end; before that the hashes are empty. */
export const measure = (
  source: AsyncIterable<Uint8Array>,
): { readonly stream: AsyncIterable<Uint8Array>; digests(): Digests } => {
  let texts: DigestTexts = {};
  let bytes = 0;
  async function* pass(): AsyncGenerator<Uint8Array> {
    using hashes = openDigests(['md5', 'sha512']);
    for await (const piece of source) {
      bytes += piece.length;
      checkImageSize(bytes);
      await hashes.update(piece);
      yield piece;
    }
    texts = await hashes.finish();
  }
  return { stream: pass(), digests: () => ({ bytes, md5: texts.md5 ?? '', sha512: texts.sha512 ?? '' }) };
};

export const digestsOf = async (source: AsyncIterable<Uint8Array>): Promise<Digests> => {
  const { stream, digests } = measure(source);
  for await (const _ of stream);
  return digests();
};

/** Compares what is known. Throws UNPROCESSABLE. */
export const checkDigests = (found: Digests, expected: Partial<Digests>): void => {
  for (const name of ['bytes', 'sha512', 'md5'] as const)
    if (expected[name] && expected[name] !== found[name])
      throw new ShoalError(
        'UNPROCESSABLE',
        `The image data does not match its ${name === 'bytes' ? 'size' : 'checksum'}: ${name} is ${found[name]}, expected ${expected[name]}`,
      );
};

/** Holds back the last piece until all bytes are checked, so that a reader never gets a complete but wrong image. */
export async function* verified(
  source: AsyncIterable<Uint8Array>,
  expected: Digests,
): AsyncGenerator<Uint8Array> {
  const { stream, digests } = measure(source);
  let bytes = 0;
  let last: Uint8Array | undefined;
  for await (const piece of stream) {
    bytes += piece.length;
    if (bytes > expected.bytes) break;
    if (bytes < expected.bytes) yield piece;
    else last ??= Buffer.from(piece);
  }
  checkDigests(digests(), expected);
  if (last) yield last;
}
