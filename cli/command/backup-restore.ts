/** shoal backup contents, and shoal backup restore: one thing from a backup into the running cluster. */

import type { Command } from 'commander';
import { pollUntil } from '../../proto/client/wait.ts';
import { resultLines } from '../../proto/copy-result.ts';
import { type ErrorCode, errorTable, ShoalError } from '../../proto/error.ts';
import type {
  BackupChoice,
  RestoredItem,
  RestoreKind,
  ShownRestore,
} from '../../proto/rest/cluster/backup-restore.ts';
import { restoreResult } from '../../proto/restore-result.ts';
import { bytes, type Column, printList, printOne, say } from '../output.ts';
import { reconnecting, type Wait, waitOption } from '../wait.ts';
import { getsFile } from './get-file.ts';
import { online, settingsOf } from './options.ts';

const printMs = 5_000;

const time = (atMs: number): string => `${new Date(atMs).toISOString().slice(0, 19)}Z`;

/** Only those that were given. */
const pick = <Name extends string>(
  options: Record<string, unknown>,
  ...names: Name[]
): Partial<Record<Name, string>> =>
  Object.fromEntries(
    names.flatMap((name) => (options[name] === undefined ? [] : [[name, options[name]]])),
  ) as never;
const choiceOf = (options: Record<string, unknown>): BackupChoice =>
  pick(options, 'backup', 'target', 'cluster', 'project');

const withChoice = (command: Command, backup: string): Command =>
  online(command)
    .option('--backup <id>', backup)
    .option('--target <name>', 'admins: look only at this target')
    .option('--cluster <name>', 'admins: use the backups of another cluster, by its name or id');

const itemColumns: readonly Column<RestoredItem>[] = [
  { title: 'KIND', value: (item) => item.kind },
  { title: 'NAME', value: (item) => item.name || item.id },
  { title: 'STATUS', value: (item) => item.status },
  { title: 'ID NOW', value: (item) => (item.kind === 'bucket' ? undefined : (item.newId ?? undefined)) },
];

const stepText = ({ status, progress }: ShownRestore): string =>
  progress
    ? `${progress.step}${progress.waitingFor ? `, retrying after: ${progress.waitingFor}` : ''}`
    : status;
const progressText = (restore: ShownRestore): string => {
  const { doneBytes = 0, totalBytes = 0 } = restore.progress ?? {};
  return `${stepText(restore)}${totalBytes > 0 ? ` (${bytes(Math.min(doneBytes, totalBytes))} of ${bytes(totalBytes)})` : ''}`;
};
const title = ({ id, kind, name, as, sealedAs, backup, backupAtMs }: ShownRestore): string =>
  `${sealedAs === 'fork' ? `Fork "${as}", restore` : 'Restore'} ${id} of ${kind} "${name}"${backup && ` from backup ${backup}`} (${time(backupAtMs)})`;

const printText = (restore: ShownRestore): void => {
  const { items = [], warnings, endedAtMs, status } = restore;
  if (items.length > 0) printList('table', items, itemColumns);
  for (const line of resultLines(restoreResult(restore))) say(line);
  for (const warning of warnings) say(`Warning: ${warning}`);
  say(`${title(restore)}: ${endedAtMs === null ? progressText(restore) : status}`);
};

const follow = (command: Command, id: string, wait: Wait): Promise<ShownRestore> => {
  const ask = reconnecting(() => settingsOf(command).operator);
  let printed = { step: '', atMs: 0 };
  const look = async (): Promise<ShownRestore | undefined> => {
    const restore = (await ask((operator, signal) => operator.call('GET /restores/:id', { id, signal })))
      ?.restore;
    if (!restore || restore.endedAtMs !== null) return restore;
    if (printed.step !== stepText(restore) || performance.now() - printed.atMs >= printMs) {
      printed = { step: stepText(restore), atMs: performance.now() };
      say(`Waiting: ${progressText(restore)}`);
    }
    return undefined;
  };
  const text = () => `Gave up after ${wait} s. The restore goes on: see "shoal backup restore show ${id}"`;
  return pollUntil(look, { limit: { wait, text } });
};

export const finish = async (
  command: Command,
  restore: ShownRestore,
  wait = command.opts<{ wait?: Wait }>().wait,
): Promise<void> => {
  const shown = wait === undefined ? restore : await follow(command, restore.id, wait);
  const { format } = settingsOf(command);
  if (format === 'json') printOne(format, shown);
  else printText(shown);
  if (wait === undefined || restoreResult(shown).isComplete) return;
  const code = shown.error && shown.error.code in errorTable ? (shown.error.code as ErrorCode) : 'ABORTED';
  const why =
    shown.status === 'cancelled'
      ? 'The restore was cancelled'
      : shown.items?.some(({ kind }) => kind === 'object')
        ? 'Some objects are not restored. Another backup may have them'
        : shown.items?.some(({ status }) => status === 'failed')
          ? 'Some items have failed. Run the command again to retry them'
          : 'The restore is incomplete, because its backup is. Another backup may have what is missing';
  throw new ShoalError(code, shown.error?.message ?? why);
};

