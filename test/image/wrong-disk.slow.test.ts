/** No file becomes a disk with other contents than went into it, as an image or by an import. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { openSource } from '../../cli/server/import-file.ts';
import { ShoalError } from '../../proto/error.ts';
import { domain, domainDisk } from '../import/samples.ts';
import { forms, make, shell } from './forms.ts';
import { disk, opening, withTools } from './opening.ts';

type Reader = (bytes: Buffer, format: string, container: string) => Promise<boolean>;

const isRefusal = (error: unknown): boolean => {
  if (error instanceof ShoalError && error.status < 500) return true;
  throw error;
};

const openReaders = async (t: ExecutionContext) => {
  const { create, upload, images, content, folder } = await opening(t);
  const readers: Record<string, Reader> = {
    async image(bytes, disk_format, container_format) {
      const { id } = await create({ disk_format, container_format });
      const { status } = await upload(id, bytes);
      if (status !== 204) return status === 415;
      const opened = await images.openDisk(id);
      await writeFile(join(folder, 'opened'), content.read(opened.content));
      return shell(folder, `qemu-img compare -f ${opened.format} -F raw opened disk.raw`).then(
        Boolean,
        () => false,
      );
    },
    async import(bytes, format) {
      await writeFile(join(folder, 'given'), bytes);
      await writeFile(join(folder, 'vm.xml'), domain({ devices: domainDisk('vda', '/pool/given', format) }));
      await using source = await openSource(join(folder, 'vm.xml'));
      const copy = Buffer.alloc(source.machine.disks[0].sizeBytes);
      for await (const piece of source.read([], () => {})) copy.set(piece.bytes, piece.offset);
      // A guest may have written anything to its raw disk, so an import only warns.
      return copy.equals(disk) || /vda .* seems to be/.test(source.machine.notes.join());
    },
  };
  const wrong: string[] = [];
  const judge = async (label: string, bytes: Buffer, format: string, container = 'bare'): Promise<void> => {
    for (const [name, read] of Object.entries(readers))
      if (!(await read(bytes, format, container).catch(isRefusal))) wrong.push(`${name} of ${label}`);
  };
  return { judge, wrong, folder };
};

withTools('a file that is cut off is refused, unless the whole disk is in what is left', async (t) => {
  const { judge, wrong, folder } = await openReaders(t);
  // A raw disk does not state its size.
  for (const [name, [format, command, container]] of Object.entries(forms).filter(
    ([name]) => name !== 'raw',
  )) {
    const whole = await make(folder, command);
    const inSectors = (bytes: number): number => bytes - (bytes % 512);
    const ends = [
      ...[1, 512, 1000, 1536, 4096, 65_536, 1_048_576].map((lost) => whole.length - lost),
      ...[0.1, 0.3, 0.5, 0.7, 0.9].map((share) => inSectors(whole.length * share)),
    ];
    for (const end of ends.filter((bytes) => bytes > 0))
      await judge(`${name}, ${end} of ${whole.length} bytes`, whole.subarray(0, end), format, container);
  }
  t.deepEqual(wrong, []);
});

/** What bsdtar writes by itself. Its lzop, lrzip and grzip need other programs. */
const archives = 'ustar pax gnutar v7 zip 7zip xar cpio newc bin ar warc';
const filters = 'gzip bzip2 xz zstd lzma lzip lz4 compress uuencode b64encode';

withTools('no packaging and no format of qemu-img passes for a raw disk', async (t) => {
  const { judge, wrong, folder } = await openReaders(t);
  const commands = [
    ...archives.split(' ').map((format) => `bsdtar --format ${format} -cf out disk.raw`),
    ...filters.split(' ').map((filter) => `bsdtar --format raw --${filter} -cf out disk.raw`),
    ...'qcow qcow2 qed vdi vhdx vmdk vpc parallels'
      .split(' ')
      .map((format) => `qemu-img convert -O ${format} disk.raw out`),
  ];
  for (const command of commands) await judge(command, await make(folder, command), 'raw');
  t.deepEqual(wrong, []);
});
