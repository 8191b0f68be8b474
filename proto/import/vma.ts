/**
 * Proxmox's backup archive, by its vma_spec.txt. Numbers are big endian, but for the lengths of blobs.
 *
 *   header: devices, configuration files | extent | extent | ...
 *   extent: 512 bytes that list up to 59 clusters of 64 KiB | those of their 4 KiB blocks that are not zeros
 *
 * Clusters come in any order. The archive has no end mark: it is complete when it has listed every cluster once.
 * Its MD5 sums cover only the headers.
 */

import { type ByteReader, openByteReader } from '../byte-reader.ts';
import { concat, dataView, isSame, latin1, utf8 } from '../bytes.ts';
import { KiB, MiB } from '../units.ts';
import { decompressed } from './decompress.ts';
import type { InputFile } from './input.ts';
import { type DiskPiece, damaged, type Reader, unsupported } from './machine.ts';
import { parseProxmoxConfig } from './proxmox-config.ts';

const blockBytes = 4 * KiB;
const clusterBytes = 64 * KiB;
const fixedHeaderBytes = 12 * KiB;
/** 256 configuration files of 64 KiB, and their names. */
const headerBytesMax = 32 * MiB;
/** Of all devices. The list of the clusters that were seen then takes 1 GiB. */
const totalBytesMax = 2 ** 49;
const extentHeadBytes = 512;
const at = {
  version: 4,
  uuid: 8,
  md5: 32,
  blobs: 48,
  headerSize: 56,
  configNames: 2044,
  configData: 3068,
  devices: 4096,
} as const;
const extentAt = { blockCount: 6, uuid: 8, md5: 24, clusters: 40 } as const;

interface Device {
  readonly id: number;
  readonly name: string;
  readonly sizeBytes: number;
}

const take = async (name: string, reader: ByteReader, length: number): Promise<Uint8Array> => {
  const bytes = await reader.read(length);
  if (bytes.length < length)
    throw damaged(name, `it ends early, after ${reader.position()} bytes of the archive`);
  return bytes;
};

/** The sum is taken with zeros in its place. */
const matchesMd5 = ({ codecs }: InputFile, bytes: Uint8Array, md5At: number): boolean => {
  const hash = codecs.createHash('md5');
  for (const part of [bytes.subarray(0, md5At), new Uint8Array(16), bytes.subarray(md5At + 16)])
    hash.update(part);
  return isSame(hash.digest(), bytes.subarray(md5At, md5At + 16));
};

const readHeader = async (file: InputFile, reader: ByteReader) => {
  const { name } = file;
  const fixed = await take(name, reader, fixedHeaderBytes);
  const size = dataView(fixed).getUint32(at.headerSize);
  if (size < fixedHeaderBytes || size > headerBytesMax) throw damaged(name, 'its header has a wrong size');
  const header = concat([fixed, await take(name, reader, size - fixedHeaderBytes)]);
  if (!matchesMd5(file, header, at.md5)) throw damaged(name, 'its header does not match its checksum');
  if (dataView(header).getUint32(at.version) !== 1)
    throw unsupported(name, 'only version 1 of the VMA format is read');
  const blobAt = (pointerAt: number): string | undefined => {
    const pointer = dataView(header).getUint32(pointerAt);
    if (pointer === 0) return undefined;
    const start = dataView(header).getUint32(at.blobs) + pointer + 2;
    if (start > size || start + dataView(header).getUint16(start - 2, true) > size)
      throw damaged(name, 'its header points past its end');
    return utf8(header, start, start + dataView(header).getUint16(start - 2, true)).replace(/\0$/, '');
  };
  const slots = [...Array(256).keys()];
  const devices = slots.flatMap((id): Device[] => {
    const [device, sizeBytes] = [
      blobAt(at.devices + 32 * id),
      Number(dataView(header).getBigUint64(at.devices + 32 * id + 8)),
    ];
    return id > 0 && device !== undefined ? [{ id, name: device, sizeBytes }] : [];
  });
  if (devices.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) > totalBytesMax)
    throw unsupported(name, 'its disks are too large');
  const slot = slots.find((each) => blobAt(at.configNames + 4 * each) === 'qemu-server.conf');
  const config = slot === undefined ? undefined : blobAt(at.configData + 4 * slot);
  if (config === undefined) throw unsupported(name, 'it holds no qemu-server.conf');
  return { uuid: header.subarray(at.uuid, at.uuid + 16), devices, config };
};