const addKind = (restore: Command, kind: RestoreKind, description: string): void => {
  const command = withChoice(
    restore.command(`${kind} <name>`).description(description),
    'default: the newest that holds it',
  );
  if (kind !== 'project') command.option('--project <name>', 'admins: the project that had it');
  if (kind === 'server' || kind === 'project')
    command
      .option('--stopped', 'leave all restored servers stopped')
      .option(
        '--new-instance',
        'give servers a new instance id and none of their user data, so that cloud-init sets up the network again',
      );
  command
    .option(
      '--as <name>',
      kind === 'project'
        ? 'admins: a new name for the deleted project'
        : 'a new name; the original may then still exist',
    )
    .option('--into <project>', 'admins: the project that gets it')
    .addOption(waitOption('the restore has ended, and fail unless it is complete'))
    .action(async (name: string, options: Record<string, unknown>) => {
      const body = {
        kind,
        name,
        ...choiceOf(options),
        ...pick(options, 'as', 'into'),
        ...(options.stopped === true && { stopped: true }),
        ...(options.newInstance === true && { newInstance: true }),
      };
      await finish(command, (await settingsOf(command).operator.call('POST /restores', { body })).restore);
    });
};

const contents = async (options: Record<string, unknown>, command: Command): Promise<void> => {
  const { operator, format } = settingsOf(command);
  const answer = await operator.call('GET /backup-contents', { query: choiceOf(options) });
  if (format === 'json') return printOne(format, answer);
  printList(format, answer.items, [
    { title: 'KIND', value: (item) => item.kind },
    { title: 'NAME', value: (item) => item.name },
    { title: 'ID', value: (item) => item.id },
    { title: 'PROJECT', value: (item) => item.projectId },
  ]);
  say(answer.backups.length === 0 ? 'There is no backup.' : 'Backups (* is the one that is listed):');
  for (const { id, startedAtMs, isComplete } of answer.backups)
    say(
      `${id === answer.backup ? '*' : ' '} ${id}  ${time(startedAtMs)}${isComplete === false ? '  incomplete' : ''}`,
    );
  for (const warning of answer.warnings) say(`Warning: ${warning}`);
  for (const line of answer.result ? resultLines(answer.result) : []) say(line);
};

const list = async (_: unknown, command: Command): Promise<void> => {
  const { operator, format } = settingsOf(command);
  printList(format, (await operator.call('GET /restores')).restores, [
    { title: 'ID', value: (row) => row.id },
    { title: 'KIND', value: (row) => row.kind },
    { title: 'NAME', value: (row) => row.name },
    { title: 'BACKUP', value: (row) => row.backup },
    { title: 'STARTED', value: (row) => time(row.startedAtMs) },
    { title: 'STATUS', value: (row) => (row.progress ? progressText(row) : row.status) },
    { title: 'PROJECT', value: (row) => row.projectId },
  ]);
};

const addGet = (get: Command, kind: Exclude<RestoreKind, 'project'>): void => {
  const what = kind === 'bucket' ? 'an object' : 'a file';
  const command = withChoice(
    get
      .command(`${kind} <name>`)
      .description(`download ${what} of a ${kind}; FILE may be - for standard output`),
    `default: the newest that holds the ${kind}`,
  ).option('--project <name>', 'admins: the project that had it');
  getsFile(command, kind, (name, request, signal) => {
    const body = { kind, name, ...choiceOf(command.opts()), ...request };
    return settingsOf(command).operator.send('POST /backup-file', { body, signal });
  });
};

export const backupRestoreCommands = (backup: Command): void => {
  withChoice(
    backup.command('contents').description('list the servers, volumes and buckets that you can restore'),
    'default: the newest',
  )
    .option('--project <name>', 'admins: only of this project')
    .action(contents);
  const get = backup
    .command('get')
    .description('download one file or object from a backup, or list a folder');
  for (const kind of ['server', 'volume', 'bucket'] as const) addGet(get, kind);
  const restore = backup.command('restore').description('restore one thing into the running cluster');
  addKind(restore, 'server', 'restore a server with its volumes');
  addKind(restore, 'volume', 'restore a volume with its snapshots');
  addKind(restore, 'bucket', 'restore a bucket or container');
  addKind(restore, 'project', 'restore all that a project lacks');
  online(restore.command('list').description('list the running and the last restores')).action(list);
  online(
    restore
      .command('show <id>')
      .description('show the progress of a restore, and what it has changed or left out'),
  )
    .addOption(waitOption('the restore has ended, and fail unless it is complete'))
    .action(async (id: string, _: unknown, command: Command) =>
      finish(command, (await settingsOf(command).operator.call('GET /restores/:id', { id })).restore),
    );
  online(restore.command('cancel <id>').description('stop a restore; what is complete stays')).action(
    async (id: string, _: unknown, command: Command) =>
      finish(command, (await settingsOf(command).operator.call('POST /restores/:id/cancel', { id })).restore),
  );
};
