/** Creates a server, and what it needs for SSH. */

import { hasUnmanagedPort, lanAddressOf } from '../../proto/client/lan.ts';
import {
  addFloatingIp,
  createServer as create,
  ensureSshGroup,
  type Report,
  type ServerSpec,
} from '../../proto/client/launch.ts';
import { flavorOfSize } from '../../proto/client/size.ts';
import { asShoalError, ShoalError } from '../../proto/error.ts';
import type { Server } from '../../proto/rest/compute/server-answer.ts';
import type { Client } from '../client.ts';
import { images } from '../image/images.ts';
import { networks, requireJoinable } from '../network/networks.ts';
import { securityGroups } from '../network/security-groups.ts';
import type { Pairs } from '../option-values.ts';
import { find, findId, type Kind, type Resource } from '../resource/kind.ts';
import { readUserData } from '../user-file.ts';
import { volumes } from '../volume/volumes.ts';
import { baseFlavors, flavors } from './flavors.ts';
import { servers, sshForwardOf, waitForStart } from './servers.ts';
import { type SizeOptions, wantedSize } from './size.ts';
import { ensureKeyPair } from './ssh-key.ts';

export interface CreateOptions extends SizeOptions {
  readonly image?: string;
  readonly volume?: string;
  readonly cdrom?: string;
  readonly keyName?: string;
  readonly publicKey?: string;
  readonly userData?: string;
  readonly network?: readonly string[];
  readonly fixedIp?: string | undefined;
  readonly securityGroup?: readonly string[];
  /** True: from the external network of the server's router. False: none, even with `ssh`. */
  readonly floatingIp?: string | boolean;
  readonly zone?: string;
  readonly metadata?: Pairs;
  readonly configDrive?: boolean;
  readonly ssh?: boolean;
  readonly wait?: boolean;
}

const idsOf = <Row extends Resource>(api: Client, kind: Kind<Row>, names: readonly string[] | undefined) =>
  names && Promise.all(names.map(async (each) => (await find(api, kind, each)).id));

const flavorIdOf = async (api: Client, options: SizeOptions, imageId?: string): Promise<string> => {
  const size = wantedSize(options);
  if (!size) return (await find(api, baseFlavors, options.flavor ?? '')).id;
  const base = options.flavor === undefined ? undefined : await find(api, flavors, options.flavor);
  const image = imageId === undefined ? undefined : await images.show(api, imageId);
  return (await flavorOfSize(api, size, { base, image })).id;
};

export const requireNetworkFor = ({
  fixedIp,
  network,
}: {
  fixedIp?: string | undefined;
  network?: unknown;
}): void => {
  if (fixedIp !== undefined && network === undefined)
    throw new ShoalError('BAD_REQUEST', `Cannot use the address ${fixedIp}: name its network with --network`);
};

/** Looks up what the user named before it creates a key pair or a group, so a typing error changes nothing. */
export const specOf = async (
  api: Client,
  report: Report,
  name: string,
  options: CreateOptions,
): Promise<ServerSpec> => {
  const { ssh, publicKey, image, volume, fixedIp } = options;
  requireNetworkFor(options);
  const named = await idsOf(api, securityGroups, options.securityGroup);
  if (image === undefined && volume === undefined)
    throw new ShoalError('BAD_REQUEST', 'Cannot create a server: give --image or --volume');
  const joined =
    options.network && (await Promise.all(options.network.map((each) => find(api, networks, each))));
  for (const network of joined ?? []) requireJoinable(api, network);
  // With a security group, the server would get its address from shoal.
  const isLeftToLan = !named && !fixedIp && joined?.some((network) => network['shoal:unmanaged']);
  const imageRef = await findId(api, images, image);
  return {
    name,
    imageRef,
    volumeId: await findId(api, volumes, volume),
    cdromId: await findId(api, images, options.cdrom),
    flavorRef: await flavorIdOf(api, options, imageRef),
    networkIds: joined?.map(({ id }) => id),
    fixedIp,
    user_data: options.userData && readUserData(options.userData),
    config_drive: options.configDrive,
    availability_zone: options.zone,
    metadata: options.metadata,
    key_name: options.keyName ?? (ssh || publicKey ? await ensureKeyPair(api, report, publicKey) : undefined),
    groups: ssh && !isLeftToLan ? [...(named ?? ['default']), await ensureSshGroup(api, report)] : named,
  };
};

export const withoutFloatingIp =
  (name: string) =>
  (cause: unknown): never => {
    const { code, message } = asShoalError(cause);
    throw new ShoalError(code, `Server "${name}" is running, but it got no floating IP. ${message}`, {
      cause,
    });
  };

export const createServer = async (
  api: Client,
  report: Report,
  name: string,
  options: CreateOptions,
): Promise<Server> => {
  const { ssh, floatingIp } = options;
  const externalId = typeof floatingIp === 'string' ? await findId(api, networks, floatingIp) : undefined;
  const id = await create(api, await specOf(api, report, name, options));
  if (options.wait || ssh || floatingIp) {
    report({ kind: servers.noun, name, id });
    await waitForStart(api, id);
  }
  const isReachable = async (): Promise<boolean> =>
    Boolean(
      (await sshForwardOf(api, id)) || (await lanAddressOf(api, id)) || (await hasUnmanagedPort(api, id)),
    );
  if (floatingIp ?? (ssh && !(await isReachable())))
    await addFloatingIp(api, report, id, externalId).catch(withoutFloatingIp(name));
  return servers.show(api, id);
};
