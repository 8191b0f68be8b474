/** What makes a disk file unusable, and qemu-img either passes or does not explain. It reads a missing end as zeros. */
import { bytesView } from '../../../proto/disk-format/bytes-view.ts';
import { KiB, MiB } from '../../../proto/units.ts';
import type { FileView } from './file-view.ts';

type Check = (file: FileView, head: Buffer) => Promise<string | undefined>;

const sectorBytes = 512;
export const tooShort = (format: string): string =>
  `the file is too short for the ${format} format that its header describes`;
const hasParent =
  'it holds only the changes to a parent disk. Delete the checkpoints or snapshots of its machine, and take the merged disk';

/** QEMU's own bound. */
const qcow2L1BytesMax = 32 * MiB;
/** With the usual clusters they map 256 GiB. Of more, those nearest to the file's end are read. */
const qcow2TablesMax = 512;

const offsetAt = (table: Buffer, at: number): number => {
  const low = table.readUInt32BE(at + 4);
  return (table.readUInt32BE(at) & 0xff_ffff) * 2 ** 32 + low - (low % sectorBytes);
};

/** Whether the cluster of the L2 entry at `at` ends after the file. */
const isCutOff = (table: Buffer, at: number, clusterBits: number, fileBytes: number): boolean => {
  if (table.readUInt8(at) & 0x40) {
    const [entry, offsetBits] = [table.readBigUInt64BE(at) % 2n ** 62n, BigInt(70 - clusterBits)];
    const [offset, moreSectors] = [Number(entry % 2n ** offsetBits), Number(entry >> offsetBits)];
    // Compressed data ends anywhere in its last sector.
    return fileBytes <= Math.max(offset, offset - (offset % sectorBytes) + moreSectors * sectorBytes);
  }
  const [offset, isZero] = [offsetAt(table, at), table.readUInt8(at + 7) & 1];
  if (offset === 0 || isZero) return false;
  // QEMU may leave out the last sectors of the last cluster, but never a part of one.
  return fileBytes < offset + (fileBytes % sectorBytes === 0 ? 1 : 2 ** clusterBits);
};

const qcow2: Check = async (file, head) => {
  const clusterBits = head.readUInt32BE(20);
  const [l1Bytes, l1At] = [8 * head.readUInt32BE(36), Number(head.readBigUInt64BE(40))];
  if (l1Bytes > qcow2L1BytesMax || l1At + l1Bytes > file.bytes) return tooShort('qcow2');
  const l1 = await file.read(l1At, l1Bytes);
  const tables = new Float64Array(l1Bytes / 8).map((_, index) => offsetAt(l1, index * 8)).sort();
  const isExtended = head.readUInt32BE(4) === 3 && (head.readUInt8(79) & 0x10) !== 0;
  for (const tableAt of tables.subarray(-qcow2TablesMax).filter(Boolean)) {
    if (tableAt + 2 ** clusterBits > file.bytes) return tooShort('qcow2');
    const table = await file.read(tableAt, 2 ** clusterBits);
    for (let at = 0; at < table.length; at += isExtended ? 16 : 8)
      if (isCutOff(table, at, clusterBits, file.bytes)) return tooShort('qcow2');
  }
  return undefined;
};

const differencingVdi = 4;

const vdi: Check = async (_file, head) =>
  bytesView(head).u32le(0x4c) === differencingVdi ? hasParent : undefined;

/** Of MS-VHDX, as they are stored. */
const vhdxIds = {
  metadata: '06a27c8b90479a4bb8fe575f050f886e',
  fileParameters: '3767a1ca36fa434db3b633f0aa44e76b',
  logicalSectorSize: '1dbf41816fa90947ba47f233a8faab5f',
};
const [vhdxRegionsAt, vhdxTableBytes] = [192 * KiB, 64 * KiB];

/** An entry of either table has an id, and then an offset. */
const vhdx: Check = async (file) => {
  // It ends at a whole MiB. qemu-img notices a missing sector, but not a part of one.
  if (file.bytes % MiB > MiB - sectorBytes) return tooShort('vhdx');
  const regions = await file.read(vhdxRegionsAt, vhdxTableBytes);
  const region = regions.indexOf(vhdxIds.metadata, 0, 'hex');
  const itemsAt = region < 0 ? undefined : bytesView(regions).u64le(region + 16);
  if (itemsAt === undefined) return undefined;
  const items = await file.read(itemsAt, vhdxTableBytes);
  const field = async (id: string, within: number): Promise<number> => {
    const entry = items.indexOf(id, 0, 'hex');
    const at = entry < 0 ? undefined : bytesView(items).u32le(entry + 16);
    return at === undefined ? 0 : (bytesView(await file.read(itemsAt + at + within, 4)).u32le(0) ?? 0);
  };
  if ((await field(vhdxIds.fileParameters, 4)) & 2) return hasParent;
  return (await field(vhdxIds.logicalSectorSize, 0)) === 4096
    ? 'it has sectors of 4096 bytes, and a server has sectors of 512'
    : undefined;
};

const checks: Readonly<Record<string, Check>> = { qcow2, vdi, vhdx };

/** `head` is the start of the file, which has passed inspection. */
export const faultOf = async (format: string, file: FileView, head: Buffer): Promise<string | undefined> =>
  checks[format]?.(file, head);
