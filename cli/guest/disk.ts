/** A bootable disk from a file system image, without root and without a mount: one ext4 partition, GRUB in the gap before it. */
import { open, readFile, rename, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from './run.ts';

/** Makes a root file system that GRUB can read. */
export const mke2fs =
  'mke2fs -q -t ext4 -L shoal-root -O ^metadata_csum_seed,^orphan_file,^64bit -E lazy_itable_init=0 -m 0 -I 256';

/**
 * The kernel's timer check fails on an emulated CPU that has to wait for the host's. The rest trades hardening for CPU time.
 * With random addresses, QEMU translates a program again each time it starts. With `erms`, memory is copied byte by byte.
 */
export const emulationOptions =
  'no_timer_check norandmaps nokaslr no5lvl mitigations=off cryptomgr.notests init_on_alloc=0 noreplace-smp clearcpuid=erms,smap,pku';

const sectorBytes = 512;
/** The partition starts at 1 MiB; sector 0 is the boot record, GRUB's core gets the rest. */
const gapSectors = 2047;

/** `work` is a scratch folder; `out` appears whole or not at all. */
export const buildDisk = async (root: string, work: string, out: string): Promise<void> => {
  const early = join(work, 'early.cfg');
  const core = join(work, 'core.img');
  await writeFile(
    early,
    [
      'set root=(hd0,msdos1)',
      // `linux` in place of `linux16` would take 3 s longer on an emulated CPU.
      `linux16 /boot/vmlinuz root=LABEL=shoal-root console=tty0 console=ttyS0 quiet edd=off ${emulationOptions}`,
      'initrd16 /boot/initrd.gz',
      'boot',
      '',
    ].join('\n'),
  );
  const modules = ['biosdisk', 'part_msdos', 'ext2', 'linux16'];
  await run('grub-mkimage', [
    '-O',
    'i386-pc',
    '-c',
    early,
    '-p',
    '(hd0,msdos1)/boot/grub',
    '-o',
    core,
    ...modules,
  ]);
  if ((await stat(core)).size > gapSectors * sectorBytes)
    throw new Error('GRUB does not fit before the partition');

  const raw = join(work, 'disk.raw');
  await writeFile(raw, '');
  const disk = await open(raw, 'r+');
  await disk.truncate((gapSectors + 1) * sectorBytes + (await stat(root)).size);
  await disk.close();
  await run('sh', ['-c', 'printf "label: dos\\n2048,,83,*\\n" | sfdisk -q "$0"', raw]);
  await run('dd', [`if=${root}`, `of=${raw}`, 'bs=1M', 'seek=1', 'conv=notrunc,sparse', 'status=none']);
  const again = await open(raw, 'r+');
  const boot = await readFile('/usr/lib/grub/i386-pc/boot.img');
  // 440 bytes of boot code; what follows is the partition table.
  await again.write(boot, 0, 440, 0);
  const coreBytes = await readFile(core);
  await again.write(coreBytes, 0, coreBytes.length, sectorBytes);
  await again.close();

  const packed = join(work, 'guest.qcow2');
  await run('qemu-img', ['convert', '-O', 'qcow2', '-c', '-o', 'compression_type=zstd', raw, packed]);
  await rename(packed, out);
};
