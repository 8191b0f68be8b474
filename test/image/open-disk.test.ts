import { hash } from 'node:crypto';
import { readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { formatsOfFile } from '../../cli/image/format.ts';
import { MiB } from '../../proto/units.ts';
import { iso } from './disks.ts';
import { forms, make, shell } from './forms.ts';
import { disk, opening, withTools } from './opening.ts';
import { serveImages } from './serve.ts';

withTools('every form of a disk opens with the same contents', async (t) => {
  const { open, folder, content, directory } = await opening(t);
  for (const [name, [format, command, container]] of Object.entries(forms)) {
    const opened = await open(command, format, container);
    // The command sees through the packaging, whatever the name says. Only a fixed VHD has no mark at its start.
    t.is((await formatsOfFile(join(folder, 'out'))).disk_format, name === 'fixed vhd' ? 'raw' : format, name);
    const bytes = Buffer.concat(await Array.fromAsync(content.read(opened.content)));
    t.like(
      opened,
      { kind: 'disk', virtualBytes: disk.length, bytes: bytes.length, sha512: hash('sha512', bytes) },
      name,
    );
    await writeFile(join(folder, 'opened'), bytes);
    await t.notThrowsAsync(
      shell(folder, `qemu-img compare -f ${opened.format} -F raw opened disk.raw`),
      name,
    );
  }
  t.deepEqual(await readdir(join(directory, 'image-conversion')), []);
});

withTools('two hosts convert an image once, and the result goes with the image', async (t) => {
  const { register, images, tables, content, call, show } = await opening(t);
  const other = await serveImages(t, { tables, content });
  const id = await register(gzipSync(disk), 'raw');
  t.is((await show(id)).virtual_size, null);
  let writes = 0;
  const { write } = content;
  content.write = (...call) => {
    writes++;
    return write(...call);
  };
  const [first, second] = await Promise.all([images.openDisk(id), other.images.openDisk(id)]);
  t.deepEqual([first.sha512, writes], [second.sha512, 1]);
  t.is((await show(id)).virtual_size, disk.length);
  await call('DELETE', `/v2/images/${id}`);
  t.is(content.chunks.size, 0);
});

withTools('an ISO is unpacked but not converted, and a ramdisk stays compressed', async (t) => {
  const { open } = await opening(t);
  t.like(await open(gzipSync(iso()), 'iso'), { kind: 'iso', format: 'raw', sha512: hash('sha512', iso()) });
  t.like(await open(gzipSync(disk), 'ari', 'ari'), {
    kind: 'ramdisk',
    sha512: hash('sha512', gzipSync(disk)),
  });
});

withTools('bytes that are not a disk of the declared format do not open', async (t) => {
  const { open } = await opening(t);
  const qcow2 = 'qemu-img convert -O qcow2 disk.raw d.qcow2';
  const damaged = gzipSync(disk, { level: 0 }).fill(1, 1000, 1010);
  for (const [source, format, message] of [
    [`${qcow2} && mv d.qcow2 out`, 'raw', /declared as raw, but the data is qcow2/],
    [`${qcow2} && gzip < d.qcow2 > out`, 'raw', /the data is qcow2/],
    [
      'qemu-img create -q -f qcow2 -b disk.raw -F raw d.qcow2 && gzip < d.qcow2 > out',
      'qcow2',
      /backing file/,
    ],
    ['cp disk.raw b.raw && tar cf out disk.raw b.raw', 'raw', /holds 2 files/],
    ['ln -s disk.raw link.raw && tar cf out link.raw', 'raw', /holds no files/],
    ['gzip < disk.raw | gzip | gzip | gzip | gzip > out', 'raw', /more than 4 times/],
    [`${qcow2} && head -c -1000 d.qcow2 > out`, 'qcow2', /too short/],
    // The last cluster of the file belongs to the first table.
    [
      `qemu-img create -q -f qcow2 d 1G && qemu-io -c 'write 0 1k' -c 'write 600M 1k' -c 'write 1M 1k' d && head -c -64K d > out`,
      'qcow2',
      /too short/,
    ],
    ['tar cf d disk.raw && head -c 500000 d > out', 'raw', /damaged or incomplete|Truncated/],
    [
      'mkdir etc && touch etc/passwd && cp disk.raw initrd.img && tar cf out etc initrd.img',
      'raw',
      /root file system/,
    ],
    [gzipSync(disk), 'qcow2', /the data is raw/],
    [damaged, 'raw', /crc|length/],
    [iso(), 'raw', /the data is iso/],
    [Buffer.from('<!DOCTYPE html><title>404</title>'), 'raw', /a web page/],
    [Buffer.alloc(0), 'raw', /an empty file/],
  ] as const)
    await t.throwsAsync(open(source, format), { code: 'BAD_REQUEST', message }, String(message));
});

withTools('a file that unpacks past the limit is refused, and nothing is left', async (t) => {
  const { open, directory } = await opening(t, { settings: { imageConversion: { outputGiB: 1 / 1024 } } });
  await t.throwsAsync(open(gzipSync(disk), 'raw'), { code: 'BAD_REQUEST', message: /more than the limit/ });
  const dense = 'yes | head -c 2M > d.raw && qemu-img convert -O vmdk -o subformat=streamOptimized d.raw out';
  await t.throwsAsync(open(dense, 'vmdk'), { code: 'BAD_REQUEST', message: /more than the limit/ });
  t.deepEqual(await readdir(join(directory, 'image-conversion')), []);
});

withTools(
  'openDisk: unpacking stops at twice the disk that the caller can use, and spoils nothing for others',
  async (t) => {
    const { register, images } = await opening(t);
    const id = await register(gzipSync(disk), 'raw');
    const [small, large] = [images.openDisk(id, undefined, MiB - 1), images.openDisk(id, undefined, 2 * MiB)];
    await t.throwsAsync(small, { code: 'BAD_REQUEST', message: /unpacks to more than fits on a disk/ });
    t.like(await large, { virtualBytes: disk.length });
  },
);

withTools('a VHD has the size that it states, also if its geometry is smaller', async (t) => {
  const { open, folder } = await opening(t);
  const bytes = await make(folder, 'qemu-img convert -O vpc -o subformat=fixed,force_size=on disk.raw out');
  const footer = bytes.subarray(-512);
  // As Azure writes it: 60 cylinders, 4 heads and 17 sectors.
  footer
    .fill('wa\0\0', 28, 32)
    .fill(Buffer.of(0, 60, 4, 17), 56, 60)
    .fill(0, 64, 68);
  footer.writeInt32BE(~footer.reduce((sum, byte) => sum + byte, 0), 64);
  t.like(await open(bytes, 'vhd'), { virtualBytes: disk.length });
});

withTools('a VHDX or VDI that cannot be converted is refused with its reason', async (t) => {
  const { open, folder } = await opening(t);
  const vhdx = await make(folder, 'qemu-img convert -O vhdx -o block_size=1M disk.raw out');
  const vdi = await make(folder, 'qemu-img convert -O vdi disk.raw out');
  const items = vhdx.indexOf('metadata') + 65_536;
  for (const [bytes, at, value, message] of [
    [vhdx, items + 4, 2, /changes to a parent/],
    [vhdx, items + 32, 4096, /sectors of 4096 bytes/],
    [vdi, 0x4c, 4, /changes to a parent/],
  ] as const) {
    const changed = Buffer.from(bytes);
    changed.writeUInt32LE(value, at);
    await t.throwsAsync(open(changed, bytes === vdi ? 'vdi' : 'vhdx'), { code: 'BAD_REQUEST', message });
  }
});
