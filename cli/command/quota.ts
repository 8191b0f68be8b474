/** shoal quota show|set|reset: a project's limits in Compute, Block Storage and Network. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import type { Client } from '../client.ts';
import { printList } from '../output.ts';
import { findProjectId } from '../resource/project.ts';
import { callCompute, callNetwork, callVolume, type Service } from '../resource/service.ts';
import { requireChange, verb } from '../resource/verbs.ts';
import { settingsOf } from './options.ts';
import { waitOption } from './wait.ts';

interface Quotas {
  readonly service: string;
  readonly call: Service;
  readonly path: string;
  readonly usagePath: string;
  readonly key: string;
  /** By the API's name of the resource: the option that sets it, and its meaning. */
  readonly resources: Readonly<Record<string, readonly [flags: string, meaning: string]>>;
}

const all: readonly Quotas[] = [
  {
    service: 'compute',
    call: callCompute,
    path: '/os-quota-sets',
    usagePath: '/detail',
    key: 'quota_set',
    resources: {
      instances: ['--servers <count>', 'servers'],
      cores: ['--cores <count>', 'virtual CPUs of all servers'],
      ram: ['--ram <MiB>', 'memory of all servers'],
      key_pairs: ['--key-pairs <count>', 'key pairs of each user'],
      server_groups: ['--server-groups <count>', 'server groups'],
    },
  },
  {
    service: 'volume',
    call: callVolume,
    path: '/os-quota-sets',
    usagePath: '?usage=true',
    key: 'quota_set',
    resources: {
      volumes: ['--volumes <count>', 'volumes'],
      snapshots: ['--snapshots <count>', 'snapshots of volumes'],
      gigabytes: ['--gigabytes <GiB>', 'size of all volumes and snapshots'],
      backups: ['--backups <count>', 'backups of volumes'],
      backup_gigabytes: ['--backup-gigabytes <GiB>', 'size of all backups'],
    },
  },
  {
    service: 'network',
    call: callNetwork,
    path: '/quotas',
    usagePath: '/details',
    key: 'quota',
    resources: {
      network: ['--networks <count>', 'networks'],
      subnet: ['--subnets <count>', 'subnets'],
      port: ['--ports <count>', 'ports'],
      router: ['--routers <count>', 'routers'],
      floatingip: ['--floating-ips <count>', 'floating IPs'],
      security_group: ['--security-groups <count>', 'security groups'],
      security_group_rule: ['--security-group-rules <count>', 'rules of all security groups'],
    },
  },
];

type Usage = Readonly<Record<string, { limit: number; in_use?: number; used?: number }>>;

const usageIn = async (
  api: Client,
  projectId: string,
  { service, call, path, usagePath, key, resources }: Quotas,
) => {
  const usage = (await call<Record<string, Usage>>(api, 'GET', `${path}/${projectId}${usagePath}`))[key];
  return Object.entries(resources).map(([resource, [, meaning]]) => {
    const { limit = -1, used = 0, in_use = used } = usage?.[resource] ?? {};
    return { service, resource, meaning, limit, in_use };
  });
};

/** Makes the change in each service, and prints the quotas. */
const quotaAction =
  (change?: (api: Client, path: string, quotas: Quotas) => Promise<unknown>) =>
  async (project: string | undefined, _: unknown, command: Command): Promise<void> => {
    const { client, format } = settingsOf(command);
    const api = await client();
    const id = project === undefined ? api.projectId : await findProjectId(api, project);
    for (const quotas of all) await change?.(api, `${quotas.path}/${id}`, quotas);
    const rows = (await Promise.all(all.map((quotas) => usageIn(api, id, quotas)))).flat();
    printList(format, rows, [
      { title: 'RESOURCE', value: (row) => row.resource },
      { title: 'USED', value: (row) => row.in_use, right: true },
      { title: 'LIMIT', value: (row) => (row.limit < 0 ? 'unlimited' : row.limit), right: true },
      { title: 'MEANING', value: (row) => row.meaning },
    ]);
  };

const limitOption = (flags: string, meaning: string): Option =>
  new Option(flags, meaning).argParser((text) => {
    if (text === 'unlimited' || text === '-1') return -1;
    if (/^\d{1,10}$/.test(text) && Number(text) < 2 ** 31) return Number(text);
    throw new InvalidArgumentError('Give a whole number below 2147483648, or "unlimited".');
  });

const limitsGiven = (command: Command, { resources }: Quotas): [string, number][] =>
  Object.entries(resources)
    .map(([resource, [flags]]): [string, number] => [
      resource,
      command.getOptionValue(new Option(flags).attributeName()),
    ])
    .filter(([, limit]) => limit !== undefined);

export const quotaCommands = (program: Command): void => {
  const quota = program.command('quota').description("show and set projects' limits");

  verb(quota, 'show [project]', "show limits and use, by default your project's").action(quotaAction());

  const set = verb(quota, 'set <project>', 'change limits; each is a number or "unlimited" (admins only)');
  for (const [flags, meaning] of all.flatMap(({ resources }) => Object.values(resources)))
    set.addOption(limitOption(flags, meaning));
  set
    .addOption(waitOption('it is done'))
    .hook('preAction', () => void requireChange(all.flatMap((quotas) => limitsGiven(set, quotas))))
    .action(
      quotaAction(async (api, path, quotas) => {
        const limits = limitsGiven(set, quotas);
        if (limits.length > 0)
          await quotas.call(api, 'PUT', path, { [quotas.key]: Object.fromEntries(limits) });
      }),
    );

  verb(quota, 'reset <project>', 'return to the default limits (admins only)')
    .addOption(waitOption('it is done'))
    .action(quotaAction((api, path, { call }) => call(api, 'DELETE', path)));
};
