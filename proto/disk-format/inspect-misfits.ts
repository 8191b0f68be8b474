/** Files that hold no disk that can be unpacked here, and that would otherwise pass for a raw one. */
import { bytesView } from './bytes-view.ts';
import type { Finding } from './finding.ts';

const useImport = 'Make a server of it with "shoal server import"';
const packedWith = (program: string): string =>
  `it is packed with ${program}. Unpack it first. If it holds a Proxmox backup or an OVA, use "shoal server import"`;

const misfits: readonly (readonly [mark: RegExp, advice: string])[] = [
  [/^VMA\0{4}/, `it is a Proxmox backup. ${useImport}`],
  [
    /^(\xef\xbb\xbf)?\s*(<[?!][^>]*>\s*){0,20}<((\w+:)?Envelope|domain)[\s>]/,
    `it is the description of a machine. ${useImport}`,
  ],
  [/^\x89LZO\0/, packedWith('lzop')],
  // biome-ignore lint/suspicious/noControlCharactersInRegex: they are the format's mark
  [/^(\x04"M|\x02!L)\x18/, packedWith('lz4')],
  [/^LZIP/, packedWith('lzip')],
  [/^7z\xbc\xaf/, packedWith('7z')],
  [/^Rar!/, packedWith('rar')],
];

const markBytes = 4096;

/** `packing` is the archive format that the file was found to have, if any. `head` is unpacked as far as possible. */
export const inspectMisfit = (head: Uint8Array, packing: string | undefined): Finding | undefined => {
  const text = bytesView(head).text(0, markBytes);
  const [, advice] = misfits.find(([mark]) => mark.test(text)) ?? [];
  return advice
    ? { format: packing ?? 'raw', virtualBytes: null, advice, ...(packing && { isArchive: true }) }
    : undefined;
};

/** Files that people register as raw disks by mistake. They may be stored, but not used as disks. */
const notDisks: readonly (readonly [name: string, mark: RegExp])[] = [
  ['an empty file', /^$/],
  ['a web page or XML document', /^\s*<(!doctype|html|\?xml)/i],
  ['a Linux kernel', /^.{514}HdrS/s],
  ['an executable', /^\x7fELF/],
  ['a cpio archive', /^(07070[127]|\xc7q.{18}[^\0]\0.{4}[ -~])/s],
  ['an ar archive', /^!<arch>\n/],
  ['a xar archive', /^xar!\0/],
  ['a web archive', /^WARC\/1\./],
  ['encoded with uuencode. Decode it first', /^begin(-base64)? [0-7]{3} /],
  ['a PDF document', /^%PDF-/],
  ['a squashfs file system', /^hsqs/],
  ['packed with lzma. Unpack it first', /^\]\0\0..(\xff{8}|.{5}\0{3})\0/s],
  // biome-ignore lint/suspicious/noControlCharactersInRegex: they are the format's mark
  ['packed with compress. Unpack it first', /^\x1f\x9d\x90/],
];

/** What a file without a disk's header is, if that is known. */
export const otherKindOf = (head: Uint8Array): string | undefined =>
  notDisks.find(([, mark]) => mark.test(bytesView(head).text(0, 1024)))?.[0];
