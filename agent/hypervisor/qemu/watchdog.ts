/** A small process that undoes what the agent has done to a guest, if the agent dies or stalls before it does so itself. */
import { spawn } from 'node:child_process';
import { ShoalError } from '../../../proto/error.ts';
import { secondMs } from '../../../proto/units.ts';

/** `read` fails when the time is up, and at once when the agent's end of the pipe closes. */
const script = `
for fd in /proc/$$/fd/*; do fd=\${fd##*/}; ((fd > 2)) && exec {fd}>&-; done
read -rt "$1" || { shift; exec "$@"; }`;

export interface Watchdog {
  /** It ends without running its command. */
  dismiss(): void;
}

/** `command` runs in `folder`. */
export const startWatchdog = (folder: string, afterMs: number, command: readonly string[]): Watchdog => {
  const child = spawn(
    'bash',
    ['--norc', '-c', script, 'shoal-watchdog', `${afterMs / secondMs}`, ...command],
    {
      cwd: folder,
      detached: true,
      env: { PATH: '/usr/bin:/bin' },
      stdio: ['pipe', 'ignore', 'ignore'],
    },
  );
  child.on('error', () => undefined).unref();
  if (!child.pid) throw new ShoalError('BUSY', 'Cannot start a watchdog process');
  child.stdin.on('error', () => undefined);
  return { dismiss: () => void child.stdin.end('\n') };
};
