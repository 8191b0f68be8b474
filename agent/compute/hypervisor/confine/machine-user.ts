/** Each machine runs under a user id of its own, which needs no account. The owner of its `run/` folder records it. */
import { randomInt } from 'node:crypto';
import { chmod, chown, readdir, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { programTimeoutMs } from '../limits.ts';
import { machineFiles } from '../machine-folder.ts';
import { runProgram } from '../program.ts';

export interface UidRange {
  readonly first: number;
  readonly last: number;
}

/**
 * The first range lies above those of accounts and containers, and is so large that agents which share a kernel can
 * draw from it at random. The second is for an agent in a container that maps only 65,536 ids.
 */
const uidRanges: readonly UidRange[] = [
  { first: 0x7000_0000, last: 0x7ffd_ffff },
  { first: 40_000, last: 59_999 },
];

/** A command prefix that drops all privileges for good. */
export const runAs = (uid: number, groups: readonly number[] = []): string[] => [
  ...['setpriv', `--reuid=${uid}`, `--regid=${uid}`, '--no-new-privs', '--inh-caps=-all'],
  groups.length > 0 ? `--groups=${groups.join(',')}` : '--clear-groups',
];

/** Undefined if this process cannot switch users. */
export const probeUidRange = async (): Promise<UidRange | undefined> => {
  for (const range of uidRanges) {
    const { status } = await runProgram('env', [...runAs(range.last), 'true'], {
      timeoutMs: programTimeoutMs,
    });
    if (status === 0) return range;
  }
  return undefined;
};

/** Undefined if the machine has no user of its own. */
export const machineUid = async (folder: string): Promise<number | undefined> => {
  const owner = (await stat(join(folder, machineFiles.run)).catch(() => undefined))?.uid;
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

/** Gives the machine a user unless it has one, and makes that user the only one who can use the named files. */
export const grantFiles = async (
  range: UidRange,
  folder: string,
  names: readonly string[],
): Promise<void> => {
  const known = (await machineUid(folder)) ?? 0;
  const uid = known >= range.first && known <= range.last ? known : await drawUid(range, dirname(folder));
  await chown(join(folder, machineFiles.run), uid, uid);
  await chown(folder, 0, uid);
  await chmod(folder, 0o710);
  for (const name of names) {
    await chown(join(folder, name), uid, uid);
    await chmod(join(folder, name), 0o600);
  }
};
