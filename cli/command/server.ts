/** shoal server create|list|show|delete|convert|ssh|console|console-log, and the actions. */

import { type Command, InvalidArgumentError, Option } from 'commander';
import type { Client } from '../client.ts';
import { printList, printOne } from '../output.ts';
import { actionCommands } from '../server/actions.ts';
import { runConsole } from '../server/console.ts';
import { convertServer } from '../server/convert.ts';
import { type CreateOptions, createServer } from '../server/create.ts';
import { releaseFloatingIp } from '../server/floating-ip.ts';
import { plainText } from '../server/plain-text.ts';
import { listServers, type ServerRow, showServer } from '../server/servers.ts';
import { runSsh, type SshOptions } from '../server/ssh.ts';
import { findByNameOrId } from './find.ts';
import { online, settingsOf } from './options.ts';

const repeatable = (value: string, earlier: readonly string[] = []): string[] => [...earlier, value];

const wholeNumber = (text: string): number => {
  if (/^\d+$/.test(text)) return Number(text);
  throw new InvalidArgumentError('It must be a whole number.');
};

export const serverCommands = (program: Command): void => {
  const server = program.command('server').description('manage virtual machines');

  online(server.command('create <name>').description('boot a server from an image'))
    .requiredOption('--image <image>', 'name or id')
    .requiredOption('--flavor <flavor>', 'name or id')
    .option('--key-name <name>', 'key pair whose owner may log in')
    .option('--user-data <file>', 'script or cloud-config for its first boot')
    .addOption(new Option('--public-key <file>', 'public key whose owner may log in').conflicts('keyName'))
    .option('--network <network>', "name or id; repeatable (default: the project's network)", repeatable)
    .option('--security-group <group>', 'name or id; repeatable (default: "default")', repeatable)
    .option('--floating-ip [network]', 'give it a new floating IP from an external network')
    .option('--config-drive', 'also provide its metadata on a disk')
    .option('--ssh', 'prepare for "server ssh": install a key, open port 22, add a floating IP')
    .option('--wait', 'wait until it is running')
    .action(async (name: string, options: CreateOptions, command: Command) => {
      const { client, format } = settingsOf(command);
      printOne(format, { ...(await createServer(await client(), name, options)) });
    });

  online(server.command('list').description("list the project's servers")).action(
    async (_, command: Command) => {
      const { client, format } = settingsOf(command);
      printList(format, await listServers(await client()), [
        { title: 'ID', value: (row) => row.id },
        { title: 'NAME', value: (row) => row.name },
        { title: 'STATUS', value: (row) => row.status },
        {
          title: 'ADDRESSES',
          value: (row) =>
            Object.values(row.addresses)
              .flat()
              .map((address) => address.addr)
              .join(', '),
        },
        { title: 'HOST', value: (row) => row['OS-EXT-SRV-ATTR:host'] },
      ]);
    },
  );

  const one = async (command: Command, wanted: string): Promise<{ api: Client; found: ServerRow }> => {
    const api = await settingsOf(command).client();
    return { api, found: findByNameOrId('server', await listServers(api), wanted) };
  };

  online(server.command('show <server>').description('show one server, by name or id')).action(
    async (wanted: string, _, command: Command) => {
      const { api, found } = await one(command, wanted);
      printOne(settingsOf(command).format, { ...(await showServer(api, found.id)) });
    },
  );

  online(server.command('delete <server>').description('delete a server and its disk')).action(
    async (wanted: string, _, command: Command) => {
      const { api, found } = await one(command, wanted);
      await api.fetch('compute', 'DELETE', `/v2.1/servers/${found.id}`);
      await releaseFloatingIp(api, found);
    },
  );

  online(
    server
      .command('convert <server>')
      .description("move a stopped server's local disks to replicated storage"),
  ).action(async (wanted: string, _, command: Command) => {
    const { api, found } = await one(command, wanted);
    await convertServer(api, found);
    process.stderr.write(`The disks of ${found.name} are replicated now.\n`);
  });

  actionCommands(server);

  online(server.command('ssh <server> [command...]').description('log in, or run the command after --'))
    .option('-l, --login <user>', 'user name (default: root, or the user that cloud-init names)')
    .option('-i, --identity <file>', 'private key')
    .option('--fixed-ip', 'connect to its fixed IP instead of its floating IP')
    .option('--timeout <seconds>', 'how long to wait for the guest to boot', wholeNumber, 300)
    .action(async (wanted: string, remote: string[], options: SshOptions, command: Command) => {
      const { api, found } = await one(command, wanted);
      process.exitCode = await runSsh(api, found, remote, options);
    });

  online(
    server.command('console <server>').description('connect to its serial console; Ctrl+] disconnects'),
  ).action(async (wanted: string, _, command: Command) => {
    const { api, found } = await one(command, wanted);
    await runConsole(api, found.id);
  });

  online(server.command('console-log <server>').description('print its serial console log'))
    .option('--lines <count>', 'print only the last lines')
    .option('--raw', 'keep control sequences, unless the output is a terminal')
    .action(async (wanted: string, options: { lines?: string; raw?: boolean }, command: Command) => {
      const { api, found } = await one(command, wanted);
      const { output } = await api.json<{ output: string }>(
        'compute',
        'POST',
        `/v2.1/servers/${found.id}/action`,
        {
          json: {
            'os-getConsoleOutput': options.lines === undefined ? {} : { length: Number(options.lines) },
          },
        },
      );
      process.stdout.write(options.raw && !process.stdout.isTTY ? output : plainText(output));
    });
};
