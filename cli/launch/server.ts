/** The server for `shoal launch`, and the way into it. */

import { accessSync } from 'node:fs';
import { buildServer, removeUnbuilt } from '../../proto/client/build.ts';
import { lanAddressOf } from '../../proto/client/lan.ts';
import {
  addFloatingIp,
  addressesOf,
  createServer,
  type Report,
  sshGroupName,
} from '../../proto/client/launch.ts';
import { persistently } from '../../proto/client/retries.ts';
import { flavorOfSize } from '../../proto/client/size.ts';
import { ShoalError } from '../../proto/error.ts';
import type { Server } from '../../proto/rest/compute/server-answer.ts';
import type { Client } from '../client.ts';
import { networks } from '../network/networks.ts';
import { say } from '../output.ts';
import { findByNameOrId } from '../resource/find.ts';
import { find, findId } from '../resource/kind.ts';
import { requireNetworkFor, specOf, withoutFloatingIp } from '../server/create.ts';
import { flavors } from '../server/flavors.ts';
import { keyPairs } from '../server/key-pairs.ts';
import { servers, sshForwardOf, waitForStart } from '../server/servers.ts';
import { type SizeOptions, wantedSize } from '../server/size.ts';
import type { SshOptions } from '../server/ssh.ts';
import { chooseFlavor, ensureImage, type ImageChoice, unusedName } from './image.ts';
import { adviceFor, ensureNetwork, ensureRouted, isProviderNetwork, namedNetwork } from './network.ts';

export interface LaunchOptions extends Omit<SshOptions, 'fixedIp'>, ImageChoice, SizeOptions {
  readonly name?: string;
  readonly network?: string;
  readonly fixedIp?: string;
  readonly keyName?: string;
  readonly userData?: string;
}

const hasWayIn = async (api: Client, server: Server): Promise<boolean> =>
  addressesOf(server, 'floating').length > 0 ||
  (await sshForwardOf(api, server.id)) !== null ||
  (await lanAddressOf(api, server.id)) !== undefined;

/** A launch that was interrupted during the boot has left a server in the SSH group, but without its floating IP. */
const finish = async (api: Client, report: Report, { id }: Server): Promise<Server> => {
  const server = await waitForStart(api, id);
  const isForSsh =
    server.status === 'ACTIVE' && server.security_groups?.some(({ name }) => name === sshGroupName);
  if (!isForSsh || (await hasWayIn(api, server)) || !(await ensureRouted(api, report, id))) return server;
  await persistently(say, () => addFloatingIp(api, report, id));
  return servers.show(api, id);
};

const creationOptions = [
  'flavor',
  'cpus',
  'memory',
  'disk',
  'network',
  'fixedIp',
  'keyName',
  'userData',
] as const;

/** It holds no data, so it can be replaced. */
const isFailedLaunch = (api: Client, server: Server): boolean =>
  server.status === 'ERROR' &&
  server.user_id === api.userId &&
  !server['OS-SRV-USG:launched_at'] &&
  server.image !== '' &&
  !server['os-extended-volumes:volumes_attached']?.length;

/** Looks up all that the user named before it creates anything. */
export const launch = async (
  api: Client,
  report: Report,
  imageOrFile: string,
  options: LaunchOptions,
): Promise<Server> => {
  const { keyName, userData, identity, fixedIp } = options;
  requireNetworkFor(options);
  const publicKey = keyName === undefined && identity !== undefined ? `${identity}.pub` : undefined;
  for (const file of [userData, publicKey]) if (file !== undefined) accessSync(file);
  await findId(api, keyPairs, keyName);
  const namedFlavor = options.flavor === undefined ? undefined : await find(api, flavors, options.flavor);
  const named = options.network === undefined ? undefined : await namedNetwork(api, options.network);
  const existing = await servers.list(api);
  const namesake = existing.some(({ name }) => name === options.name)
    ? findByNameOrId(servers.noun, existing, options.name ?? '')
    : undefined;
  if (namesake && !isFailedLaunch(api, namesake)) {
    say(`Server ${options.name} exists already`);
    const ignored = creationOptions.filter((name) => options[name] !== undefined);
    const flags = ignored.map((name) => `--${name.replace(/[A-Z]/g, '-$&').toLowerCase()}`);
    if (flags.length > 0)
      say(
        `Not applied: ${flags.join(', ')}. Change the server, as with "shoal server resize", or delete it first`,
      );
    return finish(api, report, namesake);
  }

  const image = await ensureImage(api, report, imageOrFile, options);
  const size = wantedSize(options);
  const flavor = await persistently(say, async () =>
    size ? flavorOfSize(api, size, { base: namedFlavor, image }) : (namedFlavor ?? chooseFlavor(api, image)),
  );
  const { network, isRouted } = named ?? (await persistently(say, () => ensureNetwork(api, report)));
  say(
    `Using image ${image.name ?? image.id}, flavor ${flavor.name} and network ${network.name || network.id}`,
  );
  const name = options.name ?? unusedName(image.name?.slice(0, 200) || 'server', existing);
  const wanted = {
    ...{ image: image.id, flavor: flavor.id, network: [network.id], ssh: true },
    fixedIp,
    ...(keyName !== undefined && { keyName }),
    ...(publicKey !== undefined && { publicKey }),
    ...(userData !== undefined && { userData }),
  };
  const spec = await persistently(say, () => specOf(api, report, name, wanted));
  if (namesake) {
    say(`Server ${name} has never started. Creating it anew`);
    await persistently(say, () => removeUnbuilt({ ...api, say }, namesake.id));
  }
  const { id } = await buildServer(
    { ...api, say },
    {
      create: () => createServer(api, spec),
      find: async () =>
        (await servers.list(api)).find((each) => each.name === name && each.user_id === api.userId),
      created: (id) => report({ kind: servers.noun, name, id }),
    },
  );
  if (isRouted && !(await persistently(say, () => sshForwardOf(api, id))))
    await persistently(say, () => addFloatingIp(api, report, id)).catch(withoutFloatingIp(name));
  if (image.disk_format === 'iso')
    say(
      `It starts from the CD, and may not answer SSH until you have installed it: shoal server console-url ${id}`,
    );
  return persistently(say, () => servers.show(api, id));
};

/** Whether ssh must use the fixed IP. Throws if there is no way in. */
export const needsFixedIp = async (api: Client, server: Server): Promise<boolean> => {
  if (server.status !== 'ACTIVE' || (await hasWayIn(api, server))) return false;
  if (
    (await networks.list(api)).some(
      (network) => isProviderNetwork(network) && network.name in server.addresses,
    )
  )
    return true;
  throw new ShoalError(
    'CONFLICT',
    `Server "${server.name}" is running, but it has no floating IP. ${await adviceFor(api, server)}`,
  );
};
