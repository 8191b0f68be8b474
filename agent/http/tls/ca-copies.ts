/**
 * The copies of `ca.pem` that `shoal admin clouds-yaml --file` has left on this host. They follow a key rotation.
 * `ca-copies.json` has each one's path, and the text that was last written to it.
 */

import { join } from 'node:path';
import { decodeCheckedJson, encodeCheckedJson } from '../../base/checked-json.ts';
import { type Files, systemFiles } from '../../base/files.ts';

/** The oldest are forgotten. */
export const copiesMax = 100;

/** One call at a time. */
export interface CaCopies {
  add(path: string, text: string): Promise<void>;
  /** Copies that somebody has changed, moved or deleted are left alone from then on. */
  update(ca: string): Promise<void>;
}

const isGone = ({ code }: NodeJS.ErrnoException): boolean =>
  ['ENOENT', 'ENOTDIR', 'EISDIR', 'ELOOP', 'EACCES', 'EPERM', 'EROFS'].includes(String(code));

export const openCaCopies = (directory: string, files: Files = systemFiles): CaCopies => {
  const file = join(directory, 'ca-copies.json');
  const load = async (): Promise<Map<string, string>> => {
    const stored = await files.read(file);
    try {
      return new Map(stored && (decodeCheckedJson(stored) as [string, string][]));
    } catch {
      return new Map();
    }
  };
  const save = (copies: Map<string, string>): Promise<void> =>
    files.write(file, encodeCheckedJson([...copies].slice(-copiesMax)), { mode: 0o600 });

  return {
    add: async (path, text) => save((await load()).set(path, text)),
    async update(ca) {
      const copies = await load();
      for (const [path, text] of copies) {
        if (text === ca) continue;
        const isKept = await files
          .replaceText(path, text, ca)
          .catch((error) => !isGone(error) && Promise.reject(error));
        if (isKept) copies.set(path, ca);
        else copies.delete(path);
        await save(copies);
      }
    },
  };
};
