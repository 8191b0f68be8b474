/** The images in /boot, and the files that put `unlock.sh` into them. */
import { hash } from 'node:crypto';
import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '../../../base/command.ts';
import { bootScript } from './clevis.ts';
import { textOf } from './survey.ts';

/** The units name this too. */
export const installedScript = '/etc/shoal/unlock.sh';
export const hookFile = '/etc/initramfs-tools/hooks/shoal';

const stub = (script: string, command: string): string =>
  `#!/bin/sh\n[ "$1" != prereqs ] && [ -f ${script} ] || exit 0\n${command}\n`;

export const initramfsFiles = {
  '/etc/initramfs-tools/scripts/init-premount/shoal': stub(
    '/shoal/unlock.sh',
    '/shoal/setsid bash /shoal/unlock.sh early &',
  ),
  '/etc/initramfs-tools/scripts/local-bottom/shoal': stub('/shoal/unlock.sh', 'bash /shoal/unlock.sh leave'),
  [hookFile]: stub(installedScript, `bash ${installedScript} hook`),
};

/** Undefined if the image cannot be listed. An error would also stop the rebuild that repairs it. */
export const imageHasScript = async (path: string): Promise<boolean | undefined> => {
  const needed = [
    `shoal/${hash('sha256', await textOf(bootScript))}`,
    'init-premount/shoal',
    'cryptsetup/askpass',
  ];
  return run(['lsinitramfs', path]).then(
    (names) => needed.every((file) => names.includes(file)),
    () => undefined,
  );
};

/** The boot loader may start any kernel: a pinned one, or the one before after a failed boot. */
export const bootableImages = (names: readonly string[]): string[] => {
  const images = names.filter(
    (name) => /^initrd\.img-/.test(name) && !/\.(new|bak|dpkg-\w+|old-dkms)$/.test(name),
  );
  const paired = images.filter((name) =>
    ['vmlinuz', 'vmlinux'].some((kernel) => names.includes(name.replace('initrd.img', kernel))),
  );
  return (paired.length > 0 ? paired : images).sort();
};

/** The function resolves with the images that lack the present script. It lists each only once. */
export const watchImages = (boot = '/boot', hasScript = imageHasScript): (() => Promise<string[]>) => {
  const listed = new Map<string, { readonly mtimeMs: number; readonly isGood: boolean }>();
  return async () => {
    const images = bootableImages(await readdir(boot));
    if (images.length === 0) return [join(boot, 'initrd.img-*')];
    const lacking: string[] = [];
    for (const path of images.map((name) => join(boot, name))) {
      const { mtimeMs } = await stat(path);
      const known = listed.get(path);
      const isGood = known?.mtimeMs === mtimeMs ? known.isGood : await hasScript(path);
      if (isGood !== undefined) listed.set(path, { mtimeMs, isGood });
      if (!isGood) lacking.push(path);
    }
    return lacking;
  };
};