/** `disks` are the names of the devices that are wanted. */
async function* readPieces(
  file: InputFile,
  reader: ByteReader,
  disks: readonly string[],
): AsyncGenerator<DiskPiece> {
  const { name } = file;
  const { uuid, devices } = await readHeader(file, reader);
  const states = new Map(
    devices.map(({ id, name: device, sizeBytes }) => {
      const clusters = Math.ceil(sizeBytes / clusterBytes);
      return [
        id,
        {
          device,
          sizeBytes,
          disk: disks.indexOf(device),
          missing: clusters,
          seen: new Uint8Array(Math.ceil(clusters / 8)),
        },
      ];
    }),
  );
  for (;;) {
    const start = reader.position();
    const wrong = (why: string) => damaged(name, `the extent at byte ${start} ${why}`);
    const head = await reader.read(extentHeadBytes);
    if (head.length === 0) break;
    if (head.length < extentHeadBytes) throw wrong('ends early');
    const view = dataView(head);
    if (latin1(head, 0, 4) !== 'VMAE' || !matchesMd5(file, head, extentAt.md5))
      throw wrong('does not match its checksum');
    if (!isSame(uuid, head.subarray(extentAt.uuid, extentAt.uuid + 16)))
      throw wrong('belongs to another archive');
    const data = await take(name, reader, view.getUint16(extentAt.blockCount) * blockBytes);
    let used = 0;
    for (let entry = extentAt.clusters; entry < extentHeadBytes; entry += 8) {
      const [mask, id, cluster] = [
        view.getUint16(entry),
        view.getUint8(entry + 3),
        view.getUint32(entry + 4),
      ];
      if (id === 0) continue;
      const state = states.get(id);
      if (!state || cluster * clusterBytes >= state.sizeBytes)
        throw wrong('lists a cluster that no disk has');
      const [byte, bit] = [state.seen[cluster >>> 3] ?? 0, 1 << (cluster & 7)];
      if (byte & bit) throw wrong('lists a cluster again');
      state.seen[cluster >>> 3] = byte | bit;
      state.missing--;
      for (let block = 0; mask >> block !== 0;) {
        const first = block;
        while ((mask >> block) & 1) block++;
        const [offset, length] = [
          cluster * clusterBytes + first * blockBytes,
          (block++ - first) * blockBytes,
        ];
        if (used + length > data.length) throw wrong('has fewer blocks than it lists');
        const bytes = data.subarray(used, used + Math.min(length, Math.max(0, state.sizeBytes - offset)));
        used += length;
        if (state.disk >= 0 && bytes.length > 0)
          yield { disk: state.disk, offset, bytes, position: start + used };
      }
    }
    if (used < data.length) throw wrong('has more blocks than it lists');
  }
  for (const { device, missing } of states.values())
    if (missing > 0) throw damaged(name, `it ends early, without ${missing} clusters of ${device}`);
}

export const openVma = async (file: InputFile): Promise<Reader> => {
  const { name } = file;
  const peek = openByteReader(decompressed(file));
  const { devices, config } = await readHeader(file, peek).finally(peek.close);
  const machine = parseProxmoxConfig(
    name,
    config,
    new Map(devices.map((device) => [device.name, device.sizeBytes])),
  );
  return {
    machine,
    verify: async () => {},
    // A resumed import reads from the start, to see that the archive is complete.
    async *read(_positions, show) {
      const reader = openByteReader(
        decompressed(file, (done) => show('Reading the backup', done, file.sizeBytes)),
      );
      try {
        yield* readPieces(
          file,
          reader,
          machine.disks.map(({ device }) => device),
        );
      } finally {
        await reader.close();
      }
    },
  };
};
