/**
 * A target in a directory that every host has mounted. Nothing is written where the marker is absent, so a mount that has
 * gone is an error and does not fill the disk beneath it.
 */
import type { Dirent } from 'node:fs';
import { access, open, readdir, stat, unlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { ShoalError } from '../../../proto/error.ts';
import { writeFileAtomic } from '../../base/atomic-file.ts';
import { deadline } from '../../base/deadline.ts';
import { isDiskFull } from '../../base/disk-full.ts';
import { makeFolder, syncPath } from '../../base/durable-path.ts';
import { mapLimit } from '../../base/map-limit.ts';
import { orAbort } from '../../base/or-abort.ts';
import { gate } from '../../chunk/pacing/gate.ts';
import { directoryCallsMax } from './limits.ts';
import { type Deletion, type Listed, markerName, type TargetStore } from './port.ts';

const errnoOf = (thrown: unknown): string | undefined =>
  thrown instanceof ShoalError ? errnoOf(thrown.cause) : (thrown as NodeJS.ErrnoException | undefined)?.code;

const isDenied = (thrown: unknown): boolean => ['EACCES', 'EPERM', 'EROFS'].includes(errnoOf(thrown) ?? '');

const unless = <Result>(errno: string, work: Promise<Result>): Promise<Result | undefined> =>
  work.catch((thrown) => (errnoOf(thrown) === errno ? undefined : Promise.reject(thrown)));

/** Is the target on the system disk, or on that of the data directory? */
export const isOnOwnDisk = async (root: string, dataDirectory: string): Promise<boolean> => {
  const [target, ...own] = await Promise.all([root, '/', dataDirectory].map((path) => stat(path)));
  return own.some(({ dev }) => dev === target?.dev);
};

export const openDirectoryTarget = (root: string, idleMs: number): TargetStore => {
  const calls = gate(directoryCallsMax);

  const translate = (action: string, cause: unknown): unknown => {
    const errno = errnoOf(cause);
    if (errno === undefined) return cause;
    if (isDiskFull(cause)) return new ShoalError('DISK_FULL', `The target ${root} is full`, { cause });
    const message = `Cannot ${action} the target ${root}: ${errno}`;
    if (!isDenied(cause)) return new ShoalError('UNREACHABLE', message, { cause });
    return new ShoalError('FORBIDDEN', `${message}. The agent's user must be able to write there`, { cause });
  };

  /** A call that hangs keeps its place, but not its caller. The time includes the wait for a place. */
  const call = async <Result>(
    action: string,
    signal: AbortSignal,
    work: () => Promise<Result>,
  ): Promise<Result> => {
    using limit = deadline(`${action} the target ${root}, which does not answer`, 4 * idleMs, signal);
    const translated = (): Promise<Result> =>
      work().catch((thrown) => Promise.reject(translate(action, thrown)));
    return await orAbort(calls.run(translated, limit.signal), limit.signal);
  };

  const requireMounted = (): Promise<void> =>
    access(join(root, markerName)).catch((thrown) => {
      if (errnoOf(thrown) !== 'ENOENT') throw thrown;
      throw new ShoalError(
        'NOT_FOUND',
        `The directory ${root} has no ${markerName}. Is it mounted on this host?`,
      );
    });

  /** What is absent from a directory that is not mounted is not lost. */
  const ifThere = async <Result>(work: Promise<Result>): Promise<Result | undefined> => {
    const result = await unless('ENOENT', work);
    if (result === undefined) await requireMounted();
    return result;
  };

  const addFolder = async (path: string): Promise<void> => {
    await unless('EEXIST', makeFolder(path, { mode: 0o777, recursive: false })).catch((thrown) => {
      if (errnoOf(thrown) !== 'ENOENT') throw thrown;
      throw new ShoalError(
        'NOT_FOUND',
        `The directory ${dirname(path)} does not exist. Mount or create it on every host`,
      );
    });
    // Another host may have made it, and not synced it yet.
    await syncPath(dirname(path));
  };

  const put = async (name: string, bytes: Uint8Array): Promise<void> => {
    if (name !== markerName) await requireMounted();
    const folders = name.split('/').slice(0, -1);
    if (!(await unless('ENOENT', stat(join(root, ...folders)))))
      for (let depth = 0; depth <= folders.length; depth++)
        if (depth > 0 || name === markerName) await addFolder(join(root, ...folders.slice(0, depth)));
    await writeFileAtomic(join(root, name), bytes);
  };

  const get = async (name: string, into: Uint8Array): Promise<Uint8Array | undefined> => {
    const opening = open(join(root, name));
    await using file = await (name === markerName ? unless('ENOENT', opening) : ifThere(opening));
    if (!file) return undefined;
    for (let length = 0; ;) {
      const { bytesRead } = await file.read(into, length, into.length - length, length);
      if (bytesRead === 0) return into.subarray(0, length);
      length += bytesRead;
    }
  };

  const entriesOf = async (folder: string, signal: AbortSignal) =>
    (await call('list', signal, () =>
      unless('ENOENT', readdir(join(root, folder), { withFileTypes: true })),
    )) ?? [];

  /** Holds one folder's names at a time. Data is spread over 256 folders. */
  async function* list(folder: string, signal: AbortSignal): AsyncGenerator<Listed> {
    const entries = await entriesOf(folder, signal);
    const describe = async ({ name }: Dirent): Promise<Listed[]> => {
      const file = await call('list', signal, () => ifThere(stat(join(root, folder, name))));
      return file ? [{ name: folder + name, bytes: file.size, modifiedAtMs: Math.floor(file.mtimeMs) }] : [];
    };
    const files = entries.filter((entry) => !entry.isDirectory());
    yield* (await mapLimit(files, directoryCallsMax, describe)).flat();
    // A file server's own folders, such as .snapshot and @eaDir, may be huge or closed to the agent.
    for (const entry of entries)
      if (entry.isDirectory() && /^\w/.test(entry.name)) yield* list(`${folder}${entry.name}/`, signal);
  }

  return {
    label: root,
    put: (name, bytes, signal) => call('write to', signal, () => put(name, bytes)),
    get: (name, into, signal) => call('read from', signal, () => get(name, into)),
    getOriginal: async () => undefined,
    async *list(folder, signal) {
      yield* list(folder, signal);
      await call('list', signal, requireMounted);
    },
    folders: async (folder, signal) =>
      (await entriesOf(folder, signal)).filter((entry) => entry.isDirectory()).map(({ name }) => name),
    delete: ({ name }, signal) =>
      call('delete from', signal, () =>
        ifThere(unlink(join(root, name)).then(() => syncPath(dirname(join(root, name))))).then<
          Deletion,
          Deletion
        >(
          () => ({ state: 'deleted' }),
          (thrown) =>
            isDenied(thrown)
              ? { state: 'refused', reason: `The file system answered ${errnoOf(thrown)}` }
              : Promise.reject(thrown),
        ),
      ),
  };
};
