/** The `--wait [seconds]` option. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Command, InvalidArgumentError, Option, type ParseOptionsResult } from 'commander';
import { hasCode, ShoalError } from '../../proto/error.ts';
import { say } from '../output.ts';

const pollMs = 500;

/** Seconds, or true for no limit. */
export type Wait = number | true;

export const waitOption = (until: string): Option =>
  new Option('--wait [seconds]', `wait until ${until}; fail after this many seconds`).argParser((text) => {
    if (text === '') return true;
    if (!/^\d+$/.test(text)) throw new InvalidArgumentError('Give a whole number of seconds.');
    return Number(text);
  });

/** Commander would take `web` in `server stop --wait web` for the seconds. */
export class WaitingCommand extends Command {
  override createCommand(name?: string): Command {
    return new WaitingCommand(name);
  }

  override parseOptions(args: string[]): ParseOptionsResult {
    const takesSeconds = this.options.some(({ long, optional }) => long === '--wait' && optional);
    const hasNone = (arg: string, at: number): boolean =>
      arg === '--wait' && !/^\d+$/.test(args[at + 1] ?? '');
    return super.parseOptions(args.map((arg, at) => (takesSeconds && hasNone(arg, at) ? '--wait=' : arg)));
  }
}

/**
 * Polls until `pending` returns undefined instead of a reason, and prints each new reason. An agent that is still
 * starting is waited for too. Throws TIMEOUT.
 */
export const waitUntil = async (wait: Wait, pending: () => Promise<string | undefined>): Promise<void> => {
  const endMs = wait === true ? Number.POSITIVE_INFINITY : performance.now() + wait * 1_000;
  for (let printed = ''; ; await sleep(pollMs)) {
    const reason = await pending().catch((error: unknown) => {
      if (hasCode(error, 'UNREACHABLE')) return error.message;
      throw error;
    });
    if (reason === undefined) return;
    if (performance.now() >= endMs) throw new ShoalError('TIMEOUT', `Gave up after ${wait} s: ${reason}`);
    if (reason !== printed) say(`Waiting: ${reason}`);
    printed = reason;
  }
};
