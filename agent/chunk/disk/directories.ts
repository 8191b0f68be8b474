/**
 * Opens a host's chunk directories, and notices those that fail.
 *
 * A directory whose disk fails, is read-only or is gone is retired until the next start: nothing is written to it, and
 * what it holds counts as absent, so that it is repaired into the others. While it can be read it still serves reads.
 */
import type { Clock, Log } from '../../runtime/ports.ts';
import {
  closedDirectory,
  type DataDirectory,
  type DirectoryKind,
  inUse,
  type openDataDirectory,
} from './data-directory.ts';
import type { Shelf } from './shelf.ts';

export interface DirectorySettings {
  readonly directories: readonly string[];
  readonly reserveBytes: number;
  readonly promisedBytes?: ((device: number) => number) | undefined;
  /** By path: what they were when they were last used. */
  readonly known?: ReadonlyMap<string, DirectoryKind>;
  /** What is kept there. Default chunks, which are good when they are what their names say. */
  readonly shelf?: Shelf;
}

export interface Directories {
  readonly directories: readonly DataDirectory[];
  /** Tells the listeners of each directory that was retired since the last call. */
  noticeRetired(): void;
  onRetire(listener: () => void): void;
}

export const openDirectories = async (
  {
    clock,
    log,
    openDirectory,
  }: { readonly clock: Clock; readonly log: Log; readonly openDirectory: typeof openDataDirectory },
  settings: DirectorySettings & { readonly shelf: Shelf },
): Promise<Directories> => {
  const directories = await Promise.all(
    settings.directories.map((path) => {
      const known = settings.known?.get(path);
      return openDirectory(path, {
        reserveBytes: settings.reserveBytes,
        promisedBytes: settings.promisedBytes,
        now: clock.monotonicMs,
        shelf: settings.shelf.name,
        ...(known && { known }),
      }).catch((thrown: unknown) => {
        log.error('a data directory cannot be used', { directory: path, thrown });
        return closedDirectory(path, thrown instanceof Error ? thrown.message : String(thrown));
      });
    }),
  );
  const listeners: (() => void)[] = [];
  const knownRetired = new Set(directories.filter((directory) => !inUse(directory)));
  return {
    directories,
    onRetire: (listener) => void listeners.push(listener),
    noticeRetired() {
      for (const directory of directories) {
        if (inUse(directory) || knownRetired.has(directory)) continue;
        knownRetired.add(directory);
        log.error('a chunk directory has failed and is no longer used', {
          directory: directory.path,
          why: directory.retired,
        });
        for (const listener of listeners) listener();
      }
    },
  };
};
