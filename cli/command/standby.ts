/** shoal standby status|test|promote. */

import type { Command } from 'commander';
import { requireComplete } from '../../proto/copy-result.ts';
import { isTransient, ShoalError } from '../../proto/error.ts';
import type { ShownStandby } from '../../proto/rest/cluster/standby.ts';
import { askFirst, withYes } from '../confirm.ts';
import { bytes, duration, printOne, say } from '../output.ts';
import { type Wait, waitOption, waitUntil } from '../wait.ts';
import { finish } from './backup-restore.ts';
import { online, settingsOf } from './options.ts';
import { handOverCommand } from './standby-hand-over.ts';

const time = (atMs: number): string => `${new Date(atMs).toISOString().slice(0, 19)}Z`;

const summaryOf = (standby: ShownStandby): Record<string, unknown> => {
  const { phase, backups, behindMs, next, problem, promoted } = standby;
  if (phase === 'left') return { phase, problem };
  const [newest] = backups;
  // A promotion puts its backup first, also if that is an older one.
  const [first, others] =
    phase === 'following' ? ['newest backup', 'older backups'] : ['promoted from', 'other backups'];
  const marks = [newest?.isHandedOver && ', handed over', newest?.isComplete === false && ', incomplete'];
  return {
    phase: promoted && phase === 'promoted' ? `promoted at ${time(promoted.atMs)}` : phase,
    target: standby.url,
    'first site': standby.clusterId,
    [first]: newest ? `${newest.id} of ${time(newest.atMs)}${marks.filter(Boolean).join('')}` : 'none',
    ...(behindMs !== null && { behind: duration(Math.round(behindMs / 1_000)) }),
    ...(standby.isCurrent && { arriving: 'nothing: the target has no newer backup' }),
    ...(next && { arriving: `${next.id} of ${time(next.atMs)}, ${bytes(standby.fetchedBytes)} fetched` }),
    ...(backups.length > 1 && {
      [others]: backups
        .slice(1)
        .map(({ id }) => id)
        .join(', '),
    }),
    ...(problem !== null && { problem }),
  };
};

const warningsText = (warnings: readonly string[] = []): string =>
  warnings.length > 0
    ? `A promotion would lose or leave off:\n${warnings.map((line) => `  ${line}\n`).join('')}`
    : '';

const print = (command: Command, standby: ShownStandby, more: object = {}): void => {
  const { format } = settingsOf(command);
  printOne(format, format === 'json' ? { ...standby, ...more } : summaryOf(standby));
  if (format !== 'json') process.stdout.write(warningsText(standby.warnings));
};

/** Polls until `pending` gives no reason. Agents restart during a promotion, so it connects anew after an error. */
const watch = async (
  command: Command,
  wait: Wait,
  pending: (standby: ShownStandby) => string | undefined,
): Promise<ShownStandby> => {
  let { operator } = settingsOf(command);
  let standby!: ShownStandby;
  await waitUntil(wait, async () => {
    try {
      ({ standby } = await operator.call('GET /standby'));
      return pending(standby);
    } catch (error) {
      if (!isTransient(error)) throw error;
      ({ operator } = settingsOf(command));
      return 'the host does not answer yet';
    }
  });
  return standby;
};

const arrival = ({ phase, isCurrent, next, problem }: ShownStandby): string | undefined =>
  phase === 'promoting' || phase === 'promoted' || isCurrent
    ? undefined
    : (problem ?? `backup ${next?.id} is arriving`);

const status = async ({ wait }: { wait?: Wait }, command: Command): Promise<void> =>
  print(
    command,
    wait === undefined
      ? (await settingsOf(command).operator.call('GET /standby')).standby
      : await watch(command, wait, arrival),
  );

const test = async (project: string, _: unknown, command: Command): Promise<void> => {
  const { operator } = settingsOf(command);
  const {
    restoreId: id,
    warnings,
    leftOff = [],
  } = await operator.call('POST /standby/tests', { body: { project } });
  const { restore } = await operator.call('GET /restores/:id', { id });
  say(`Restoring into the sealed project "${restore.as}", which expires in a day.`);
  say("It has only this site's images, flavors and external networks. A promotion brings the backup's.");
  if (warnings?.length) say(warningsText(warnings).trimEnd());
  await finish(command, restore, true);
  if (leftOff.length > 0)
    throw new ShoalError(
      'NO_CAPACITY',
      `The copy runs, but a promotion would find no host for ${leftOff.map((name) => JSON.stringify(name)).join(', ')}`,
    );
};

const setPaused =
  (isPaused: boolean) =>
  async (_: unknown, command: Command): Promise<void> => {
    if (!isPaused) await askFirst(command, 'cluster.pauseStandby', 'Resume?');
    print(
      command,
      (await settingsOf(command).operator.call('PUT /standby/following', { body: { isPaused } })).standby,
    );
  };

const promote = async (
  { force, backup, wait }: { force?: true; backup?: string; wait?: Wait },
  command: Command,
): Promise<void> => {
  const { operator, format } = settingsOf(command);
  if (wait !== undefined && !force)
    await watch(command, wait, (seen) =>
      seen.next?.isHandedOver && !seen.isPaused ? arrival(seen) : undefined,
    );
  if (force) await askFirst(command, 'cluster.promoteStandby', 'Run the cloud here?');
  const body = { force: force === true, ...(backup !== undefined && { backup }) };
  const { standby: begun, loss } = await operator.call('POST /standby/promote', { body });
  if (loss !== null) say(`Lost: ${loss}.`);
  if (wait === undefined) return print(command, begun, { loss });

  const standby = await watch(command, wait, ({ phase, problem }) =>
    phase === 'promoting' ? (problem ?? 'the records are being restored') : undefined,
  );
  if (standby.phase !== 'promoted')
    throw new ShoalError(
      'CONFLICT',
      `Cannot run the cloud here. ${standby.problem ?? 'This site follows another'}`,
    );
  if (format === 'json') print(command, standby, { loss });
  else process.stdout.write(`${standby.promoted?.report}\n`);
  say(
    'This site now runs the cloud, and its servers are starting. It tells the first site and backs itself up, ' +
      'if it may write to the target. If not, "shoal health" says so.',
  );
  requireComplete(
    standby.promoted?.result ?? { isComplete: !standby.promoted?.isDamaged },
    'Only the intact part of the backup was restored. The report names the rest',
  );
};

export const standbyCommands = (program: Command): void => {
  const standby = program.command('standby').description('keep a second site that can take over the cloud');
  online(
    standby
      .command('status')
      .description('show how far this standby is behind, and what a promotion would lose'),
  )
    .addOption(waitOption('it has the newest backup'))
    .action(status);
  online(
    standby.command('test <project>').description('start a sealed copy of a project from the newest backup'),
  ).action(test);
  online(
    standby.command('pause').description('stop fetching backups, and keep all that have arrived'),
  ).action(setPaused(true));
  online(
    withYes(standby.command('resume').description('fetch backups again, and let go of those that are held')),
  ).action(setPaused(false));
  withYes(
    online(standby.command('promote').description("run the cloud here, from the standby's newest backup")),
  )
    .option('--force', 'without a hand-over: lose what the first site has written since that backup')
    .option('--backup <id>', 'an older backup that "standby status" lists; needs --force')
    .addOption(waitOption('the cloud serves here'))
    .action(promote);
  handOverCommand(standby);
};
