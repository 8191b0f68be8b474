/** shoal backup run|status|cancel. */

import type { Command } from 'commander';
import { retries } from '../../proto/client/retries.ts';
import { pollUntil } from '../../proto/client/wait.ts';
import { type ErrorCode, errorTable, ShoalError } from '../../proto/error.ts';
import type { RunPhase, ShownRun, TargetRuns } from '../../proto/rest/cluster/backup-run.ts';
import { andMore } from '../../proto/shortened.ts';
import type { Operator } from '../admin-socket.ts';
import { bytes, duration, type Format, printList, say } from '../output.ts';
import { reconnecting, type Wait, waitOption } from '../wait.ts';
import { online, settingsOf } from './options.ts';

/** Most runs are short, so the first looks come quickly. */
const pollMs = { min: 100, max: 1_000 };
/** Progress within a phase is printed this often. */
const printMs = 5_000;
/** Three attempts, each at the next host that answers. */
const startRetrySeconds = 0.3;

interface Started {
  readonly target: string;
  readonly id: string;
}
type Ended = ShownRun & { readonly target: string };

const phaseTexts: Record<RunPhase, string> = {
  plan: 'listing what to back up',
  capture: 'capturing the servers',
  records: 'sending the records and images',
  send: 'sending the servers, volumes and buckets',
  commit: 'writing the manifest',
  cleanup: 'removing what is no longer needed',
};

const time = (atMs: number | null | undefined): string | undefined =>
  atMs ? `${new Date(atMs).toISOString().slice(0, 19)}Z` : undefined;
const took = ({ startedAtMs, endedAtMs }: ShownRun): string =>
  duration(Math.max(0, Math.round(((endedAtMs ?? Date.now()) - startedAtMs) / 1_000)));
const stepText = ({ phase, waitingFor }: ShownRun): string =>
  `${phase ? phaseTexts[phase] : 'ended'}${waitingFor ? `, retrying after: ${waitingFor}` : ''}`;
const progressText = (run: ShownRun): string =>
  `${stepText(run)}${run.itemCount > 0 ? ` (${run.itemsDone} of ${run.itemCount} done, ${bytes(run.sentBytes)} sent)` : ''}`;

const detailsOf = ({ error, problems, problemCount, notes }: ShownRun): string[] => [
  ...(error ? [error.message] : []),
  ...andMore(problems, problemCount),
  ...notes,
];

const outcomeText = (run: Ended): string => {
  const verb = { succeeded: 'is complete', incomplete: 'is incomplete', cancelled: 'was cancelled' }[
    run.status as string
  ];
  const head = `Backup ${run.id} to "${run.target}" ${verb ?? 'failed'}: ${bytes(run.sentBytes)} sent in ${took(run)}`;
  return [head, ...detailsOf(run)].join('\n  ');
};

/** The runs as they ended. */
const follow = async (connect: () => Operator, started: readonly Started[], wait: Wait): Promise<Ended[]> => {
  const beganMs = performance.now();
  const printed = new Map<string, { readonly step: string; readonly atMs: number }>();
  const report = (topic: string, step: string, text = step): void => {
    const last = printed.get(topic);
    if (last?.step === step && (text === step || performance.now() - last.atMs < printMs)) return;
    printed.set(topic, { step, atMs: performance.now() });
    say(`${topic}: ${text}`);
  };
  const ended = new Map<string, Ended>();
  const look = ({ target, id }: Started, targets: readonly TargetRuns[]): void => {
    const shown = targets.find((each) => each.target === target);
    const run = shown?.runs.find((each) => each.id === id);
    if (run?.status === 'running') report(target, stepText(run), progressText(run));
    else if (run) ended.set(target, { target, ...run });
    else if (shown?.queuedId === id) report(target, 'waiting for the run before this one');
    else throw new ShoalError('ABORTED', `Backup ${id} was cancelled, or the target "${target}" was removed`);
  };

  const ask = reconnecting(connect, (why) => report('Waiting', why));
  return pollUntil(
    async () => {
      const shown = await ask((operator, signal) => operator.call('GET /backup-runs', { signal }));
      for (const run of started) if (shown && !ended.has(run.target)) look(run, shown.targets);
      return ended.size === started.length && [...ended.values()];
    },
    {
      everyMs: () => Math.min(pollMs.max, Math.max(pollMs.min, (performance.now() - beganMs) / 30)),
      limit: { wait, text: () => `Gave up after ${wait} s. The backup goes on: see "shoal backup status"` },
    },
  );
};

