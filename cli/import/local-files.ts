/** The only code of an import that opens this computer's files. A name from a descriptor reaches only regular files below one folder. */
import { createHash } from 'node:crypto';
import { constants, type Stats } from 'node:fs';
import { type FileHandle, lstat, open, readdir, readFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { ShoalError } from '../../proto/error.ts';
import {
  changed,
  type Input,
  type InputFile,
  inputFile,
  notRegular,
  segmentsOf,
} from '../../proto/import/input.ts';
import { damaged, quoted } from '../../proto/import/machine.ts';
import { codecs } from './codecs.ts';
import { dataFinder } from './holes.ts';

const unreadable = (path: string, cause: unknown): ShoalError => {
  const { code, message } = cause as NodeJS.ErrnoException;
  return code === 'ENOENT'
    ? new ShoalError('NOT_FOUND', `Cannot find the file ${quoted(path)}`, { cause })
    : new ShoalError('BAD_REQUEST', `Cannot read ${quoted(path)}: ${message}`, { cause });
};

/** `stat` gives no size for a block device. */
const deviceBytes = async (handle: FileHandle): Promise<number> => {
  let size = 0;
  for (let step = 2 ** 50; step >= 512; step /= 2)
    if ((await handle.read(Buffer.alloc(1), 0, 1, size + step - 1)).bytesRead === 1) size += step;
  return size;
};

const readerOf =
  (path: string, handle: FileHandle): InputFile['read'] =>
  async (offset, length) => {
    const bytes = Buffer.allocUnsafe(length);
    for (let done = 0; done < length;) {
      const { bytesRead } = await handle
        .read(bytes, done, length - done, offset + done)
        .catch((cause: unknown) => {
          throw unreadable(path, cause);
        });
      if (bytesRead === 0) throw damaged(path, 'it has shrunk while it was read');
      done += bytesRead;
    }
    return bytes;
  };

/** QEMU holds a lock on this byte of each file that it may write to. */
const qemuWriteByte = 101;

const hasWriter = async ({ ino }: Stats): Promise<boolean> =>
  [
    ...(await readFile('/proc/locks', 'latin1').catch(() => '')).matchAll(/ OFDLCK .*:(\d+) (\d+) (\d+)$/gm),
  ].some(
    ([, inode, first, last]) =>
      Number(inode) === ino && Number(first) <= qemuWriteByte && Number(last) >= qemuWriteByte,
  );

/** The names in a folder. Undefined for anything else, which `openNamed` opens or explains. */
export const namesIn = (path: string): Promise<string[] | undefined> => readdir(path).catch(() => undefined);

export const openInput = (): Input & AsyncDisposable => {
  const handles: FileHandle[] = [];
  const opened = new Map<string, { handle: FileHandle; stats: Stats; file: InputFile }>();

  const openFile = async (path: string, isNamed: boolean): Promise<InputFile> => {
    const known = opened.get(path);
    if (known) return known.file;
    // Without O_NONBLOCK, opening a pipe would wait for its writer.
    const flags = constants.O_RDONLY | constants.O_NONBLOCK | (isNamed ? 0 : constants.O_NOFOLLOW);
    const handle = await open(path, flags).catch((cause: unknown) => Promise.reject(unreadable(path, cause)));
    handles.push(handle);
    const stats = await handle.stat();
    if (!stats.isFile() && !(isNamed && stats.isBlockDevice())) throw notRegular(path);
    const sizeBytes = stats.isFile() ? stats.size : await deviceBytes(handle);
    const isSparse = stats.isFile() && stats.blocks * 512 < stats.size;
    // Two paths to one file give one object, so that a caller can tell.
    const twin = [...opened.values()].find(
      (each) => each.stats.dev === stats.dev && each.stats.ino === stats.ino,
    );
    const file = twin?.file ?? {
      ...inputFile(codecs, path, sizeBytes, readerOf(path, handle)),
      hasWriter: () => hasWriter(stats),
      ...(isSparse && { findData: dataFinder(handle.fd, sizeBytes) }),
    };
    opened.set(path, { handle, stats, file });
    return file;
  };

  return {
    split: (path) => ({ folder: dirname(path), name: basename(path) }),
    openNamed: (path) => openFile(path, true),
    folder: (root) => ({
      async find(name) {
        const segments = segmentsOf(name);
        let path = root;
        for (const [index, segment] of segments.entries()) {
          path = join(path, segment);
          const stats = await lstat(path).catch((cause: NodeJS.ErrnoException) => {
            if (cause.code !== 'ENOENT') throw unreadable(path, cause);
          });
          if (!stats) return undefined;
          if (!(index === segments.length - 1 ? stats.isFile() : stats.isDirectory())) throw notRegular(path);
        }
        return openFile(path, false);
      },
    }),
    fingerprint() {
      const facts = [...opened].map(([path, { stats, file }]) => [
        basename(path),
        file.sizeBytes,
        stats.mtimeMs,
      ]);
      return createHash('sha256').update(JSON.stringify(facts)).digest('hex').slice(0, 32);
    },
    async checkUnchanged() {
      for (const [path, { handle, stats }] of opened)
        if ((await handle.stat()).mtimeMs !== stats.mtimeMs) throw changed(path);
    },
    [Symbol.asyncDispose]: async () => void (await Promise.all(handles.map((handle) => handle.close()))),
  };
};
