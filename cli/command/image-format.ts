/** Guesses an image's formats for a user who did not state them. The cluster checks the guess. */
import { open } from 'node:fs/promises';
import type { ContainerFormat, DiskFormat } from '../library/api.d.ts';

const signatures: readonly (readonly [DiskFormat, offset: number, text: string])[] = [
  ['qcow2', 0, 'QFI\xfb'],
  ['vmdk', 0, 'KDMV'],
  ['vhdx', 0, 'vhdxfile'],
  ['vhd', 0, 'conectix'],
  ['vdi', 0x40, '\x7f\x10\xda\xbe'],
  ['iso', 0x8001, 'CD001'],
];

/** The name tells what a compressed file holds, as in `disk.qcow2.xz`. */
export const formatsByName = (
  name: string,
): { disk_format: DiskFormat; container_format: ContainerFormat } => {
  const extension = /\.(\w+)$/.exec(name.toLowerCase().replace(/(\.(gz|xz|bz2|zst|tar|zip))+$/, ''))?.[1];
  if (extension === 'ova') return { disk_format: 'vmdk', container_format: 'ova' };
  return {
    disk_format: signatures.find(([format]) => format === extension)?.[0] ?? 'raw',
    container_format: 'bare',
  };
};

export const formatsOfFile = async (path: string): Promise<ReturnType<typeof formatsByName>> => {
  await using file = await open(path);
  const head = (await file.read(Buffer.alloc(0x8010), 0, 0x8010, 0)).buffer.toString('latin1');
  const [found] = signatures.find(([, offset, text]) => head.startsWith(text, offset)) ?? [];
  if (found) return { disk_format: found, container_format: 'bare' };
  // A fixed VHD begins like a raw disk.
  return formatsByName(/\.(gz|xz|bz2|zst|tar|zip|ova|vhd)$/i.test(path) ? path : '');
};
