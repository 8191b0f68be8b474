/** systemd starts services without waiting for `nofail` mounts. A disk that is merely late must not count as failed. */
import { minuteMs, secondMs } from '../../../proto/units.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { type DirectoryKind, isUnmounted } from './data-directory.ts';

const pollMs = 250;

/** After a boot, as long as systemd waits for a device. Later the wait is short, because running guests need the agent. */
export const mountWaitMsAt = (uptimeMs: number): number => (uptimeMs < 10 * minuteMs ? 90 : 10) * secondMs;

/** Resolves when every directory that was used before is back, or after `waitMs` in all. */
export const waitForMounts = async (
  { clock, log, timers }: Pick<Runtime, 'clock' | 'log' | 'timers'>,
  directories: readonly string[],
  known: ReadonlyMap<string, DirectoryKind>,
  waitMs: number,
): Promise<void> => {
  const endMs = clock.monotonicMs() + waitMs;
  for (const directory of directories) {
    const mustWait = async (): Promise<boolean> =>
      clock.monotonicMs() < endMs && isUnmounted(directory, known.get(directory));
    if (await mustWait()) log.warn('waiting for a chunk disk to be mounted', { directory, waitMs });
    while (await mustWait()) await timers.sleep(pollMs);
  }
};
