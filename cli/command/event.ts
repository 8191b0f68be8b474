/** shoal event list [--follow]: what was done, by whom, on every host. */
import type { Command } from 'commander';
import type { Event } from '../../proto/rest/cluster/event.ts';
import { cell, streamedOutput, table } from '../output.ts';
import { online, settingsOf } from './options.ts';

/** One long poll; the server ends it earlier when something happens. */
const followWaitSeconds = 20;

const targetText = ({ action, target, detail }: Event): string => {
  if (/^role\.(gain|lose)$/.test(action) && Array.isArray(detail?.roles)) {
    const through = detail.group === undefined ? '' : ` through group ${detail.group}`;
    return `${detail.user}: ${detail.roles.join(', ')}${through} (${detail.cause})`;
  }
  return action.startsWith('host.') && typeof detail?.name === 'string'
    ? `${target} (${detail.name})`
    : target;
};

const columns = [
  { title: 'TIME', value: (row: Event) => new Date(row.atMs).toISOString() },
  { title: 'ACTION', value: (row: Event) => row.action },
  { title: 'OUTCOME', value: (row: Event) => row.outcome },
  { title: 'TARGET', value: targetText },
  { title: 'BY', value: (row: Event) => row.actor?.userName ?? 'agent' },
  { title: 'HOST', value: (row: Event) => row.host.slice(-8) },
  { title: 'PROJECT', value: (row: Event) => row.actor?.projectId ?? '-' },
];

export const eventCommands = (program: Command): void => {
  online(
    program
      .command('event')
      .description('read the audit journal of all hosts')
      .command('list')
      .description('list recent events, oldest first'),
  )
    .option('--limit <count>', 'number of events to show', '50')
    .option('--follow', 'keep printing new events until Ctrl-C')
    .action(async (options: { limit: string; follow?: boolean }, command: Command) => {
      const { operator, format } = settingsOf(command);
      const first = await operator.call('GET /events', { query: { limit: options.limit } });
      if (!options.follow) {
        process.stdout.write(
          `${format === 'json' ? JSON.stringify(first.events, null, 2) : table(first.events, columns)}\n`,
        );
        return;
      }
      const line = (event: Event): string =>
        format === 'json'
          ? JSON.stringify(event)
          : columns.map((column) => cell(column.value(event))).join('  ');
      for (
        let page = first;
        ;
        page = await operator.call('GET /events', {
          query: { after: page.next, waitSeconds: String(followWaitSeconds) },
        })
      )
        for (const event of page.events) streamedOutput().write(`${line(event)}\n`);
    });
};
