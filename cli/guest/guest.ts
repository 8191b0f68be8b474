/**
 * The guest that tests and the quick start boot: Debian's cloud kernel, busybox, dropbear, QEMU's guest agent and a small
 * metadata client in an image of some 25 MB. It takes host name, keys and user data from its config drive
 * and says so on the serial console:
 *
 *   shoal-guest: metadata from config drive, instance UUID
 *   shoal-guest: key ssh-ed25519 AAAA… comment
 *   shoal-guest: ready 4.71s NAME
 *   shoal-guest: user-data exit 0
 */
import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import { cache, cachedImage } from './cache.ts';
import { buildDisk } from './disk.ts';
import { guestKernel } from './kernel.ts';
import { unpacked } from './packages.ts';
import { addGuestAgent, buildInitrd, buildRoot, packRoot } from './tree.ts';

/** The image's path. Builds it when the cache has none of this recipe; throws an error that names what is missing. */
export const guestImage = (tell: (line: string) => void = () => undefined): Promise<string> =>
  cachedImage([], tell, async (work, image) => {
    const packages = join(cache, 'packages');
    tell('fetching the kernel, busybox and the guest agent');
    const kernel = await guestKernel();
    const busybox = await unpacked(packages, 'busybox');
    tell(`building with kernel ${kernel.version}`);
    const root = join(work, 'root');
    await buildRoot(kernel, busybox, root);
    await addGuestAgent(await unpacked(packages, 'qemu-guest-agent'), root);
    await copyFile(kernel.image, join(root, 'boot/vmlinuz'));
    await buildInitrd(kernel, join(work, 'initrd'), join(root, 'boot/initrd.gz'));
    await buildDisk(await packRoot(root), work, image);
  });
