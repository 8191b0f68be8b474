/** shoal launch: from an empty project to a shell in a new server. */

import { type Command, Option } from 'commander';
import { catalogueNames } from '../../proto/catalogue.ts';
import { hasUnmanagedPort } from '../../proto/client/lan.ts';
import { addressesOf, type Created, type Report } from '../../proto/client/launch.ts';
import { ShoalError } from '../../proto/error.ts';
import { type LaunchOptions, launch, needsFixedIp } from '../launch/server.ts';
import { parseChecksum } from '../option-values.ts';
import { printOne, say } from '../output.ts';
import { sayCreated } from '../resource/report.ts';
import { withSizeOptions } from '../server/size.ts';
import { runSsh, withSshOptions } from '../server/ssh.ts';
import { settingsOf, withProject } from './options.ts';
import { verb } from './verbs.ts';

type Options = LaunchOptions & { readonly shell: boolean; readonly project?: string };

const quoted = (name: string): string =>
  /^\w[\w.-]*$/.test(name) ? name : `'${name.replaceAll("'", "'\\''")}'`;

export const launchCommand = (program: Command): void => {
  const command = withProject(
    verb(
      program,
      'launch <image-or-file> [command...]',
      'boot a new server from an image, a file, a URL or a distribution, and log in',
    ),
  ).option('--name <name>', "of the server; if it exists, log in to it (default: the image's name)");
  withSizeOptions(command, 'the smallest that fits the image')
    .option('--network <network>', "name or id (default: one of the project's with a route out)")
    .option('--fixed-ip <address>', 'its address on that network (default: a free one)')
    .option(
      '--key-name <name>',
      "key pair to install (default: the public half of --identity, else shoal's own key)",
    )
    .option('--user-data <file>', 'script or cloud-config for its first boot')
    .option('--checksum <hex>', 'SHA-256 or SHA-512 that the file at a URL must have', parseChecksum)
    .addOption(
      new Option('--mirror <url>', "fetch a distribution's https://HOST/PATH from URL/HOST/PATH").env(
        'SHOAL_IMAGE_MIRROR',
      ),
    )
    .option('--no-shell', 'return when the server runs; --output json implies this')
    .option('--wait', 'wait until the server runs, which it always does')
    .addHelpText(
      'after',
      `\nDistributions:\n  ${catalogueNames}\n\n"demo" is a small guest that is built on this machine from Debian's packages.`,
    );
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
    if (addressesOf(server).length === 0 && (await hasUnmanagedPort(api, server.id))) {
      const advice = `The LAN gives it its address, which shoal does not know, and no security group protects it. Look the address up in the LAN's DHCP server, or with: shoal server console ${quoted(server.name)}`;
      if (remote.length > 0) throw new ShoalError('CONFLICT', `Cannot run the command. ${advice}`);
      return say(advice);
    }
    const fixedIp = await needsFixedIp(api, server);
    const project = options.project === undefined ? '' : ` --project ${quoted(options.project)}`;
    const isNew = created.some(({ id }) => id === server.id);
    say(`To log in later: shoal server ssh ${quoted(server.name)}${project}${fixedIp ? ' --fixed-ip' : ''}`);
    if (logsIn) process.exitCode = await runSsh(api, server, remote, { ...options, fixedIp, isNew });
  });
};
