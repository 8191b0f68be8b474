/** shoal backup prune|pin|unpin. */

import type { Command } from 'commander';
import { pollUntil } from '../../proto/client/wait.ts';
import { hasCode, ShoalError } from '../../proto/error.ts';
import type { ShownPrune } from '../../proto/rest/cluster/backup-run.ts';
import type { Operator } from '../admin-socket.ts';
import { askFirst, withYes } from '../confirm.ts';
import { repeatable } from '../option-values.ts';
import { bytes, printList, say } from '../output.ts';
import { targetNames } from './backup-verify.ts';
import { online, settingsOf } from './options.ts';

const follow = (operator: Operator, target: string): Promise<ShownPrune & { target: string }> =>
  pollUntil(async () => {
    const shown = (await operator.call('GET /backup-runs')).targets.find(
      (each) => each.target === target,
    )?.prune;
    if (!shown) throw new ShoalError('ABORTED', `The backup target "${target}" was removed`);
    return shown.endedAtMs !== null && { target, ...shown };
  });

const prune = async (
  target: string | undefined,
  { forget = [] }: { forget?: string[] },
  command: Command,
): Promise<void> => {
  const { operator, format } = settingsOf(command);
  const body = { ...(target !== undefined && { target }), forgetIds: forget };
  if (forget.length > 0) await askFirst(command, 'cluster.pruneBackups', `Give up ${forget.join(', ')}?`);
  const { runs } = await operator.call('POST /backup-runs/prune', { body });
  const ended = await Promise.all(runs.map((run) => follow(operator, run.target)));
  printList(format, ended, [
    { title: 'TARGET', value: (row) => row.target },
    { title: 'BACKUPS REMOVED', value: (row) => row.removedBackups, right: true },
    { title: 'OBJECTS REMOVED', value: (row) => row.removedObjects, right: true },
    { title: 'FREED', value: (row) => bytes(row.freedBytes), right: true },
  ]);
  const notes = ended.flatMap((row) => row.notes.map((note) => `${row.target}: ${note}`));
  if (notes.length > 0) throw new ShoalError('ABORTED', notes.join('\n'));
};

/** Asks one target after the other, because an id belongs to only one. */
const setPinned =
  (isPinned: boolean) =>
  async (backup: string, options: { target?: string }, command: Command): Promise<void> => {
    const { operator } = settingsOf(command);
    let failure: unknown;
    for (const target of await targetNames(operator, options.target))
      try {
        await operator.call('PATCH /backup/targets/:target/backups/:backup', {
          target,
          backup,
          body: { isPinned },
        });
        return say(
          `Backup ${backup} ${isPinned ? 'stays until it is unpinned' : 'expires by the retention'}.`,
        );
      } catch (thrown) {
        if (options.target !== undefined || !hasCode(thrown, 'NOT_FOUND')) failure ??= thrown;
      }
    throw (
      failure ??
      new ShoalError('NOT_FOUND', `This cluster has no backup "${backup}". See "shoal backup list"`)
    );
  };

export const backupPruneCommands = (backup: Command): void => {
  withYes(
    online(
      backup
        .command('prune [target]')
        .description('delete expired backups and unused data now, at one target or at all'),
    ),
  )
    .option('--forget <backup>', 'give up a backup that is missing or damaged (repeatable)', repeatable)
    .action(prune);
  online(backup.command('pin <backup>').description('keep a backup whatever the retention says'))
    .option('--target <name>', 'look only at this target')
    .action(setPinned(true));
  online(backup.command('unpin <backup>').description('let a pinned backup expire again'))
    .option('--target <name>', 'look only at this target')
    .action(setPinned(false));
};
