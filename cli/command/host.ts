/** shoal host list|show|servers|rename|remove|drain|undrain|maintain|reboot|expire. */

import type { Command } from 'commander';
import { ShoalError } from '../../proto/error.ts';
import { encryptionText } from '../../proto/host-encryption.ts';
import type { Host, HostDirectory } from '../../proto/rest/cluster/host.ts';
import { askFirst, withYes } from '../confirm.ts';
import { bytes, printList, printOne, say } from '../output.ts';
import { waitOption } from '../wait.ts';
import { hostDeviceCommands } from './host-device.ts';
import { hostDiskCommands } from './host-disk.ts';
import { drainHost, maintainHost } from './host-moves.ts';
import { unlockCommand } from './host-unlock.ts';
import { sayRemovalCosts, serverColumns, serverWarning } from './host-warnings.ts';
import { parseSeconds } from './invite.ts';
import { online, settingsOf } from './options.ts';
import { rebootCommand } from './rollout.ts';

const removeHost = async (
  host: string,
  { force, abandonServers }: { force?: true; abandonServers?: true },
  command: Command,
): Promise<void> => {
  const { operator } = settingsOf(command);
  const [warning, before, list] = await Promise.all([
    force || abandonServers ? serverWarning(operator, host, 'These servers are lost with it:') : '',
    // A forced removal that was interrupted names a host that is no longer listed.
    operator.call('GET /hosts/:host', { host }).catch(() => undefined),
    // Its costs leave out the writes at stake, which only a forced removal gives up.
    force ? undefined : operator.call('GET /hosts').catch(() => undefined),
  ]);
  process.stderr.write(warning);
  if (force) sayRemovalCosts(before?.host);
  if (force || abandonServers)
    await askFirst(command, 'cluster.removeHost', `Remove host ${JSON.stringify(host)}?`);
  await operator.call('DELETE /hosts/:host', {
    host,
    query: { force: force && 'true', abandonServers: abandonServers && 'true' },
  });
  process.stderr.write(
    `${host} is removed. "shoal health" is green once the other hosts have copied its data.\n`,
  );
  sayRemovalCosts(list?.hosts.find(({ hostId }) => hostId === before?.host.hostId));
};

const renameHost = async (host: string, name: string, _: unknown, command: Command): Promise<void> => {
  const { operator } = settingsOf(command);
  const { host: before } = await operator.call('GET /hosts/:host', { host });
  await operator.call('PATCH /hosts/:host', { host: before.hostId, body: { name } });
  process.stderr.write(`${before.name} is now named ${name}.\n`);
  if (before.zone === before.name && name !== before.name)
    process.stderr.write(
      `Its failure zone is still ${before.zone}. If a new host takes the old name, join it with another --zone.\n`,
    );
};

const stateText = ({ state, maintenance }: Host): string =>
  maintenance ? (state === 'alive' ? 'maintenance' : `maintenance, ${state}`) : state;

const classSources = { setting: 'set', kernel: 'detected', default: 'assumed' } as const;

const directoryLine = (directory: HostDirectory): string => {
  const { path, holds, classFrom, freeBytes, sizeBytes = 0 } = directory;
  const space = freeBytes === undefined ? 'space unknown' : `${bytes(freeBytes)} of ${bytes(sizeBytes)} free`;
  return `${path}: ${holds}, ${directory.class} (${classSources[classFrom]}), ${space}`;
};

