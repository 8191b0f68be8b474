/** shoal launch: from an empty project to a shell in a new server. */

import type { Command } from 'commander';
import type { Created, Report } from '../../proto/client/launch.ts';
import { ShoalError } from '../../proto/error.ts';
import { type LaunchOptions, launch, needsFixedIp } from '../launch/server.ts';
import { printOne, say } from '../output.ts';
import { sayCreated } from '../resource/report.ts';
import { verb } from '../resource/verbs.ts';
import { runSsh, withSshOptions } from '../server/ssh.ts';
import { settingsOf } from './options.ts';

type Options = LaunchOptions & { readonly shell: boolean };

const quoted = (name: string): string =>
  /^\w[\w.-]*$/.test(name) ? name : `'${name.replaceAll("'", "'\\''")}'`;

export const launchCommand = (program: Command): void => {
  const command = verb(
    program,
    'launch <image-or-file> [command...]',
    'boot a new server and log in, creating all that it needs',
  )
    .option('--name <name>', "of the server; if it exists, log in to it (default: the image's name)")
    .option('--flavor <flavor>', 'name or id (default: the smallest that fits the image)')
    .option('--network <network>', "name or id (default: one of the project's with a route out)")
    .option(
      '--key-name <name>',
      "key pair to install (default: the public half of --identity, else shoal's own key)",
    )
    .option('--user-data <file>', 'script or cloud-config for its first boot')
    .option('--no-shell', 'return when the server runs; --output json implies this')
    .option('--wait', 'wait until the server runs, which it always does');
  withSshOptions(command).action(async (imageOrFile: string, remote: string[], options: Options) => {
    const { client, format } = settingsOf(command);
    const logsIn = options.shell && format !== 'json';
    if (!logsIn && remote.length > 0)
      throw new ShoalError('BAD_REQUEST', 'Cannot run a command with --no-shell or --output json');
    const api = await client();
    const created: Created[] = [];
    const report: Report = (each) => {
      created.push(each);
      sayCreated(each);
    };
    const server = await launch(api, report, imageOrFile, options);
    if (format === 'json') return printOne(format, { ...server, created_resources: created });
    const fixedIp = await needsFixedIp(api, server);
    say(`To log in later: shoal server ssh ${quoted(server.name)}${fixedIp ? ' --fixed-ip' : ''}`);
    if (logsIn) process.exitCode = await runSsh(api, server, remote, { ...options, fixedIp });
  });
};
