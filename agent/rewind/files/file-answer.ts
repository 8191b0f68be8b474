/** A file or a listing as the answer to a request. */
import { encodeData, encodeMessage, frameBytesMax } from '../../../proto/disk-stream.ts';
import { ShoalError } from '../../../proto/error.ts';
import type { Runtime } from '../../runtime/ports.ts';
import type { FilePiece } from '../port.ts';
import { streamFrames } from '../stream-frames.ts';

async function* framesOf(note: string, pieces: AsyncIterable<FilePiece>): AsyncGenerator<Uint8Array> {
  yield encodeMessage({ note });
  let [offset, sizeBytes] = [0, 0];
  for await (const piece of pieces) {
    if (piece instanceof Uint8Array) {
      for (let at = 0; at < piece.length; at += frameBytesMax)
        yield encodeData({ offset: offset + at, bytes: piece.subarray(at, at + frameBytesMax) });
      offset += piece.length;
      if (offset > sizeBytes) break;
    } else {
      if ('file' in piece) sizeBytes = piece.file.sizeBytes;
      yield encodeMessage(piece);
    }
  }
  if (offset !== sizeBytes)
    throw new ShoalError('DAMAGED', `The copy has given ${offset} bytes of a file of ${sizeBytes}`);
  yield encodeMessage({ end: true });
}

export const fileAnswer = (
  runtime: Runtime,
  { isAdmin }: { readonly isAdmin: boolean },
  copy: { readonly name: string; readonly atMs: number },
  pieces: AsyncIterable<FilePiece>,
): { headers: Record<string, string>; body: AsyncIterable<Uint8Array> } => {
  const note = `Using ${copy.name} of ${new Date(copy.atMs).toISOString().slice(0, 19)}Z.`;
  // A refusal quotes the guest's paths, which look like a host's.
  const showsPaths = ({ status }: ShoalError): boolean => isAdmin || status < 500;
  return {
    headers: { 'content-type': 'application/octet-stream' },
    body: streamFrames(runtime, `read of ${copy.name}`, framesOf(note, pieces), showsPaths),
  };
};
