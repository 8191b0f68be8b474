/** A temporary folder on this host in which confined tools turn one file into the next. */
import { mkdir, mkdtemp, open, rm, statfs, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ShoalError } from '../../../proto/error.ts';
import { bytes as sizeText } from '../../../proto/size-text.ts';
import { GiB, KiB, MiB, secondMs } from '../../../proto/units.ts';
import { isDiskFull } from '../../base/disk-full.ts';
import { runConfined } from '../../base/run-confined.ts';
import { conversionReserveBytes, fileBytesMaxFor, toolOutputBytesMax } from '../limits.ts';
import { conversionDefaults, type ImageSettings } from '../settings.ts';
import { blocks } from '../store/blocks.ts';
import { unusable } from './identify.ts';

export interface Workspace extends AsyncDisposable {
  pathOf(name: string): string;
  /** Each of these three returns the name of a new file. */
  save(source: AsyncIterable<Uint8Array>): Promise<string>;
  create(): Promise<string>;
  saveOutput(
    command: readonly string[],
    files: readonly string[],
    okStatuses?: readonly number[],
  ): Promise<string>;
  /** Returns the tool's output. Throws BAD_REQUEST if the tool fails or hits a limit. */
  run(command: readonly string[], files: readonly string[], okStatuses?: readonly number[]): Promise<string>;
}

const zeros = Buffer.alloc(256 * KiB);
const commandNotFound = 127;

/** Leaves holes for zeros, because an unpacked raw disk is mostly empty. */
const writeSparse = async (
  path: string,
  source: AsyncIterable<Uint8Array>,
  check: (length: number, used: number) => void,
) => {
  await using file = await open(path, 'r+');
  let [length, used] = [0, 0];
  for await (const block of blocks(source, zeros.length)) {
    const isHole = zeros.equals(block);
    used += isHole ? 0 : block.length;
    check(length + block.length, used);
    for (let at = 0; !isHole && at < block.length;)
      at += (await file.write(block, at, block.length - at, length + at)).bytesWritten;
    length += block.length;
  }
  await file.truncate(length);
};

const textOf = async (stdout: AsyncIterable<Uint8Array>): Promise<string> => {
  for await (const block of blocks(stdout, toolOutputBytesMax)) {
    if (block.length === toolOutputBytesMax) throw unusable('it lists too many files');
    return Buffer.from(block).toString();
  }
  return '';
};

export const openWorkspace = async (
  directory: string,
  settings: ImageSettings,
  signal: AbortSignal,
  diskBytesMax = Infinity,
): Promise<Workspace> => {
  const { seconds, memoryMiB, outputGiB } = { ...conversionDefaults, ...settings.imageConversion };
  const outputBytes = Math.min(outputGiB * GiB, fileBytesMaxFor(diskBytesMax));
  await mkdir(directory, { recursive: true, mode: 0o700 });
  const folder = await mkdtemp(join(directory, 'work-'));
  const pathOf = (name: string): string => join(folder, name);
  let count = 0;

  const freeBytes = async (): Promise<number> => {
    const { bavail, bsize } = await statfs(folder);
    return Math.max(0, bavail * bsize - conversionReserveBytes);
  };
  const tooLarge = (): ShoalError =>
    unusable(
      outputBytes < outputGiB * GiB
        ? `it unpacks to more than fits on a disk of ${sizeText(diskBytesMax)}`
        : `it unpacks to more than the limit of ${outputGiB} GiB`,
    );
  const noRoom = (): ShoalError => new ShoalError('DISK_FULL', "it does not fit on this host's disk");

  const create = async (): Promise<string> => {
    const name = `file-${count++}`;
    await writeFile(pathOf(name), '', { mode: 0o600 });
    return name;
  };

  const save = async (source: AsyncIterable<Uint8Array>): Promise<string> => {
    const [name, free] = [await create(), await freeBytes()];
    await writeSparse(pathOf(name), source, (length, used) => {
      if (length > outputBytes) throw tooLarge();
      if (used > free) throw noRoom();
    }).catch((thrown) => {
      throw isDiskFull(thrown) ? noRoom() : thrown;
    });
    return name;
  };

  const confine = async (
    command: readonly string[],
    files: readonly string[],
    consume: (stdout: AsyncIterable<Uint8Array>) => Promise<string>,
    okStatuses: readonly unknown[] = [0],
  ): Promise<string> => {
    const fileBytes = Math.min(outputBytes, await freeBytes());
    const limits = { timeoutMs: seconds * secondMs, memoryBytes: memoryMiB * MiB, fileBytes };
    const { status, output, stderr } = await runConfined(
      command,
      { folder, files, signal, ...limits },
      consume,
    );
    if (okStatuses.includes(status)) return output;
    if (status === 'time') throw unusable(`${command[0]} needs more than the limit of ${seconds} seconds`);
    if (stderr.includes('No space left')) throw noRoom();
    // A thread that blocks SIGXFSZ gets EFBIG.
    if (status === 'size' || stderr.includes('File too large'))
      throw fileBytes < outputBytes ? noRoom() : tooLarge();
    if (status === commandNotFound)
      throw new ShoalError('INTERNAL', `${command[0]} cannot run on this host: ${stderr}`);
    // bsdtar ends with lines that give no reason.
    const reason = stderr.split('\n').findLast((line) => !/\(null\)$|Error exit delayed/.test(line));
    throw unusable(
      `${command[0]} cannot read its format: ${(reason ?? 'it is damaged or incomplete') || `status ${status}`}`,
    );
  };

  return {
    pathOf,
    create,
    save,
    saveOutput: (command, files, okStatuses) => confine(command, files, save, okStatuses),
    run: (command, files, okStatuses) => confine(command, files, textOf, okStatuses),
    [Symbol.asyncDispose]: () => rm(folder, { recursive: true, force: true }),
  };
};
