/** The client's side of a purge, for the `shoal` command and the panel: asks for passes until one of them ends it. */
import { ShoalError } from './error.ts';
import type { KindCount, PurgePass } from './rest/cluster/project.ts';
import { minuteMs, secondMs } from './units.ts';

/** Longer than it takes to find a host dead, after which its servers are deleted without it. */
const stalledMsMax = 3 * minuteMs;

export const countText = ({ kind, count }: KindCount): string => `${count} ${kind}${count === 1 ? '' : 's'}`;
export const countsText = (counts: readonly KindCount[]): string => counts.map(countText).join(', ');

interface PurgeClient {
  pass(): Promise<PurgePass>;
  /** May another try succeed, as after the death of a host? */
  isTransient(error: unknown): boolean;
  onProgress(remaining: readonly KindCount[]): void;
  nowMs(): number;
  sleep(ms: number): Promise<unknown>;
}

const incomplete = ({ remaining, failures }: PurgePass): string =>
  [
    `The purge is incomplete${remaining.length > 0 ? `: ${countsText(remaining)} left` : ''}.`,
    ...failures,
  ].join('\n');

/** Throws CONFLICT if something cannot be deleted, TIMEOUT if nothing moves, and what `pass` throws. It can then be run again. */
export const runPurge = async (client: PurgeClient): Promise<void> => {
  for (let movedAtMs = client.nowMs(); ; ) {
    const isStalled = (): boolean => client.nowMs() - movedAtMs > stalledMsMax;
    const pass = await client.pass().catch((error: unknown) => {
      if (!client.isTransient(error) || isStalled()) throw error;
    });
    if (pass?.isDone) return;
    if (pass) client.onProgress(pass.remaining);
    if (pass?.hasProgressed) movedAtMs = client.nowMs();
    else if (pass && !pass.isWaiting) throw new ShoalError('CONFLICT', incomplete(pass));
    else if (pass && isStalled()) throw new ShoalError('TIMEOUT', incomplete(pass));
    else await client.sleep(secondMs);
  }
};
