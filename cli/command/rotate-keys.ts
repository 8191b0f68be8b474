/** shoal admin rotate-keys. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import { hasCode, ShoalError } from '../../proto/error.ts';
import type { ShownTarget } from '../../proto/rest/cluster/backup-target.ts';
import { type KeyStatus, overlapSecondsMax } from '../../proto/rest/cluster/keys.ts';
import { connectLocal } from '../operator.ts';
import { printOne, say } from '../output.ts';
import { parseSeconds } from './invite.ts';
import { settingsOf } from './options.ts';

interface RotateOptions {
  readonly data: string;
  readonly overlap?: number;
  readonly status?: true;
  readonly endOverlap?: true;
}

const parseOverlap = (text: string): number => {
  const seconds = /^0[smhd]?$/.test(text) ? 0 : parseSeconds(text);
  if (seconds <= overlapSecondsMax) return seconds;
  throw new InvalidArgumentError('An overlap lasts at most 90 days.');
};

const timeOf = (ms: number | null): string => (ms === null ? 'never' : new Date(ms).toISOString());

const summaryOf = (keys: KeyStatus): Record<string, unknown> => {
  const hostsThatAre = (state: string): string =>
    keys.hosts.flatMap((host) => (host.keys === state ? [host.name] : [])).join(', ');
  const [behind, down] = [hostsThatAre('behind'), hostsThatAre('down')];
  const end = timeOf(keys.overlapEndsAtMs);
  const isAccepted = keys.state !== 'settled' && (keys.overlapEndsAtMs ?? 0) > Date.now();
  return {
    state: keys.state,
    generation: keys.generation,
    rotated:
      keys.generation > 0 && keys.rotatedAtMs === null ? 'before the restore' : timeOf(keys.rotatedAtMs),
    ...(keys.overlapEndsAtMs !== null && {
      'old keys': isAccepted ? `accepted until ${end}` : `refused since ${end}`,
    }),
    'hosts up to date': hostsThatAre('current'),
    ...(behind && { 'hosts behind': behind }),
    ...(down && { 'hosts down': down }),
  };
};

const adviceOf = (keys: KeyStatus, hasRotated: boolean): string[] =>
  [
    keys.state === 'overlap' &&
      'Give your clients the new ca.pem before the overlap ends. To end it now: shoal admin rotate-keys --end-overlap',
    keys.hosts.some((host) => host.keys === 'behind') &&
      'A host that is behind may still accept the old keys. "shoal health" says why it is.',
    keys.removedSince.length > 0 &&
      `Removed since these keys were made, and may know them: ${keys.removedSince.join(', ')}.`,
    hasRotated &&
      'Every host listed gets the new keys, one that is down as soon as it returns. If one of them was compromised, ' +
        'remove it and rotate again.\nPasswords, S3 keys, secret settings and the recovery keys of backups have not ' +
        'changed. Whoever has a recovery key can read the new keys in the next backup. See docs/operate/keys.md.',
  ].filter((line) => line !== false);

const stoppedBackupsOf = (targets: readonly ShownTarget[]): string[] =>
  targets.flatMap(({ name, exposedTo }) =>
    exposedTo
      ? `Warning: backups to "${name}" have stopped, because removed hosts (${exposedTo.join(', ')}) know its recovery key and could read the new keys there.\n` +
        `Replace the target, or if they are no risk, run: shoal backup target set ${name} --resume`
      : [],
  );

const explainOldAgent = (cause: unknown): never => {
  if (!hasCode(cause, 'NOT_FOUND')) throw cause;
  throw new ShoalError(
    'CONFLICT',
    'Cannot rotate keys: the agent on this host is of an earlier release. Upgrade every host first',
    { cause },
  );
};

const explainLostAnswer = (cause: unknown): never => {
  if (!(cause instanceof ShoalError) || !hasCode(cause, 'UNREACHABLE', 'TIMEOUT')) throw cause;
  const advice =
    'If the rotation had begun, the other hosts finish it. Run "shoal admin rotate-keys --status" on one of them';
  throw new ShoalError(cause.code, `${cause.message}. ${advice}`, { cause });
};

const rotateKeys = async (options: RotateOptions, command: Command): Promise<void> => {
  const { format } = settingsOf(command);
  const operator = await connectLocal(options.data);
  const body = options.overlap === undefined ? {} : { overlapSeconds: options.overlap };
  const answer = options.status
    ? operator.call('GET /admin/keys')
    : options.endOverlap
      ? operator.call('DELETE /admin/keys/overlap')
      : operator.call('POST /admin/keys', { body }).catch(explainLostAnswer);
  const { keys } = await answer.catch(explainOldAgent);
  printOne(format, format === 'json' ? keys : summaryOf(keys));
  for (const line of adviceOf(keys, !options.status && !options.endOverlap)) say(line);
  // The rotation has succeeded whether or not this does, and health says the same.
  const { targets } = await operator.call('GET /backup/targets').catch(() => ({ targets: [] }));
  for (const line of stoppedBackupsOf(targets)) say(line);
};

export const rotateKeysCommand = (command: Command): void =>
  void command
    .option(
      '--overlap <duration>',
      'how long clients may rely on the old CA, tokens and sessions, such as 0, 12h or 7d (default: 2d)',
      parseOverlap,
    )
    .addOption(
      new Option('--end-overlap', 'refuse the old keys from now on, and rotate nothing').conflicts('overlap'),
    )
    .addOption(
      new Option('--status', 'show the state, and rotate nothing').conflicts(['overlap', 'endOverlap']),
    )
    .option('--output <format>', 'table or json')
    .action(rotateKeys);
