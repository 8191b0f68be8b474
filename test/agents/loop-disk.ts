/** A file system on a loop device whose power can be cut: it then loses what was not synced. Needs root and xfsprogs. */
import { execFile, spawnSync } from 'node:child_process';
import {
  closeSync,
  existsSync,
  fstatSync,
  openSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { mkdir, rmdir, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { lacking } from '../skip.ts';
import { until } from '../until.ts';
import { afterExit } from './processes.ts';

const run = promisify(execFile);

const fileSystems = {
  // Without a long commit interval, ext4's own timer would cover for a missing fsync.
  ext4: { format: ['-m', '0'], mount: 'loop,commit=300,noinit_itable' },
  xfs: { format: [], mount: 'loop' },
  // Its power cannot be cut: it has no shutdown ioctl.
  btrfs: { format: [], mount: 'loop' },
};
export type FileSystem = keyof typeof fileSystems;

export const loopDisksMissing = (): string | undefined =>
  process.getuid?.() === 0 && existsSync('/dev/loop-control')
    ? lacking('e2fsprogs', 'xfsprogs')
    : 'power cuts need root and loop devices';

/** Mounts a new file system at `path`. Its sparse image is `path.img`, and stays after `unmount`. */
export const openLoopDisk = async (path: string, kind: FileSystem, bytes: number) => {
  const image = `${path}.img`;
  const canary = join(path, 'unsynced');
  const findDevice = async (): Promise<string> =>
    (await run('losetup', ['--noheadings', '--output', 'NAME', '--associated', image])).stdout.trim();

  const mount = async (): Promise<void> => {
    await mkdir(path, { recursive: true });
    await run('mount', ['-t', kind, '-o', fileSystems[kind].mount, image, path]);
  };
  const unmount = async (): Promise<void> => {
    if (!(await findDevice())) return;
    await run('umount', ['--lazy', path]);
    // Mount namespaces that were created meanwhile have a copy of the mount. Removing the mount point detaches those.
    await rmdir(path);
    await until(`${image} is released`, async () => !(await findDevice()));
  };

  /** xfs_io gets the descriptor that was checked, and no path, so it cannot reach the file system below the mount. */
  const shutDown = (device: string): void => {
    const folder = openSync(path, 'r');
    try {
      if (!device || fstatSync(folder).dev !== statSync(device).rdev)
        throw new Error(`Cannot cut the power of ${path}: it is not a mount of ${image}`);
      writeFileSync(canary, 'lost');
      // Without -f the log is not flushed. ext4 takes the same ioctl.
      const { status, stderr, error } = spawnSync(
        'xfs_io',
        ['-x', '-r', '-c', 'shutdown', '/proc/self/fd/3'],
        {
          stdio: ['ignore', 'ignore', 'pipe', folder],
        },
      );
      if (status !== 0) throw new Error(`Cannot shut ${path} down: ${error ?? stderr}`);
    } finally {
      closeSync(folder);
    }
  };

  await writeFile(image, '', { flag: 'wx' });
  await truncate(image, bytes);
  await run(`mkfs.${kind}`, ['-q', ...fileSystems[kind].format, image]);
  await mount();
  const cancel = afterExit('umount --lazy "$1"', path);
  return {
    unmount: () => unmount().then(cancel),
    /** `release` must close every open file. Resolves when the disk is mounted again and has lost an unsynced file. */
    async cutPower(release = async (): Promise<void> => {}): Promise<void> {
      shutDown(await findDevice());
      await release();
      await unmount();
      await mount();
      if (readFileSync(canary, { encoding: 'utf8', flag: 'a+' }) === 'lost')
        throw new Error(`The power cut of ${path} has kept unsynced data. Did another process run sync?`);
      rmSync(canary);
    },
  };
};
