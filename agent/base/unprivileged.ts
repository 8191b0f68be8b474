/** Running programs under a user id that has no account and owns nothing else. */
import { execFile } from 'node:child_process';
import { secondMs } from '../../proto/units.ts';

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

const probeTimeoutMs = 60 * secondMs;

/** A command prefix that drops all privileges for good. */
export const runAs = (uid: number, groups: readonly number[] = []): string[] => [
  ...['setpriv', `--reuid=${uid}`, `--regid=${uid}`, '--no-new-privs', '--inh-caps=-all'],
  groups.length > 0 ? `--groups=${groups.join(',')}` : '--clear-groups',
];

const enterScript = `
for fd in /proc/$$/fd/*; do fd=\${fd##*/}; if ((fd > 2)); then exec {fd}>&-; fi; done
echo $1 2> /dev/null > /proc/$$/oom_score_adj; shift; exec "$@"`;

/** A command prefix that closes the descriptors which native modules leak, such as the database's, and sets the OOM score. */
export const enterCleanly = (oomScore: number): string[] => [
  ...['bash', '--norc', '-c', enterScript, 'shoal-tool'],
  String(oomScore),
];

/** Can this process run a program behind the command prefix? */
export const canRunWith = (prefix: readonly string[]): Promise<boolean> =>
  new Promise((resolve) => {
    execFile('env', [...prefix, 'true'], { timeout: probeTimeoutMs }, (error) => resolve(!error));
  });

/** Undefined if this process cannot switch users. */
export const probeUidRange = async (): Promise<UidRange | undefined> => {
  for (const range of uidRanges) if (await canRunWith(runAs(range.last))) return range;
  return undefined;
};