export const hostCommands = (program: Command): void => {
  const host = program.command('host').description('manage the hosts of the cluster');

  online(host.command('list').description('list all hosts with their state and load')).action(
    async (_, command: Command) => {
      const { operator, format } = settingsOf(command);
      const { hosts } = await operator.call('GET /hosts');
      printList(format, hosts, [
        { title: 'NAME', value: (row) => row.name },
        { title: 'STATE', value: stateText },
        { title: 'ZONE', value: (row) => row.zone },
        { title: 'API', value: (row) => row.apiUrl + (row.apiAddress ? `, holds ${row.apiAddress}` : '') },
        { title: 'PARTITIONS', value: (row) => row.partitions, right: true },
        { title: 'STORED', value: (row) => row.vitals && bytes(row.vitals.storageUsedBytes), right: true },
        { title: 'SERVERS', value: (row) => row.vitals?.machines, right: true },
        ...(hosts.some(({ vitals }) => vitals?.encryption)
          ? [{ title: 'ENCRYPTED', value: encryptionText }]
          : []),
        { title: 'HOST ID', value: (row) => row.hostId },
      ]);
      if (!hosts.some(({ state }) => state === 'unknown')) return;
      const answer = await operator.call('GET /health').catch(() => undefined);
      const removed = answer?.health?.details?.find(({ reason }) => reason === 'HOST_REMOVED');
      if (removed) say(`The state of the other hosts is not known here. ${removed.text}.`);
    },
  );

  online(host.command('show <host>').description('show one host, by name or id')).action(
    async (name: string, _, command: Command) => {
      const { operator, format } = settingsOf(command);
      const { host: shown } = await operator.call('GET /hosts/:host', { host: name });
      // One row each.
      const rows = shown.directories?.map((each, at) => [at + 1, directoryLine(each)]);
      printOne(
        format,
        rows && format !== 'json' ? { ...shown, directories: Object.fromEntries(rows) } : shown,
      );
    },
  );

  online(host.command('servers <host>').description('list the servers on a host, of all projects')).action(
    async (name: string, _, command: Command) => {
      const { operator, format } = settingsOf(command);
      const { servers } = await operator.call('GET /hosts/:host/servers', { host: name });
      // The JSON keeps the fields that it was released with.
      const rows =
        format === 'json' ? servers.map(({ projectId, projectName, ...server }) => server) : servers;
      printList(format, rows, serverColumns);
    },
  );

  online(
    host.command('rename <host> <name>').description('give a host another name, also while it is down'),
  ).action(renameHost);

  withYes(online(host.command('remove <host>').description('remove a host from the cluster permanently')))
    .option('--abandon-servers', 'also if it has servers; their local disks are lost')
    .option('--force', 'also without a quorum; its servers, and data that only lost hosts held, are lost')
    .action(removeHost);

  online(
    host
      .command('drain <host>')
      .description("move a host's servers and data to the other hosts and place no new servers on it"),
  )
    .addOption(waitOption('its servers and data have moved'))
    .action(drainHost);

  online(host.command('undrain <host>').description('let a drained host take data and servers again')).action(
    async (name: string, _, command: Command) => {
      const { operator } = settingsOf(command);
      await operator.call('PATCH /hosts/:host', { host: name, body: { drained: false } });
      const shown = await operator.call('GET /hosts/:host', { host: name }).catch(() => undefined);
      process.stderr.write(
        shown?.host.maintenance
          ? `${name} is not drained, but takes no servers until "shoal host maintain ${name} --end".\n`
          : `${name} takes data and servers again.\n`,
      );
    },
  );

  online(
    host
      .command('maintain <host>')
      .description("move a host's servers away so that it can reboot; its data stays"),
  )
    .option('--end', 'end the maintenance and bring the servers back')
    .addOption(waitOption('its servers have moved'))
    .action(maintainHost);

  hostDiskCommands(host);
  hostDeviceCommands(host);
  rebootCommand(host);
  unlockCommand(host);

  online(host.command('expire <host>').description("set when a host's membership expires"))
    .option('--in <seconds>', 'seconds from now, or 30m, 12h, 7d', parseSeconds)
    .option('--never', 'cancel the expiry')
    .action(async (name: string, options: { in?: number; never?: boolean }, command: Command) => {
      const { operator } = settingsOf(command);
      if ((options.in === undefined) === (options.never === undefined))
        throw new ShoalError('BAD_REQUEST', 'Cannot set when the host expires: give --in SECONDS or --never');
      const expiresInSeconds = options.in ?? null;
      await operator.call('PATCH /hosts/:host', {
        host: name,
        body: { expiresInSeconds },
      });
      process.stderr.write(
        expiresInSeconds === null
          ? `${name} does not expire\n`
          : `${name} expires in ${expiresInSeconds} s\n`,
      );
      if (expiresInSeconds !== null)
        sayRemovalCosts((await operator.call('GET /hosts/:host', { host: name })).host);
    });
};
