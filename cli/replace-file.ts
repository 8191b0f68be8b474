import { renameSync, type WriteFileOptions, writeFileSync } from 'node:fs';

/** Readers see the old text or the new, also when several commands write at once. */
export const replaceFile = (file: string, text: string, options?: WriteFileOptions): void => {
  const draft = `${file}.${process.pid}`;
  writeFileSync(draft, text, options);
  renameSync(draft, file);
};
