/** shoal alert test. */
import type { Command } from 'commander';
import type { AlertResult } from '../../proto/rest/cluster/alert.ts';
import { printList } from '../output.ts';
import { online, settingsOf } from './options.ts';

const attemptsText = ({ attempts }: AlertResult): string =>
  [...Map.groupBy(attempts, ({ error }) => error)]
    .map(([error, same]) => `${same.map(({ host }) => host).join(', ')}: ${error ?? 'accepted'}`)
    .join('; ');

export const alertCommands = (program: Command): void => {
  const alert = program.command('alert').description('check the alerts by mail and webhook');
  online(
    alert.command('test').description('send a test alert to every destination; exit with 1 if one fails'),
  ).action(async (_, command: Command) => {
    const { operator, format } = settingsOf(command);
    const { destinations } = await operator.call('POST /alerts/test');
    printList(format, destinations, [
      { title: 'NAME', value: (row) => row.name },
      { title: 'KIND', value: (row) => row.kind },
      { title: 'RESULT', value: (row) => (row.isDelivered ? 'delivered' : 'failed') },
      { title: 'ATTEMPTS', value: attemptsText },
    ]);
    if (destinations.some(({ isDelivered }) => !isDelivered)) process.exitCode = 1;
  });
};
