/** shoal user|project|role list|create|show|delete, shoal role add|remove. */

import type { Command } from 'commander';
import { ShoalError } from '../../proto/error.ts';
import type { Method } from '../../proto/rest/route.ts';
import type { Client } from '../client.ts';
import { type Column, printList, printOne } from '../output.ts';
import { readPassword } from '../user-file.ts';
import { findByNameOrId } from './find.ts';
import { online, settingsOf } from './options.ts';
import { addProjectDelete } from './project-delete.ts';

interface Row {
  readonly id: string;
  readonly name: string;
  readonly description?: string | null;
  readonly enabled?: boolean;
  readonly domain_id: string | null;
}

type Noun = 'user' | 'project' | 'role' | 'group' | 'domain';

const listRows = async (api: Client, noun: Noun): Promise<Row[]> =>
  (await api.json<Record<string, Row[]>>('identity', 'GET', `/v3/${noun}s`))[`${noun}s`] ?? [];

const find = async (api: Client, noun: Noun, wanted: string): Promise<Row> =>
  findByNameOrId(noun, await listRows(api, noun), wanted);

const id: Column<Row> = { title: 'ID', value: (row) => row.id };
const name: Column<Row> = { title: 'NAME', value: (row) => row.name };
const enabled: Column<Row> = { title: 'ENABLED', value: (row) => (row.enabled ? 'yes' : 'no') };
const domain: Column<Row> = { title: 'DOMAIN', value: (row) => row.domain_id };
const description: Column<Row> = { title: 'DESCRIPTION', value: (row) => row.description };

interface CreateOptions {
  readonly description?: string;
  readonly domain?: string;
  readonly project?: string;
  readonly parent?: string;
  readonly passwordFile?: string;
}

/** What a new one is sent as; names of others become their ids. */
const bodyOf = async (api: Client, wanted: string, options: CreateOptions): Promise<object> => ({
  name: wanted,
  ...(options.description !== undefined && { description: options.description }),
  ...(options.domain !== undefined && { domain_id: (await find(api, 'domain', options.domain)).id }),
  ...(options.parent !== undefined && { parent_id: (await find(api, 'project', options.parent)).id }),
  ...(options.project !== undefined && {
    default_project_id: (await find(api, 'project', options.project)).id,
  }),
  ...(options.passwordFile !== undefined && { password: await readPassword(options.passwordFile) }),
});

/** A user with a project also gets the role member there: else the two have nothing in common. */
const joinProject = async (api: Client, user: Row, projectName: string): Promise<void> => {
  const [project, role] = await Promise.all([find(api, 'project', projectName), find(api, 'role', 'member')]);
  await api.fetch('identity', 'PUT', `/v3/projects/${project.id}/users/${user.id}/roles/${role.id}`);
};

const fourVerbs = (noun: Command, columns: readonly Column<Row>[], options: (create: Command) => Command) => {
  const kind = noun.name() as Noun;

  online(noun.command('list').description(`list the ${kind}s`)).action(async (_, command: Command) => {
    const { client, format } = settingsOf(command);
    printList(format, await listRows(await client(), kind), columns);
  });

  options(online(noun.command('create <name>').description(`create a ${kind}`)))
    .option('--description <text>', 'description')
    .option('--domain <domain>', 'name or id (default: that of the token)')
    .action(async (wanted: string, asked: CreateOptions, command: Command) => {
      const { client, format } = settingsOf(command);
      const api = await client();
      const json = { [kind]: await bodyOf(api, wanted, asked) };
      const answer = await api.json<Record<string, Row>>('identity', 'POST', `/v3/${kind}s`, { json });
      const row = answer[kind];
      if (!row) throw new ShoalError('INTERNAL', `The answer holds no ${kind}`);
      if (asked.project !== undefined) await joinProject(api, row, asked.project);
      printOne(format, { ...row });
    });

  online(noun.command(`show <${kind}>`).description(`show one ${kind}, by name or id`)).action(
    async (wanted: string, _, command: Command) => {
      const { client, format } = settingsOf(command);
      printOne(format, { ...(await find(await client(), kind, wanted)) });
    },
  );

  if (kind === 'project') return addProjectDelete(noun);
  online(noun.command(`delete <${kind}>`).description(`delete a ${kind}, by name or id`)).action(
    async (wanted: string, _, command: Command) => {
      const api = await settingsOf(command).client();
      const row = await find(api, kind, wanted);
      await api.fetch('identity', 'DELETE', `/v3/${kind}s/${row.id}`);
    },
  );
};

interface GrantOptions {
  readonly user?: string;
  readonly group?: string;
  readonly project?: string;
  readonly onDomain?: string;
  readonly system?: boolean;
  readonly inherited?: boolean;
}

/** Exactly one of what is offered. */
const oneOf = (options: GrantOptions, names: readonly (keyof GrantOptions)[]): keyof GrantOptions => {
  const [given, ...more] = names.filter((option) => options[option] !== undefined);
  const flags = names.map((option) => `--${option === 'onDomain' ? 'on-domain' : option}`).join(', ');
  if (given === undefined || more.length > 0)
    throw new ShoalError('BAD_REQUEST', `Give exactly one of ${flags}`);
  return given;
};

const grant = async (api: Client, method: Method, roleName: string, options: GrantOptions): Promise<void> => {
  const who = oneOf(options, ['user', 'group']) as 'user' | 'group';
  const where = oneOf(options, ['project', 'onDomain', 'system']);
  const noun: Noun = where === 'onDomain' ? 'domain' : 'project';
  const actor = await find(api, who, options[who] ?? '');
  const role = await find(api, 'role', roleName);
  const place =
    where === 'system'
      ? 'system'
      : `${noun}s/${(await find(api, noun, options.project ?? options.onDomain ?? '')).id}`;
  const path = `${place}/${who}s/${actor.id}/roles/${role.id}`;
  await api.fetch(
    'identity',
    method,
    options.inherited ? `/v3/OS-INHERIT/${path}/inherited_to_projects` : `/v3/${path}`,
  );
};

export const identityCommands = (program: Command): void => {
  const user = program.command('user').description('manage users');
  fourVerbs(user, [id, name, enabled, domain], (create) =>
    create
      .option('--project <project>', 'default project; the user gets the role member on it')
      .option('--password-file <file>', 'read the password from a file, or from standard input with -'),
  );

  const project = program.command('project').description('manage projects');
  fourVerbs(project, [id, name, enabled, domain, description], (create) =>
    create.option('--parent <project>', 'parent project'),
  );

  const role = program.command('role').description('manage roles and their assignments');
  fourVerbs(role, [id, name, domain, description], (create) => create);
  for (const [verb, method, about] of [
    ['add', 'PUT', 'assign a role to a user or group'],
    ['remove', 'DELETE', 'remove a role assignment'],
  ] as const)
    online(role.command(`${verb} <role>`).description(about))
      .option('--user <user>', 'user, by name or id')
      .option('--group <group>', 'group, instead of a user')
      .option('--project <project>', 'assign it on this project')
      .option('--on-domain <domain>', 'assign it on this domain')
      .option('--system', 'assign it on the whole system')
      .option('--inherited', 'apply it to all projects below the target instead of the target itself')
      .action(async (wanted: string, options: GrantOptions, command: Command) =>
        grant(await settingsOf(command).client(), method, wanted, options),
      );
};