const printStarted = (format: Format, runs: readonly Started[], text: (run: Started) => string): void => {
  if (format === 'json') printList(format, runs, []);
  else for (const run of runs) say(text(run));
};

/** A repeated request joins the run that the first may have started. */
const start = async (
  connect: () => Operator,
  target: string | undefined,
): Promise<{ readonly operator: Operator; readonly runs: readonly Started[] }> => {
  for (const retry = retries({ retrySeconds: startRetrySeconds }); ;) {
    const operator = connect();
    try {
      return {
        operator,
        ...(await operator.call('POST /backup-runs', { body: target === undefined ? {} : { target } })),
      };
    } catch (error) {
      await retry.after(error);
    }
  }
};

const run = async (
  target: string | undefined,
  { wait }: { wait?: Wait },
  command: Command,
): Promise<void> => {
  const { format } = settingsOf(command);
  const connect = (): Operator => settingsOf(command).operator;
  const { operator, runs } = await start(connect, target);
  if (wait === undefined)
    return printStarted(
      format,
      runs,
      (each) =>
        `Backup ${each.id} to "${each.target}" is under way. "shoal backup status" shows its progress.`,
    );
  const connected = [operator];
  const ended = await follow(() => connected.pop() ?? connect(), runs, wait);
  const failed = ended.filter(({ status }) => status !== 'succeeded');
  if (format === 'json') printList(format, ended, []);
  else for (const each of ended) if (!failed.includes(each)) process.stdout.write(`${outcomeText(each)}\n`);
  const code = failed[0]?.error?.code;
  if (failed.length > 0)
    throw new ShoalError(
      code && code in errorTable ? (code as ErrorCode) : 'ABORTED',
      failed.map(outcomeText).join('\n'),
    );
};

const status = async (name: string | undefined, _: unknown, command: Command): Promise<void> => {
  const { operator, format } = settingsOf(command);
  const all = (await operator.call('GET /backup-runs')).targets;
  const targets = all.filter(({ target }) => name === undefined || target === name);
  if (name !== undefined && targets.length === 0)
    throw new ShoalError('NOT_FOUND', `There is no backup target "${name}". See "shoal backup target list"`);
  printList(format, targets, [
    { title: 'TARGET', value: (row) => row.target },
    { title: 'LAST RUN', value: ({ runs }) => runs[0]?.id },
    { title: 'STATUS', value: ({ runs }) => runs[0]?.status },
    { title: 'SENT', value: ({ runs }) => runs[0] && bytes(runs[0].sentBytes), right: true },
    { title: 'TIME', value: ({ runs }) => runs[0] && took(runs[0]), right: true },
    { title: 'LAST SUCCESS', value: (row) => time(row.lastSuccessAtMs) ?? 'never' },
    { title: 'NEXT', value: (row) => (row.isPaused ? 'paused' : (time(row.nextAtMs) ?? 'on request')) },
  ]);
  if (format === 'json') return;
  for (const {
    target,
    runs: [last],
  } of targets)
    for (const line of last?.status === 'running' ? [progressText(last)] : last ? detailsOf(last) : [])
      say(`${target}: ${line}`);
};

const cancel = async (target: string | undefined, _: unknown, command: Command): Promise<void> => {
  const { operator, format } = settingsOf(command);
  const { runs } = await operator.call('POST /backup-runs/cancel', {
    body: target === undefined ? {} : { target },
  });
  printStarted(format, runs, (each) => `Backup ${each.id} to "${each.target}" is cancelled.`);
  if (runs.length === 0) say('No backup is running.');
};

export const backupRunCommands = (backup: Command): void => {
  online(backup.command('run [target]').description('start a backup now, to one target or to all'))
    .addOption(waitOption('the backup has ended, and fail unless it is complete'))
    .action(run);
  online(
    backup
      .command('status [target]')
      .description('show the running or last backup, and when the next is due'),
  ).action(status);
  online(
    backup.command('cancel [target]').description('stop the running backup to one target or to all'),
  ).action(cancel);
};
