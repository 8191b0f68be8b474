/**
 * A Debian guest for Secure Boot and the TPM: Debian's signed shim, GRUB and kernel, and a RAM disk with tpm2-tools. It
 * never writes to its disk. If its TPM holds no secret, it draws one and seals it to PCR 7, which measures the Secure
 * Boot keys and the certificates that verified the boot. It says on the serial console:
 *
 *   secure-guest: Secure boot enabled
 *   secure-guest: sealed SECRET.           or   secure-guest: unsealed SECRET.
 */

import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { mkdir, mkdtemp, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { cache } from '../../cli/guest/cache.ts';
import { emulationOptions } from '../../cli/guest/disk.ts';
import { guestKernel } from '../../cli/guest/kernel.ts';
import { unpacked } from '../../cli/guest/packages.ts';
import { run } from '../../cli/guest/run.ts';
import { lacking } from '../skip.ts';

export const secureGuestMissing = () =>
  lacking('qemu-system-x86', 'ovmf', 'swtpm', 'tpm2-tools', 'mtools', 'busybox-static', 'cpio', 'fdisk');

const init = `#!/bin/busybox sh
/bin/busybox --install -s /bin
mount -t devtmpfs dev /dev; mount -t proc proc /proc; mount -t sysfs sys /sys
export TPM2TOOLS_TCTI=device:/dev/tpmrm0
echo "secure-guest: $(dmesg | grep -o 'Secure boot [a-z]*abled' | head -1)"
unseal() { tpm2 unseal -c 0x81000010 -p pcr:sha256:7; }
seal() {
  tpm2 createprimary -Q -G ecc -c primary && tpm2 createpolicy -Q --policy-pcr -l sha256:7 -L policy &&
    printf "$1" | tpm2 create -Q -C primary -L policy -a 'fixedtpm|fixedparent|noda' -i- -c sealed &&
    tpm2 evictcontrol -Q -c sealed 0x81000010
}
if tpm2 getcap handles-persistent | grep -q 0x81000010; then echo "secure-guest: unsealed $(unseal)."
else secret=$(cat /proc/sys/kernel/random/uuid); seal $secret && echo "secure-guest: sealed $secret."; fi
PS1='secure # ' exec sh
`;

const grubConfig = `linux /vmlinuz console=ttyS0 quiet ${emulationOptions}
initrd /initrd
boot
`;

/** $1 is the shim, $2 GRUB and $3 the kernel. The signed GRUB reads its commands from /EFI/debian. */
const script = `
tcti=/usr/lib/x86_64-linux-gnu/libtss2-tcti-device.so.0
mkdir -p root/bin root/dev root/proc root/sys
cp /bin/busybox "$(command -v tpm2)" root/bin; cp init root
cp -L --parents $tcti $(ldd root/bin/tpm2 $tcti | grep -o '/[^ :]* (' | tr -d '(' | sort -u) root
(cd root; find . | cpio -o -H newc -R 0:0 --quiet) > initrd
truncate -s 96M disk; echo '2048,,ef' | sfdisk -q disk
mformat -i disk@@1M -T $((95 * 2048)) ::
mmd -i disk@@1M ::EFI ::EFI/BOOT ::EFI/debian
put() { mcopy -i disk@@1M "$1" "::$2"; }
put "$1" EFI/BOOT/BOOTX64.EFI; put "$2" EFI/BOOT/grubx64.efi; put grub.cfg EFI/debian/grub.cfg
put "$3" vmlinuz; put initrd initrd
qemu-img convert -O qcow2 -c -o compression_type=zstd disk image`;

/** Resolves with the image's path. `unsigned` has the same shim without Microsoft's signature. */
export const secureGuestImage = async (loader: 'signed' | 'unsigned' = 'signed') => {
  const recipe = createHash('sha256')
    .update(readFileSync(import.meta.filename))
    .update(emulationOptions)
    .digest('hex')
    .slice(0, 16);
  const image = join(cache, `${recipe}-${loader}.qcow2`);
  if (existsSync(image)) return image;
  const fetch = (name) => unpacked(join(cache, 'packages'), name);
  const shim = join(
    await fetch(`shim-${loader}`),
    'usr/lib/shim',
    loader === 'signed' ? 'shimx64.efi.signed' : 'shimx64.efi',
  );
  const grub = join(
    await fetch('grub-efi-amd64-signed'),
    'usr/lib/grub/x86_64-efi-signed/grubx64.efi.signed',
  );
  const { image: kernel } = await guestKernel();
  await mkdir(cache, { recursive: true });
  const work = await mkdtemp(join(cache, 'work-'));
  try {
    await writeFile(join(work, 'init'), init, { mode: 0o755 });
    await writeFile(join(work, 'grub.cfg'), grubConfig);
    await run('sh', ['-ec', script, 'sh', shim, grub, kernel], { cwd: work });
    await rename(join(work, 'image'), image);
  } finally {
    await rm(work, { recursive: true, force: true });
  }
  return image;
};
