/** shoal health. */
import type { Command } from 'commander';
import type { Health } from '../../proto/rest/cluster/upkeep.ts';
import { notUpgradedYet } from '../../proto/rest/cluster/upkeep.ts';
import { clusterRoutes } from '../../proto/rest/cluster.ts';
import { type Format, printOne } from '../output.ts';
import { online, settingsOf } from './options.ts';
import { type Wait, waitOption, waitUntil } from './wait.ts';

const healthText = ({ status, hosts, layout, findings }: Health): string => {
  const state = `${layout.settled ? 'settled' : 'settling'}${layout.paused ? ', paused' : ''}`;
  const summary = `${status}: ${hosts.alive} of ${hosts.total} hosts alive, layout ${layout.newest} ${state}`;
  return [summary, ...findings].join('\n  ');
};

const printHealth = (format: Format, health: Health): void => {
  if (format === 'json') printOne(format, health);
  else process.stdout.write(`${healthText(health)}\n`);
};

export const healthCommands = (program: Command): void => {
  online(
    program.command('health').description('show whether all hosts are up and all data is fully replicated'),
  )
    .addOption(waitOption('health is green'))
    .option('--upgrading', 'with --wait: do not wait for hosts that are not upgraded yet')
    .action(async ({ wait, upgrading }: { wait?: Wait; upgrading?: true }, command: Command) => {
      const { operator, format } = settingsOf(command);
      const ask = async (): Promise<Health> => (await operator.call(clusterRoutes.showHealth)).health;
      if (wait === undefined) return printHealth(format, await ask());
      await waitUntil(wait, async () => {
        const health = await ask();
        const pending = health.findings.find((finding) => !(upgrading && finding.includes(notUpgradedYet)));
        if (pending !== undefined) return pending;
        printHealth(format, health);
        return undefined;
      });
    });
};
