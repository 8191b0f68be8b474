/**
 * Reads the qcow2 file of a local disk as a layer: each cluster holds data, is zero, or is left to what lies below. Only
 * what `qemu-img create` and QEMU write by default is understood. The file may be hostile, and no name in it is opened.
 */
import { type FileHandle, open } from 'node:fs/promises';
import { withoutHoles } from '../../proto/disk-format/qcow2.ts';
import { ShoalError } from '../../proto/error.ts';
import { MiB } from '../../proto/units.ts';
import { type ImageBytes, openQcow2 } from '../disk/image/qcow2.ts';
import { diskBytesMax } from '../disk/limits.ts';
import { blockBytes, type Change } from '../disk/port.ts';
import type { DiskSource } from './port.ts';

const clusterBits = 16;
const clusterBytes = 2 ** clusterBits;
/** What one L2 table maps. */
const tableSpanBytes = (clusterBytes / 8) * clusterBytes;
const offsetMask = 0x00fffffffffffe00n;
const [zeroBit, compressedBit] = [1n, 1n << 62n];
const pieceBytes = MiB;

interface Run {
  readonly offset: number;
  length: number;
  /** A number is its place in the file. */
  readonly content: number | 'zeros' | 'below';
}

export interface Layer {
  /** Rounded up to whole blocks. */
  readonly sizeBytes: number;
  readonly file: ImageBytes;
  /** They ascend and cover the disk. */
  runs(): AsyncIterable<Run>;
}

const damaged = (why: string): ShoalError =>
  new ShoalError('INTERNAL', `Cannot read a local disk's file: ${why}`);
const wholeBlocks = (bytes: number): number => Math.ceil(bytes / blockBytes) * blockBytes;

const bytesOf = async (file: FileHandle): Promise<ImageBytes> => {
  const { size } = await file.stat();
  return {
    sizeBytes: size,
    nextData: withoutHoles(size),
    async read(offset, into) {
      const { bytesRead } = offset < size ? await file.read(into, 0, into.length, offset) : { bytesRead: 0 };
      into.fill(0, bytesRead);
    },
  };
};

const load = async (image: ImageBytes, offset: number, length: number): Promise<Buffer> => {
  const bytes = Buffer.allocUnsafe(length);
  await image.read(offset, bytes);
  return bytes;
};

const contentOf = (entry: bigint): Run['content'] => {
  if (entry & compressedBit) throw damaged('it has a compressed cluster');
  return entry & zeroBit ? 'zeros' : Number(entry & offsetMask) || 'below';
};

const runsOf = (table: Buffer, start: number, end: number): Run[] => {
  const runs: Run[] = [];
  for (let offset = start, at = 0; offset < end; offset += clusterBytes, at += 8) {
    const [content, last] = [contentOf(table.readBigUInt64BE(at)), runs.at(-1)];
    const length = Math.min(clusterBytes, end - offset);
    const next = typeof last?.content === 'number' ? last.content + last.length : last?.content;
    if (last && content === next) last.length += length;
    else runs.push({ offset, length, content });
  }
  return runs;
};

export const openLayer = async (handle: FileHandle): Promise<Layer> => {
  const file = await bytesOf(handle);
  const head = await load(file, 0, 80);
  const isPlain = head.readUInt32BE(32) === 0 && head.readBigUInt64BE(72) === 0n;
  if (head.toString('hex', 0, 8) !== '514649fb00000003' || head.readUInt32BE(20) !== clusterBits || !isPlain)
    throw damaged('its header is unusual, or marks it as corrupt');
  const sizeBytes = wholeBlocks(Number(head.readBigUInt64BE(24)));
  const tables = Math.ceil(sizeBytes / tableSpanBytes);
  if (sizeBytes > diskBytesMax || tables > head.readUInt32BE(36)) throw damaged('its size is wrong');
  return {
    sizeBytes,
    file,
    async *runs() {
      const top = await load(file, Number(head.readBigUInt64BE(40) & offsetMask), tables * 8);
      for (let index = 0; index < tables; index++) {
        const offset = index * tableSpanBytes;
        const end = Math.min(sizeBytes, offset + tableSpanBytes);
        const place = Number(top.readBigUInt64BE(index * 8) & offsetMask);
        if (place === 0) yield { offset, length: end - offset, content: 'below' };
        else yield* runsOf(await load(file, place, clusterBytes), offset, end);
      }
    },
  };
};

/** The range of a disk, from the bytes that `image` has at `from`. */
async function* rangeOf(
  image: ImageBytes,
  from: number,
  { offset, length }: Omit<Run, 'content'>,
): AsyncGenerator<Change> {
  for (let done = 0; done < length;) {
    const found = await image.nextData(from + done, from + length);
    const start = Math.floor((found.start - from) / blockBytes) * blockBytes;
    const end = Math.min(start + pieceBytes, wholeBlocks(found.end - from));
    if (start > done) yield { offset: offset + done, zeroBytes: start - done };
    if (end > start) yield { offset: offset + start, bytes: await load(image, from + start, end - start) };
    done = end;
  }
}

/** With `unchanged`, what the layer lacks is left out. Otherwise the changes cover the whole disk. */
export async function* layerChanges(
  layer: Layer,
  below: 'unchanged' | 'zeros' | Extract<DiskSource, { kind: 'image' }>,
): AsyncGenerator<Change> {
  await using files = new AsyncDisposableStack();
  let base: ImageBytes | undefined;
  if (typeof below !== 'string') {
    base = await bytesOf(files.use(await open(below.baseFile)));
    if (below.baseFormat === 'qcow2') base = await openQcow2(base);
  }
  for await (const run of layer.runs()) {
    if (typeof run.content === 'number') yield* rangeOf(layer.file, run.content, run);
    else if (run.content === 'below' && base) yield* rangeOf(base, run.offset, run);
    else if (run.content === 'zeros' || below === 'zeros')
      yield { offset: run.offset, zeroBytes: run.length };
  }
}

/** All of a qcow2 file that needs no other, as `exportDisk` gives it. */
export const wholeImage = async (
  file: FileHandle,
): Promise<{ readonly sizeBytes: number; changes(): AsyncIterable<Change> }> => {
  const image = await openQcow2(await bytesOf(file));
  const sizeBytes = wholeBlocks(image.sizeBytes);
  return { sizeBytes, changes: () => rangeOf(image, 0, { offset: 0, length: sizeBytes }) };
};
