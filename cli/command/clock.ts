/** shoal clock accept: ends the hold on deletion after a jump of all clocks. */

import type { Command } from 'commander';
import { askFirst, withYes } from '../confirm.ts';
import { printOne } from '../output.ts';
import { online, settingsOf } from './options.ts';

const accept = async (command: Command): Promise<void> => {
  const { operator, format } = settingsOf(command);
  await askFirst(command, 'cluster.acceptClock', 'Accept the time?');
  const answer = await operator.call('POST /clock/accept');
  if (format === 'json') return printOne(format, answer);
  const effect =
    answer.jumpMs === 0 ? 'Deletion was not held.' : 'What has expired by then will now be deleted.';
  process.stderr.write(`The agreed time is ${answer.time}. ${effect}\n`);
};

export const clockCommands = (program: Command): void => {
  const noun = program.command('clock').description('manage the time by which things expire');
  withYes(
    online(
      noun
        .command('accept')
        .description('trust the clocks after a jump, and delete what has expired by them'),
    ),
  ).action((_, command: Command) => accept(command));
};
