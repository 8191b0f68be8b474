import { renameSync, writeFileSync } from 'node:fs';

/** Readers see the old text or the new, also when several commands write at once. */
export const replaceFile = (file: string, text: string, options?: { readonly mode: number }): void => {
  const draft = `${file}.${process.pid}`;
  writeFileSync(draft, text, { ...options, flush: true });
  renameSync(draft, file);
};
