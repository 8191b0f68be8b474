/** Which disk a folder is on. An unmounted one leaves an empty folder behind, on the disk of its parent. */
import { statSync } from 'node:fs';
import { realpath, stat } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';

/** Of the file system below `path`. */
export const deviceOf = async (path: string): Promise<number> => (await stat(path)).dev;

/** False also where there is nothing. */
export const isMountPoint = async (path: string): Promise<boolean> => {
  try {
    const real = await realpath(path);
    return (await deviceOf(real)) !== (await deviceOf(dirname(real)));
  } catch {
    return false;
  }
};

/** Equal for all names of one folder, through links and bind mounts, also if the folder has yet to be made. */
export const identityOf = (path: string): string => {
  const whole = resolve(path);
  try {
    const { dev, ino } = statSync(whole, { bigint: true });
    return `${dev}:${ino}`;
  } catch {
    return dirname(whole) === whole ? whole : join(identityOf(dirname(whole)), basename(whole));
  }
};
