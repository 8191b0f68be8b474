/** Each machine runs under a user id of its own, which needs no account. The owner of its `run/` folder records it. */
import { randomInt } from 'node:crypto';
import { chmod, chown, readdir, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { unlessAbsent } from '../../base/absent.ts';
import { keyedSerial } from '../../base/serial.ts';
import type { UidRange } from '../../base/unprivileged.ts';
import { machineFiles } from '../machine-folder.ts';

/** Undefined if the machine has no user of its own. */
export const machineUid = async (folder: string): Promise<number | undefined> => {
  const owner = (await stat(join(folder, machineFiles.run)).catch(unlessAbsent))?.uid;
  return owner === process.getuid?.() ? undefined : owner;
};

const drawUid = async (range: UidRange, directory: string): Promise<number> => {
  const taken = await Promise.all(
    (await readdir(directory)).map((name) => machineUid(join(directory, name))),
  );
  for (;;) {
    const uid = randomInt(range.first, range.last + 1);
    if (!taken.includes(uid)) return uid;
  }
};

const assignUid = async (range: UidRange, folder: string): Promise<number> => {
  const known = (await machineUid(folder)) ?? 0;
  const uid = known >= range.first && known <= range.last ? known : await drawUid(range, dirname(folder));
  await chown(join(folder, machineFiles.run), uid, uid);
  return uid;
};

/** A machine's disks are exported in parallel, and each asks for its user. The bound is above the number of devices. */
const waitersMax = 64;
const locks = keyedSerial('machine user', waitersMax);

/** Gives the machine a user unless it has one, and makes that user the only one who can use the named files. */
export const grantFiles = async (
  range: UidRange,
  folder: string,
  names: readonly string[],
): Promise<void> => {
  const uid = await locks.run(folder, () => assignUid(range, folder));
  await chown(folder, 0, uid);
  await chmod(folder, 0o710);
  for (const name of names) {
    await chown(join(folder, name), uid, uid);
    await chmod(join(folder, name), 0o600);
  }
};
