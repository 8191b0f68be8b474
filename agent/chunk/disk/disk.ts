/** The disk below a chunk directory: its queue of calls, and what their errors mean. */
import { ShoalError } from '../../../proto/error.ts';
import { type DiskQueue, diskQueue } from './disk-queue.ts';
import { fileCode } from './whole-file.ts';

/** What both kinds of files share. */
export interface Disk {
  readonly path: string;
  retire(why: string): void;
  readonly queue: DiskQueue;
  /** The error for a failed call. A failing disk retires the directory. */
  failure(action: string, doing: string, cause: unknown): unknown;
  writing<T>(what: string, work: () => Promise<T>): Promise<T>;
  /** A missing file gives undefined, and EIO throws DAMAGED. */
  reading<T>(what: string, work: () => Promise<T | undefined>): Promise<T | undefined>;
}

/** What a disk says that is no more to be relied on; ENOENT: folders that were made are gone. */
const retiringCodes: ReadonlySet<string> = new Set(['EIO', 'EROFS', 'ENXIO', 'ENOENT']);

export const diskAt = (path: string, retire: (why: string) => void): Disk => {
  const failure: Disk['failure'] = (action, doing, cause) => {
    const code = fileCode(cause);
    if (code === undefined || cause instanceof ShoalError) return cause;
    if (code === 'ENOSPC' || code === 'EDQUOT')
      return new ShoalError('DISK_FULL', `Cannot ${action}: the disk is full`, { cause });
    if (retiringCodes.has(code)) retire(`${code} while ${doing}`);
    return new ShoalError('INTERNAL', `Cannot ${action}: ${code}`, { cause });
  };
  return {
    path,
    retire,
    failure,
    queue: diskQueue(path),
    writing: (what, work) =>
      work().catch((cause: unknown) => {
        throw failure(`store ${what} in ${JSON.stringify(path)}`, 'writing', cause);
      }),
    reading: (what, work) =>
      work().catch((cause: unknown) => {
        if (cause instanceof ShoalError) throw cause;
        if (fileCode(cause) === 'ENOENT') return undefined;
        const code = fileCode(cause) === 'EIO' ? 'DAMAGED' : 'INTERNAL';
        throw new ShoalError(code, `Cannot read ${what} in ${JSON.stringify(path)}`, { cause });
      }),
  };
};
