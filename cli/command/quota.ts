/** shoal quota show|set: a project's limits in Compute. */
import { type Command, InvalidArgumentError } from 'commander';
import { printList } from '../output.ts';
import { callCompute } from '../server/compute-api.ts';
import { findByNameOrId } from './find.ts';
import { online, settingsOf } from './options.ts';

interface Detail {
  readonly limit: number;
  readonly in_use: number;
}

const limit = (text: string): number => {
  if (/^\d+$/.test(text) || text === 'unlimited') return text === 'unlimited' ? -1 : Number(text);
  throw new InvalidArgumentError('Give a whole number or "unlimited".');
};

const show = async (command: Command, project: string, change?: object): Promise<void> => {
  const { client, format } = settingsOf(command);
  const api = await client();
  const { projects } = await api.json<{ projects: { id: string; name: string }[] }>(
    'identity',
    'GET',
    '/v3/projects',
  );
  const path = `/os-quota-sets/${findByNameOrId('project', projects, project).id}`;
  if (change) await callCompute(api, 'PUT', path, { quota_set: change });
  const { quota_set } = await callCompute<{ quota_set: Record<string, Detail> }>(
    api,
    'GET',
    `${path}/detail`,
  );
  const rows = Object.entries(quota_set).flatMap(([resource, detail]) =>
    resource === 'id' ? [] : { resource, ...detail },
  );
  printList(format, rows, [
    { title: 'RESOURCE', value: (row) => row.resource },
    { title: 'USED', value: (row) => row.in_use, right: true },
    { title: 'LIMIT', value: (row) => (row.limit < 0 ? 'unlimited' : row.limit), right: true },
  ]);
};

export const quotaCommands = (program: Command): void => {
  const quota = program.command('quota').description("manage projects' limits on servers (admins only)");

  online(quota.command('show <project>').description('show limits and use')).action(
    (project: string, _, command: Command) => show(command, project),
  );

  online(quota.command('set <project>').description('change limits; each is a number or "unlimited"'))
    .option('--servers <count>', 'servers', limit)
    .option('--cores <count>', 'virtual CPUs of all servers', limit)
    .option('--ram <MiB>', 'memory of all servers', limit)
    .action((project: string, { servers, cores, ram }: Record<string, number>, command: Command) =>
      show(command, project, { instances: servers, cores, ram }),
    );
};
