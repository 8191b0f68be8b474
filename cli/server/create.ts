/** Creates a server, and what it needs for SSH. */

import { asShoalError, hasCode, ShoalError } from '../../proto/error.ts';
import type { Client } from '../client.ts';
import type { Pairs } from '../command/values.ts';
import { images } from '../image/images.ts';
import { networks } from '../network/networks.ts';
import { rules, securityGroups } from '../network/security-groups.ts';
import { find, findId } from '../resource/kind.ts';
import type { Report } from '../resource/report.ts';
import { readUserData } from '../user-file.ts';
import { volumes } from '../volume/volumes.ts';
import { baseFlavors } from './flavors.ts';
import { addFloatingIp } from './floating-ip.ts';
import { type ServerRow, servers, sshForwardOf, waitForStart } from './servers.ts';
import { ensureKeyPair } from './ssh-key.ts';

export interface CreateOptions {
  readonly image?: string;
  readonly volume?: string;
  readonly flavor: string;
  readonly keyName?: string;
  readonly publicKey?: string;
  readonly userData?: string;
  readonly network?: readonly string[];
  readonly securityGroup?: readonly string[];
  /** True: from the external network of the server's router. False: none, even with `ssh`. */
  readonly floatingIp?: string | boolean;
  readonly zone?: string;
  readonly metadata?: Pairs;
  readonly configDrive?: boolean;
  readonly ssh?: boolean;
  readonly wait?: boolean;
}

export const sshGroup = { name: 'shoal-ssh', description: 'Allows SSH. Made by the shoal command.' };

/** Returns the group's id. Rules that the user has narrowed since are left alone. */
const ensureSshGroup = async (api: Client, report: Report): Promise<string> => {
  const [known] = await securityGroups.list(api, { name: sshGroup.name });
  const { id, security_group_rules } = known ?? (await securityGroups.create(api, sshGroup));
  if (!known) report({ kind: securityGroups.noun, name: sshGroup.name, id });
  if (security_group_rules.some(({ direction }) => direction === 'ingress')) return id;
  const rule = {
    security_group_id: id,
    direction: 'ingress',
    protocol: 'tcp',
    port_range_min: 22,
    port_range_max: 22,
  };
  await rules.create(api, rule).catch((thrown: unknown) => {
    // Another command has just added the same rule.
    if (!hasCode(thrown, 'CONFLICT')) throw thrown;
  });
  return id;
};

const rootDiskOf = async (api: Client, { image, volume }: CreateOptions): Promise<object> => {
  if (image !== undefined) return { imageRef: await findId(api, images, image) };
  if (volume === undefined)
    throw new ShoalError('BAD_REQUEST', 'Cannot create a server: give --image or --volume');
  const uuid = await findId(api, volumes, volume);
  return {
    block_device_mapping_v2: [{ uuid, source_type: 'volume', destination_type: 'volume', boot_index: 0 }],
  };
};

/** Looks up what the user named before it creates a key pair or a group, so a typing error changes nothing. */
const requestOf = async (api: Client, report: Report, options: CreateOptions): Promise<object> => {
  const { ssh, publicKey, network, securityGroup } = options;
  const named =
    securityGroup && (await Promise.all(securityGroup.map((each) => findId(api, securityGroups, each))));
  const request = {
    ...(await rootDiskOf(api, options)),
    flavorRef: (await find(api, baseFlavors, options.flavor)).id,
    networks:
      network &&
      (await Promise.all(network.map(async (each) => ({ uuid: await findId(api, networks, each) })))),
    user_data: options.userData && readUserData(options.userData),
    config_drive: options.configDrive,
    availability_zone: options.zone,
    metadata: options.metadata,
    key_name: options.keyName ?? (ssh || publicKey ? await ensureKeyPair(api, report, publicKey) : undefined),
  };
  const groups = ssh ? [...(named ?? ['default']), await ensureSshGroup(api, report)] : named;
  return { ...request, security_groups: groups?.map((name) => ({ name })) };
};

export const createServer = async (
  api: Client,
  report: Report,
  name: string,
  options: CreateOptions,
): Promise<ServerRow> => {
  const { ssh, floatingIp } = options;
  const externalId = typeof floatingIp === 'string' ? await findId(api, networks, floatingIp) : undefined;
  const { id } = await servers.create(api, { name, ...(await requestOf(api, report, options)) });
  if (options.wait || ssh || floatingIp) {
    report({ kind: servers.noun, name, id });
    await waitForStart(api, id);
  }
  if (floatingIp ?? (ssh && !(await sshForwardOf(api, id))))
    await addFloatingIp(api, report, id, externalId).catch((cause: unknown) => {
      const { code, message } = asShoalError(cause);
      throw new ShoalError(code, `Server "${name}" is running, but it got no floating IP. ${message}`, {
        cause,
      });
    });
  return servers.show(api, id);
};
