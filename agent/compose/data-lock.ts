/**
 * One agent a data directory. The lock is a file with the holder's pid; a holder that is gone (kill -9, power cut)
 * or whose pid is another program's by now does not count; how many ended so in a row is in the file as well.
 */
import { closeSync, openSync, readFileSync, rmSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { ShoalError } from '../../proto/error.ts';
import { ifPresent } from '../base/absent.ts';
import { startTicksOf } from '../base/processes.ts';

const take = (file: string, uncleanEnds: number): boolean => {
  try {
    const handle = openSync(file, 'wx', 0o600);
    writeSync(handle, `${process.pid} ${startTicksOf(process.pid) ?? ''} ${uncleanEnds}`);
    closeSync(handle);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false;
    throw error;
  }
};

/** The pid of the agent that runs in this directory, if one does. */
export const lockHolder = (directory: string): number | undefined => {
  const file = join(directory, 'agent.lock');
  const [pid, start] = ifPresent(() => readFileSync(file, 'utf8').split(' ')) ?? [];
  return start && startTicksOf(Number(pid)) === start ? Number(pid) : undefined;
};

export interface DataLock {
  /** Agents before this one, in a row, that were killed or crashed. */
  readonly uncleanEnds: number;
  release(): void;
}

/** Throws CONFLICT while another agent holds it. */
export const lockData = (directory: string): DataLock => {
  const file = join(directory, 'agent.lock');
  let uncleanEnds = 0;
  if (!take(file, uncleanEnds)) {
    const pid = lockHolder(directory);
    if (pid !== undefined && pid !== process.pid)
      throw new ShoalError('CONFLICT', `Cannot run an agent in ${directory}: it is in use by process ${pid}`);
    const [, , ends] = readFileSync(file, 'utf8').split(' ');
    rmSync(file, { force: true });
    uncleanEnds = 1 + (Number(ends) || 0);
    if (!take(file, uncleanEnds))
      throw new ShoalError(
        'CONFLICT',
        `Cannot run an agent in ${directory}: another agent is starting there`,
      );
  }
  return { uncleanEnds, release: () => rmSync(file, { force: true }) };
};
