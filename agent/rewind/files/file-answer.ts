/** A file or a listing as the answer to a request. */
import { asideNote, type CopyResult, resultOf } from '../../../proto/copy-result.ts';
import { encodeData, encodeMessage, frameBytesMax } from '../../../proto/disk-stream.ts';
import { ShoalError } from '../../../proto/error.ts';
import type { FileRequest } from '../../../proto/rest/cluster/saved-file.ts';
import type { Runtime } from '../../runtime/ports.ts';
import type { FilePiece } from '../port.ts';
import { type RecordResult, streamFrames, withResult } from '../stream-frames.ts';

async function* framesOf(
  pieces: AsyncIterable<FilePiece>,
  isList: boolean,
): AsyncGenerator<Uint8Array, CopyResult> {
  const notes: string[] = [];
  let [offset, sizeBytes] = [0, 0];
  for await (const piece of pieces) {
    if (piece instanceof Uint8Array) {
      for (let at = 0; at < piece.length; at += frameBytesMax)
        yield encodeData({ offset: offset + at, bytes: piece.subarray(at, at + frameBytesMax) });
      offset += piece.length;
      if (offset > sizeBytes) break;
    } else if ('note' in piece) {
      // A file that arrives is whole, whatever else its backup lacks.
      const note = isList ? piece.note : asideNote(piece.note);
      notes.push(note);
      yield encodeMessage({ note });
    } else {
      if ('file' in piece) sizeBytes = piece.file.sizeBytes;
      yield encodeMessage(piece);
    }
  }
  if (offset !== sizeBytes)
    throw new ShoalError('DAMAGED', `The copy has given ${offset} bytes of a file of ${sizeBytes}`);
  return resultOf([{ countsAs: isList ? 'folder' : 'file', notes }]);
}

export const fileAnswer = (
  runtime: Runtime,
  {
    caller: { isAdmin },
    body: { list = false },
  }: { readonly caller: { readonly isAdmin: boolean }; readonly body: FileRequest },
  copy: { readonly name: string; readonly atMs: number },
  pieces: AsyncIterable<FilePiece>,
  recordResult: RecordResult,
): { headers: Record<string, string>; body: AsyncIterable<Uint8Array> } => {
  const note = `Using ${copy.name} of ${new Date(copy.atMs).toISOString().slice(0, 19)}Z.`;
  async function* frames(): AsyncGenerator<Uint8Array> {
    yield encodeMessage({ note });
    const result = yield* withResult(framesOf(pieces, list), recordResult);
    yield encodeMessage({ end: true, result });
  }
  // A refusal quotes the guest's paths, which look like a host's.
  const showsPaths = ({ status }: ShoalError): boolean => isAdmin || status < 500;
  return {
    headers: { 'content-type': 'application/octet-stream' },
    body: streamFrames(runtime, `read of ${copy.name}`, frames(), showsPaths),
  };
};
