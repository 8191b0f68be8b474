/** shoal backup list, shoal backup verify. */

import type { Command } from 'commander';
import { retries } from '../../proto/client/retries.ts';
import { pollUntil } from '../../proto/client/wait.ts';
import { requireComplete, resultLines, resultOf } from '../../proto/copy-result.ts';
import { ShoalError } from '../../proto/error.ts';
import type { Verification } from '../../proto/rest/cluster/backup-target.ts';
import type { Operator } from '../admin-socket.ts';
import { bytes, printList, printOne, say } from '../output.ts';
import { progressLine } from '../progress.ts';
import { online, settingsOf } from './options.ts';

const pollMs = 300;
/** The command waits this long without a quorum. */
const retrySeconds = 60;

export const targetNames = async (operator: Operator, only: string | undefined): Promise<string[]> =>
  only === undefined ? (await operator.call('GET /backup/targets')).targets.map(({ name }) => name) : [only];

/** Shows what the other targets have when one fails, and then fails. */
const list = async (options: { target?: string }, command: Command): Promise<void> => {
  const { operator, format } = settingsOf(command);
  const failures: unknown[] = [];
  const backupsAt = async (target: string) => {
    const { backups, unreadable } = await operator.call('GET /backup/targets/:target/backups', { target });
    for (const { id, error } of unreadable) say(`Warning: backup ${id} cannot be read. ${error}.`);
    return backups.map((backup) => ({ ...backup, target }));
  };
  const names = await targetNames(operator, options.target);
  const lists = names.map((name) =>
    backupsAt(name).catch((thrown) => {
      failures.push(thrown);
      return [];
    }),
  );
  const rows = (await Promise.all(lists)).flat();
  if (rows.length > 0 || failures.length === 0)
    printList(format, rows, [
      { title: 'ID', value: (row) => row.id },
      { title: 'TARGET', value: (row) => row.target },
      {
        title: 'CLUSTER',
        value: (row) => (row.isOwn ? 'this one' : `${row.clusterName} (${row.clusterId.slice(0, 8)})`),
      },
      { title: 'STARTED', value: (row) => new Date(row.startedAtMs).toISOString() },
      {
        title: 'SIZE',
        value: (row) => (row.totalBytes === null ? null : bytes(row.totalBytes)),
        right: true,
      },
      { title: 'SENT', value: (row) => (row.sentBytes === null ? null : bytes(row.sentBytes)), right: true },
      {
        title: 'STATE',
        value: (row) =>
          `${row.state}${row.warnings.length > 0 ? ', incomplete' : ''}${row.isPinned ? ', pinned' : ''}${row.isDrill ? ', drill' : ''}`,
      },
    ]);
  if (failures.length > 0) throw failures[0];
};

const follow = async (operator: Operator, first: Verification): Promise<Verification> => {
  using progress = progressLine(`Verifying backup ${first.backupId}`);
  const retry = retries({ retrySeconds });
  const look = async (): Promise<Verification | false> => {
    const asked = operator.call('GET /backup/targets/:target/verification', { target: first.target });
    const current = (await asked.catch(retry.after))?.verification;
    if (!current) return false;
    retry.progressed();
    if (current.backupId !== first.backupId)
      throw new ShoalError(
        'CONFLICT',
        'Another verification has begun. "shoal backup list" shows the result of this one',
      );
    progress.show(
      current.readBytes,
      current.totalBytes ? Math.max(current.totalBytes, current.readBytes) : undefined,
    );
    return current.state !== 'running' && current;
  };
  return await pollUntil(look, { everyMs: pollMs });
};

const verify = async (
  backupId: string | undefined,
  options: { target?: string },
  command: Command,
): Promise<void> => {
  const { operator, format } = settingsOf(command);
  const names = await targetNames(operator, options.target);
  const [target] = names;
  if (target === undefined)
    throw new ShoalError('NOT_FOUND', 'There is no backup target. Add one with "shoal backup target add"');
  if (names.length > 1)
    throw new ShoalError('BAD_REQUEST', `Choose one of ${names.join(', ')} with --target`);
  const body = backupId === undefined ? {} : { backupId };
  const started = await operator.call('POST /backup/targets/:target/verification', { target, body });
  const result = await follow(operator, started.verification);
  if (format === 'json') printOne(format, result);
  const what = `${result.backupId} at the target "${target}"`;
  if (result.state === 'failed')
    throw new ShoalError('UNREACHABLE', `Cannot verify backup ${what}. ${result.errors[0]}`);
  if (result.state === 'damaged') {
    for (const error of result.errors) say(`${error}.`);
    const count = result.damagedObjects === 1 ? '1 object is' : `${result.damagedObjects} objects are`;
    throw new ShoalError(
      'DAMAGED',
      `Backup ${what} is damaged: ${count} lost. Make a new one with "shoal backup run"`,
    );
  }
  if (format !== 'json') process.stdout.write(`Backup ${what} is intact. Read ${bytes(result.readBytes)}.\n`);
  const found = result.result ?? resultOf([]);
  for (const line of resultLines(found)) say(line);
  requireComplete(
    found,
    `Backup ${what} is incomplete. Remove the cause, and make a new one with "shoal backup run"`,
  );
};

export const backupVerifyCommands = (backup: Command): void => {
  online(backup.command('list').description('list the backups at the targets'))
    .option('--target <name>', 'only those of this target')
    .action(list);
  online(
    backup.command('verify [backup]').description('read a backup back and check it (default: the newest)'),
  )
    .option('--target <name>', 'needed if there are several targets')
    .action(verify);
};
