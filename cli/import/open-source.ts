/** Opens what `shoal server import` was given. Its content tells its format. */
import { basename, dirname } from 'node:path';
import { openByteReader } from '../../proto/byte-reader.ts';
import { decodeText } from '../../proto/text-file.ts';
import { decompressed } from './decompress.ts';
import { parseDescriptor } from './descriptor-xml.ts';
import { formatOf } from './disk-file.ts';
import { type Folder, headOf, type Input, type InputFile, openInput, textIn } from './input.ts';
import { type DiskPlaces, openDomain } from './libvirt.ts';
import { damaged, type Reader, type Source, unsupported } from './machine.ts';
import { openOva, openOvf } from './ovf-package.ts';
import { openVma } from './vma.ts';

const isVma = async (file: InputFile): Promise<boolean> => {
  const reader = openByteReader(decompressed(file));
  return Buffer.from(await reader.read(4).finally(reader.close)).toString('latin1') === 'VMA\0';
};

const adviceFor = (format: string): string => {
  if (['qcow2', 'vmdk', 'vdi', 'vhd', 'vhdx'].includes(format))
    return 'it is a disk without a machine. Use "shoal launch" or "shoal image create"';
  return format === 'raw'
    ? 'it is not an OVA, an OVF, a Proxmox VMA backup or a libvirt XML file'
    : `it is packed with ${format}. Unpack it first. Of Proxmox's backups only those of virtual machines can be imported`;
};

/** With `--disk-dir`, the descriptor and its manifest are still where they were. */
const folderOfOvf = (input: Input, path: string, diskDir = dirname(path)): Folder => {
  const [own, disks] = [input.folder(dirname(path)), input.folder(diskDir)];
  return {
    find: async (name) => (/\.(ovf|mf)$/i.test(name) ? await own.find(name) : undefined) ?? disks.find(name),
  };
};

const openReader = async (input: Input, path: string, places: Partial<DiskPlaces>): Promise<Reader> => {
  const file = await input.openNamed(path);
  if (file.sizeBytes === 0) throw damaged(path, 'it is empty');
  const format = await formatOf(file);
  const isXml = format !== 'tar' && /^\s*</.test(decodeText(await headOf(file, 512), { isLenient: true }));
  const root = isXml ? parseDescriptor(path, await textIn(file)) : undefined;
  if (root?.name === 'domain')
    return openDomain(path, root, input, {
      diskDir: places.diskDir ?? dirname(path),
      disk: places.disk ?? {},
    });
  if (places.disk) throw unsupported(path, '--disk is only for a libvirt XML file');
  if (root?.name === 'Envelope')
    return openOvf(basename(path), root, folderOfOvf(input, path, places.diskDir));
  if (places.diskDir) throw unsupported(path, '--disk-dir is only for a libvirt XML file or an OVF');
  if (format === 'tar') return openOva(file);
  if (await isVma(file)) return openVma(file);
  const isLzo = (await headOf(file, 4)).toString('latin1') === '\x89LZO';
  throw unsupported(
    path,
    isLzo ? 'it is packed with lzop. Unpack it with "lzop -d" first' : adviceFor(format),
  );
};

/** Throws BAD_REQUEST, NOT_FOUND, and UNPROCESSABLE for damage, which `verify` and `read` may also find. */
export const openSource = async (path: string, places: Partial<DiskPlaces> = {}): Promise<Source> => {
  const input = openInput();
  try {
    const reader = await openReader(input, path, places);
    return {
      ...reader,
      fingerprint: input.fingerprint(),
      async *read(positions, show) {
        yield* reader.read(positions, show);
        await input.checkUnchanged();
      },
      [Symbol.asyncDispose]: input[Symbol.asyncDispose],
    };
  } catch (thrown) {
    await input[Symbol.asyncDispose]();
    throw thrown;
  }
};
