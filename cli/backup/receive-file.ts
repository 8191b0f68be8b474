/** Receives a file or a listing from a backup or a restore point. A file gets its name only when it is complete. */
import { randomUUID } from 'node:crypto';
import { lstatSync, rmSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { fillFileAtomic } from '../../agent/base/atomic-file.ts';
import { type CopyResult, printable, resultOf } from '../../proto/copy-result.ts';
import { ShoalError } from '../../proto/error.ts';
import type { FileMessage, FolderEntry } from '../../proto/rest/cluster/saved-file.ts';
import { frameReader } from '../frames.ts';
import { progressSteps } from '../import/progress-steps.ts';
import { cleanUpAlways } from '../interrupt.ts';
import { say } from '../output.ts';
import { writeFailure } from '../user-file.ts';

export type Ask = (signal: AbortSignal) => Promise<Response>;

export const receive = async (
  ask: Ask,
  write: (bytes: Uint8Array, endBytes: number, sizeBytes: number) => Promise<unknown>,
  tell: (note: string) => void = say,
): Promise<{ readonly entries: FolderEntry[]; readonly sizeBytes: number; readonly result: CopyResult }> => {
  const leave = new AbortController();
  const entries: FolderEntry[] = [];
  let sizeBytes = 0;
  try {
    const next = frameReader<FileMessage>('download', await ask(leave.signal));
    for (;;) {
      const frame = await next();
      if ('end' in frame) return { entries, sizeBytes, result: frame.result ?? resultOf([]) };
      if ('note' in frame) tell(printable(frame.note));
      if ('entry' in frame) entries.push(frame.entry);
      if ('file' in frame) sizeBytes = frame.file.sizeBytes;
      if ('bytes' in frame) await write(frame.bytes, frame.offset + frame.bytes.length, sizeBytes);
    }
  } finally {
    leave.abort();
  }
};

const requireFree = (file: string): void => {
  if (lstatSync(file, { throwIfNoEntry: false }))
    throw new ShoalError(
      'CONFLICT',
      `Cannot write ${JSON.stringify(file)}: it exists. Give another name after the path`,
    );
};

/** `to` is a new file, or a folder that gets the last part of `path`. */
export const receiveFile = async (
  ask: Ask,
  path: string,
  to: string,
): Promise<{ readonly file: string; readonly sizeBytes: number; readonly result: CopyResult }> => {
  try {
    const file = statSync(to, { throwIfNoEntry: false })?.isDirectory() ? join(to, basename(path)) : to;
    requireFree(file);
    // The file's own name may be too long for a suffix.
    const draft = join(dirname(file), `shoal-${randomUUID()}.partial`);
    using _draft = cleanUpAlways(() => rmSync(draft, { force: true }));
    using progress = progressSteps();
    return await fillFileAtomic(
      file,
      async (handle) => {
        const { sizeBytes, result } = await receive(ask, (bytes, endBytes, totalBytes) => {
          progress.show('Downloading', endBytes, totalBytes);
          return handle.appendFile(bytes);
        });
        requireFree(file);
        return { file, sizeBytes, result };
      },
      { mode: 0o600, draft },
    );
  } catch (cause) {
    throw writeFailure(to, cause);
  }
};
