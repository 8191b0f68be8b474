/**
 * Writes an OVA in one pass. Its descriptor and manifest must come first, but hold the disks' sizes and checksums. So their
 * space is left free, and filled at the end. tar-stream needs each size in advance.
 */
import { createHash, hash } from 'node:crypto';
import type { FileHandle } from 'node:fs/promises';
import { tarBlockBytes, tarChecksumOf } from '../../proto/import/tar-folder.ts';
import { type OvfContent, ovfText } from './ovf-text.ts';

const padded = (bytes: number): number => Math.ceil(bytes / tarBlockBytes) * tarBlockBytes;

/** ustar, as OVF demands. From 8 GiB on the size is in base 256, as GNU tar writes it. */
export const tarHeader = (name: string, sizeBytes: number): Buffer => {
  const header = Buffer.alloc(tarBlockBytes);
  const octal = (at: number, digits: number, value: number): void =>
    void header.write(value.toString(8).padStart(digits, '0'), at);
  header.write(name);
  octal(100, 7, 0o644);
  octal(108, 7, 0);
  octal(116, 7, 0);
  if (sizeBytes < 8 ** 11) octal(124, 11, sizeBytes);
  else header.fill(0x80, 124, 125).writeBigUInt64BE(BigInt(sizeBytes), 128);
  octal(136, 11, Math.floor(Date.now() / 1000));
  header.write('0', 156);
  header.write('ustar\u000000', 257);
  header.write(' ', 155);
  octal(148, 6, tarChecksumOf(header));
  return header;
};

const member = (name: string, bytes: Buffer): Buffer =>
  Buffer.concat([tarHeader(name, bytes.length), bytes], tarBlockBytes + padded(bytes.length));

/** Joins grains, since each write waits for a thread. */
async function* gathered(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const held: Uint8Array[] = [];
  for await (const piece of pieces) if (held.push(piece) === 64) yield Buffer.concat(held.splice(0));
  yield Buffer.concat(held);
}

/** `vmdkOf` is called for each disk in turn. Resolves with the file's size. */
export const writeOva = async (
  handle: FileHandle,
  content: Omit<OvfContent, 'files'>,
  vmdkOf: (disk: number) => AsyncIterable<Uint8Array>,
): Promise<number> => {
  const writeAt = async (offset: number, bytes: Uint8Array): Promise<void> => {
    for (let done = 0; done < bytes.length;)
      done += (await handle.write(bytes, done, bytes.length - done, offset + done)).bytesWritten;
  };
  const stem = content.name
    .replace(/[^\w-]+/g, '_')
    .replace(/^-/, '_')
    .slice(0, 64);
  const files = content.machine.disks.map((_, index) => ({
    name: `${stem}-disk${index + 1}.vmdk`,
    sizeBytes: Number.MAX_SAFE_INTEGER,
    sha256: hash('sha256', ''),
  }));
  const descriptorBytes = Buffer.byteLength(ovfText({ ...content, files }));
  const front = (): Buffer => {
    const descriptor = Buffer.alloc(descriptorBytes, '\n');
    descriptor.write(ovfText({ ...content, files }));
    const listed = [{ name: `${stem}.ovf`, sha256: hash('sha256', descriptor) }, ...files];
    const manifest = Buffer.from(listed.map(({ name, sha256 }) => `SHA256(${name})= ${sha256}\n`).join(''));
    return Buffer.concat([member(`${stem}.ovf`, descriptor), member(`${stem}.mf`, manifest)]);
  };
  let offset = front().length;
  for (const [index, file] of files.entries()) {
    const digest = createHash('sha256');
    file.sizeBytes = 0;
    for await (const bytes of gathered(vmdkOf(index))) {
      await writeAt(offset + tarBlockBytes + file.sizeBytes, bytes);
      digest.update(bytes);
      file.sizeBytes += bytes.length;
    }
    file.sha256 = digest.digest('hex');
    await writeAt(offset, tarHeader(file.name, file.sizeBytes));
    offset += tarBlockBytes + padded(file.sizeBytes);
  }
  await writeAt(offset, Buffer.alloc(2 * tarBlockBytes));
  await writeAt(0, front());
  return offset + 2 * tarBlockBytes;
};
