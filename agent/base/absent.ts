/** Tells "it is not there" from "cannot tell". EIO, EACCES, EMFILE and their like are thrown, and never pass for an answer. */
import { statSync } from 'node:fs';

/** ESRCH: the process behind a file in /proc has ended. */
const absentCodes: ReadonlySet<unknown> = new Set(['ENOENT', 'ENOTDIR', 'ESRCH']);

/** For `catch`. */
export const unlessAbsent = (thrown: unknown): undefined => {
  if (thrown instanceof Error && 'code' in thrown && absentCodes.has(thrown.code)) return undefined;
  throw thrown;
};

/** The same for a blocking call. */
export const ifPresent = <T>(read: () => T): T | undefined => {
  try {
    return read();
  } catch (thrown) {
    return unlessAbsent(thrown);
  }
};

/** Use it instead of `existsSync`, which answers false for every error. */
export const isPresent = (path: string): boolean =>
  ifPresent(() => statSync(path, { throwIfNoEntry: false })) !== undefined;
