/** A temporary folder in memory for the quick files. On a disk they spend much of their time in syncs that they cannot observe. */
import { spawnSync } from 'node:child_process';
import { chmodSync, mkdtempSync, readFileSync, statfsSync } from 'node:fs';
import { GiB } from '../../proto/units.ts';

const parent = '/dev/shm';
/** The tests write far less, but agents count free space when they place servers and volumes. */
const freeBytesMin = 16 * GiB;

/** Undefined if the machine has no suitable tmpfs. The folder is removed when this process exits. */
export const makeMemoryFolder = (): string | undefined => {
  const mounts = readFileSync('/proc/mounts', 'utf8').split('\n');
  const mount = mounts.findLast((line) => line.includes(` ${parent} tmpfs `));
  if (!mount || /\b(ro|noexec)\b/.test(mount)) return undefined;
  const { bavail, bsize } = statfsSync(parent);
  if (bavail * bsize < freeBytesMin) return undefined;
  // The name is short because the paths of sockets are limited.
  const folder = mkdtempSync(`${parent}/`);
  chmodSync(folder, 0o1777);
  process.once('exit', () => spawnSync('rm', ['-rf', '--one-file-system', folder]));
  return folder;
};
