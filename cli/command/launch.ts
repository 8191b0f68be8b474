/** shoal launch: from an empty project to a shell in a new server. */
import { accessSync } from 'node:fs';
import type { Command } from 'commander';
import { ShoalError } from '../../proto/error.ts';
import type { Client } from '../client.ts';
import { chooseFlavor, ensureImage, unusedName } from '../launch/image.ts';
import { ensureNetwork, isProviderNetwork, namedNetwork } from '../launch/network.ts';
import { networks } from '../network/networks.ts';
import { printOne, say } from '../output.ts';
import { find } from '../resource/kind.ts';
import { type Created, type Report, sayCreated } from '../resource/report.ts';
import { verb } from '../resource/verbs.ts';
import { createServer } from '../server/create.ts';
import { flavors } from '../server/flavors.ts';
import { addressesOf, type ServerRow, servers, sshForwardOf } from '../server/servers.ts';
import { runSsh, type SshOptions, withSshOptions } from '../server/ssh.ts';
import { findByNameOrId } from './find.ts';
import { settingsOf } from './options.ts';

interface Options extends SshOptions {
  readonly name?: string;
  readonly flavor?: string;
  readonly network?: string;
  readonly keyName?: string;
  readonly userData?: string;
  readonly shell: boolean;
}

/** Looks up all that the user named before it creates anything. */
const launch = async (
  api: Client,
  report: Report,
  imageOrFile: string,
  options: Options,
): Promise<ServerRow> => {
  const { keyName, userData } = options;
  if (userData !== undefined) accessSync(userData);
  const namedFlavor = options.flavor === undefined ? undefined : await find(api, flavors, options.flavor);
  const named = options.network === undefined ? undefined : await namedNetwork(api, options.network);
  const existing = await servers.list(api);
  if (existing.some(({ name }) => name === options.name)) {
    say(`Server ${options.name} exists already, and is left as it is`);
    return findByNameOrId(servers.noun, existing, options.name ?? '');
  }

  const image = await ensureImage(api, report, imageOrFile);
  const flavor = namedFlavor ?? (await chooseFlavor(api, image));
  const { network, isRouted } = named ?? (await ensureNetwork(api, report));
  say(
    `Using image ${image.name ?? image.id}, flavor ${flavor.name} and network ${network.name || network.id}`,
  );
  const name = options.name ?? unusedName(image.name?.slice(0, 200) || 'server', existing);
  return createServer(api, report, name, {
    ...{ image: image.id, flavor: flavor.id, network: [network.id], ssh: true },
    ...(keyName !== undefined && { keyName }),
    ...(userData !== undefined && { userData }),
    ...(!isRouted && { floatingIp: false }),
  });
};

/** Whether ssh must use the fixed IP. Throws if there is no way in. */
const needsFixedIp = async (api: Client, server: ServerRow): Promise<boolean> => {
  if (
    server.status !== 'ACTIVE' ||
    addressesOf(server, 'floating').length > 0 ||
    (await sshForwardOf(api, server.id))
  )
    return false;
  if (
    (await networks.list(api)).some(
      (network) => isProviderNetwork(network) && network.name in server.addresses,
    )
  )
    return true;
  throw new ShoalError(
    'CONFLICT',
    `Server "${server.name}" is running, but SSH cannot reach it without a floating IP, which needs an external network. Use "shoal server console"`,
  );
};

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
    .option('--key-name <name>', "key pair to install (default: shoal's own key)")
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
