/**
 * The one way in which the agent and the CLI create or replace a file: write a draft, sync it, rename it, sync the folder.
 * After a crash or a power cut at any point, the reader finds the old bytes or the new ones. Of two writers, one wins whole.
 *
 * The file is always a new one, with the given mode and the writer as its owner. A symbolic link in its place is replaced,
 * not followed. A crash may leave the draft, `NAME.UUID.tmp`.
 */
import { randomUUID } from 'node:crypto';
import { linkSync, lstatSync, renameSync, rmSync, type Stats, writeFileSync } from 'node:fs';
import { type FileHandle, lstat, open, readdir, readFile, rename, unlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { ShoalError } from '../../proto/error.ts';
import { isDiskFull } from './disk-full.ts';
import { syncPath, syncPathsSync } from './durable-path.ts';

interface FileOptions {
  /** Default 0o644; keys take 0o600. */
  readonly mode?: number;
}

const draftOf = (path: string): string => `${path}.${randomUUID()}.tmp`;
const isDraft = (name: string): boolean => /\.[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\.tmp$/.test(name);

/** A rename would delete it. */
const refuseSpecial = (path: string, found: Stats | undefined): void => {
  if (found && !found.isFile() && !found.isSymbolicLink() && !found.isDirectory())
    throw new ShoalError(
      'BAD_REQUEST',
      `Cannot replace ${JSON.stringify(path)}: it is a device, pipe or socket`,
    );
};

/**
 * Resolves when the bytes that `fill` wrote, and the name, are on disk. Throws what `fill` or the system throws. The old
 * file then stands, unless only the folder's sync failed.
 *
 * A large file with a single writer can name its `draft`, in the same folder, so that the next attempt frees its space.
 */
export const fillFileAtomic = async <Result>(
  path: string,
  fill: (file: FileHandle) => Promise<Result>,
  options: FileOptions & { readonly draft?: string } = {},
): Promise<Result> => {
  const { mode = 0o644, draft = draftOf(path) } = options;
  const removeDraft = (): Promise<void> => unlink(draft).catch(() => {});
  refuseSpecial(path, await lstat(path).catch(() => undefined));
  if (options.draft) await removeDraft();
  const file = await open(draft, 'wx', mode);
  try {
    const result = await fill(file);
    await file.sync();
    await file.close();
    await rename(draft, path);
    await syncPath(dirname(path));
    return result;
  } catch (thrown) {
    await file.close().catch(() => {});
    await removeDraft();
    throw thrown;
  }
};

/** For content that is in memory. Throws DISK_FULL or INTERNAL. */
export const writeFileAtomic = (
  path: string,
  content: string | Uint8Array,
  options: FileOptions = {},
): Promise<void> =>
  fillFileAtomic(path, (file) => file.writeFile(content), options).catch((cause: unknown) => {
    const code = isDiskFull(cause) ? 'DISK_FULL' : 'INTERNAL';
    throw new ShoalError(code, `Cannot write ${JSON.stringify(path)}: ${reason(cause)}`, { cause });
  });

/** The blocking form, for the CLI. Throws the system's errors: with `isNew`, EEXIST if the name is taken. */
export const writeFileAtomicSync = (
  path: string,
  content: string | Uint8Array,
  { mode = 0o644, isNew = false }: FileOptions & { readonly isNew?: boolean } = {},
): void => {
  const draft = draftOf(path);
  const create = (name: string): void => writeFileSync(name, content, { flag: 'wx', mode, flush: true });
  if (!isNew) refuseSpecial(path, lstatSync(path, { throwIfNoEntry: false }));
  try {
    create(draft);
    if (!isNew) renameSync(draft, path);
    else
      try {
        // Unlike a rename, a link never replaces a file.
        linkSync(draft, path);
      } catch {
        // A USB stick's file system has no links.
        create(path);
      }
  } finally {
    rmSync(draft, { force: true });
  }
  syncPathsSync(dirname(path));
};

/** Removes the drafts that crashes have left in a folder. One written after `beforeMs` may still have a writer. */
export const removeDrafts = async (folder: string, beforeMs: number): Promise<void> => {
  for (const name of (await readdir(folder)).filter(isDraft)) {
    const found = await lstat(join(folder, name)).catch(() => undefined);
    if (found?.isFile() && found.mtimeMs < beforeMs) await unlink(join(folder, name));
  }
};

/** The bytes, or undefined when there is no such file. */
export const readFileIfExists = async (path: string): Promise<Uint8Array | undefined> => {
  try {
    return Uint8Array.from(await readFile(path));
  } catch (cause) {
    if (cause instanceof Error && 'code' in cause && cause.code === 'ENOENT') return undefined;
    throw new ShoalError('INTERNAL', `Cannot read ${JSON.stringify(path)}: ${reason(cause)}`, { cause });
  }
};

const reason = (cause: unknown): string => (cause instanceof Error ? cause.message : String(cause));
